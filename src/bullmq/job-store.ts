/** The Truba queue behind a BullMQ queue, which exists as soon as anything uses it. */
import { errorText, hasCode, TrubaError } from "../base/errors.ts";
import { limits } from "../base/limits.ts";
import type { PushEachError } from "../client/queues/push-each-error.ts";
import type { TaskName } from "../client/queues/queue-options.ts";
import type { QueueChanges } from "../client/queues/queue-settings.ts";
import type { Queue } from "../client/queues/queue.ts";
import type { TaskStatus } from "../client/queues/seen-task.ts";
import type { Records } from "../client/records.ts";
import type { Truba } from "../client/truba.ts";
import type { ValueCodec } from "../client/values.ts";
import type { QueueStats } from "../protocol/results/queue-results.ts";
import type { Binding } from "./binding.ts";
import { CallOrder } from "./call-order.ts";
import type { JobLogger } from "./job-logger.ts";
import { badValue, clamped, isInteger } from "./job-options.ts";
import { notSupported } from "./refusals.ts";
import type { QueueBaseOptions } from "./option-types.ts";

/** Values and results go in as JSON text, because BullMQ accepts all that `JSON.stringify` does. */
export type Tasks = Queue<string, unknown, unknown, string>;

/** A task that is still in its queue, as opposed to one of which only the event is left. */
export type StoredTask = TaskStatus<unknown, unknown> & {
  readonly state: "waiting" | "delayed" | "leased" | "dead" | "done";
};

interface WaitingCall {
  /** Increases in the order of the calls. */
  readonly position: number;
  readonly resolve: (tasks: Tasks) => void;
  readonly reject: (error: unknown) => void;
}

const settings = {
  implementation: "priority",
  maxDeliveries: 1,
  maxLosses: 1,
  keepValues: true,
  keepMs: limits.keepDefaultMs,
  maxEvents: limits.jobEventsDefaultCount,
} as const;
const decoder = new TextDecoder();
const values: ValueCodec<string, unknown> = {
  encode: (json) => Buffer.from(json),
  decode(bytes) {
    const text = decoder.decode(bytes);
    try {
      return text && JSON.parse(text);
    } catch {
      // A native producer may push plain text.
      return text;
    }
  },
};

export class JobStore {
  readonly name: string;
  readonly prefix: string;
  readonly qualifiedName: string;
  /** The record of the limiter: see shared-settings.ts. */
  readonly claimKey: string;
  /** Call it inside {@link use}, so that a call that waits counts as under way. */
  readonly order = new CallOrder();
  readonly logger: JobLogger;
  readonly #db: Promise<Truba>;
  /** The number of events that the program has asked for, or 0. */
  readonly #maxLen: number;
  #ready: Promise<Tasks> | undefined;
  /** The calls that wait for `#ready`, while it is pending. */
  #waiting: WaitingCall[] | undefined;
  #lastPosition = 0;
  #callCount = 0;
  readonly #onIdle: (() => void)[] = [];

  constructor({ db, logger }: Binding, name: string, { prefix, streams }: QueueBaseOptions) {
    if (typeof name !== "string" || !/^[^:]+$/.test(name))
      throw badValue("the name of a queue", name, "text without a colon, and not empty");
    this.#db = db;
    this.logger = logger;
    this.name = name;
    this.prefix = prefix ?? "bull";
    this.qualifiedName = `${this.prefix}:${name}`;
    const maxLen = streams?.events?.maxLen ?? 0;
    this.#maxLen = clamped(maxLen, "streams.events.maxLen", 0, limits.keptEventsMaxCount);
    this.claimKey = `truba/bullmq:limiter:${this.qualifiedName}`;
  }

  /** Calls start in order. One that finds the queue deleted or reset mends it, and is repeated. */
  async use<T>(call: (tasks: Tasks) => T | Promise<T>): Promise<T> {
    const position = ++this.#lastPosition;
    this.#callCount++;
    try {
      for (;;) {
        const ready = (this.#ready ??= this.#prepareInOrder());
        const waiting = this.#waiting;
        try {
          if (waiting === undefined) return await call(await ready);
          return await call(
            await new Promise((resolve, reject) => waiting.push({ position, resolve, reject })),
          );
        } catch (error) {
          if (!hasCode(error, "NOQUEUE") && !hasCode(error, "NOEVENTS"))
            throw this.logger.noted(error);
          if (this.#ready === ready) this.#ready = undefined;
          // The first parts of a long `addBulk` may have run already.
          if ((error as Partial<PushEachError>).pushed?.length) throw error;
        }
      }
    } finally {
      if (--this.#callCount === 0) for (const resolve of this.#onIdle.splice(0)) resolve();
    }
  }

  /** Resolves when no call is under way. */
  async idle(): Promise<void> {
    if (this.#callCount > 0) await new Promise<void>((resolve) => this.#onIdle.push(resolve));
  }

  /** Returns the error for a use that is not supported, and logs it. */
  refusal(what: string, way: string): TrubaError {
    return this.logger.noted(notSupported(what, way));
  }

  async records(): Promise<Records<string, unknown>> {
    return (await this.#db).records();
  }

  async find(id: string | number | undefined): Promise<StoredTask | undefined> {
    const name = taskNameOf(id);
    const task = name && (await this.use((tasks) => tasks.task(name)));
    if (!task || task.pushedAtMs === undefined) return undefined;
    // The task number of a job with a `jobId` is not a second id.
    return typeof id === "string" && idOf(task) !== id ? undefined : (task as StoredTask);
  }

  /** Repeated calls return in any order, so all resume in the order of their first start (P11). */
  #prepareInOrder(): Promise<Tasks> {
    const waiting: WaitingCall[] = (this.#waiting = []);
    const ready = this.#prepare();
    const endWait = (): WaitingCall[] => {
      if (this.#waiting === waiting) this.#waiting = undefined;
      return waiting.sort((a, b) => a.position - b.position);
    };
    ready.then(
      (tasks) => endWait().forEach(({ resolve }) => resolve(tasks)),
      (error: unknown) => endWait().forEach(({ reject }) => reject(error)),
    );
    return ready;
  }

  /** It writes only what is missing, so a token with the role `read` can list jobs. */
  async #prepare(): Promise<Tasks> {
    try {
      const db = await this.#db.catch(refuseUnopened);
      const name = printable(this.prefix === "bull" ? this.name : this.qualifiedName);
      const tasks = db.queue({ name, settings, values, results: values });
      const stats = await tasks.stats().catch(async (error: unknown) => {
        if (!hasCode(error, "NOQUEUE")) throw error;
        // If another process is first, `adopt` decides what becomes of its settings.
        await tasks.create({ ifAbsent: false }).catch((refusal: unknown) => {
          if (!hasCode(refusal, "QUEUEEXISTS")) throw refusal;
        });
        return tasks.stats();
      });
      await adopt(tasks, stats, { maxLen: this.#maxLen });
      return tasks;
    } catch (error) {
      this.#ready = undefined;
      throw error;
    }
  }
}

export function idOf({ task, key }: { task: number; key?: string | undefined }): string {
  return key === undefined || isInteger(key) ? String(task) : key;
}

/** Returns `undefined` for an id that no job can have. */
export function taskNameOf(id: string | number | undefined): TaskName | undefined {
  const key = String(id ?? "");
  if (isInteger(key)) return Number.isSafeInteger(+key) && +key > 0 ? +key : undefined;
  return key === "" || Buffer.byteLength(key) > limits.taskKeyMaxBytes ? undefined : { key };
}

/** Truba's names are printable ASCII without spaces. */
function printable(name: string): string {
  return name.replace(/[^!-$&-~]+/g, encodeURIComponent);
}

/** A promise stays rejected, so no retry can succeed. */
function refuseUnopened(cause: unknown): never {
  if (!(cause instanceof TrubaError && cause.retryable)) throw cause;
  const text = `the database of withTruba did not open: ${errorText(cause)}; restart the program once it is available`;
  throw new TrubaError(cause.code, text, { cause, retryable: false });
}

/** Adds what jobs need to a queue that native code has created or altered. */
export async function adopt(
  tasks: Tasks,
  stats: QueueStats,
  { maxLen = 0, maxLosses = settings.maxLosses }: { maxLen?: number; maxLosses?: number } = {},
): Promise<void> {
  if (stats.deadLetter !== null || stats.order !== "lowest")
    throw notSupported(
      `queue "${tasks.name}", which has a dead-letter queue or the order "highest"`,
      "use another name, or use it by db.queue(name)",
    );
  const changes: QueueChanges = {
    ...((stats.implementation === "fifo" || stats.priorityMin !== null) && { priorities: "any" }),
    ...(stats.maxLosses === undefined && { maxLosses }),
    ...(stats.keepMs === undefined && { keep: settings.keepMs }),
    ...(stats.keepValues !== true && { keepValues: true }),
    ...((stats.maxEvents ?? -1) < maxLen && { maxEvents: Math.max(settings.maxEvents, maxLen) }),
  };
  if (Object.keys(changes).length > 0) await tasks.alter(changes);
}
