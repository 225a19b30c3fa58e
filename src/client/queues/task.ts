/** The consumer's handle on a delivered task. */
import { hasCode, TrubaError } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import { present } from "../../base/present.ts";
import { shown } from "../../base/shown-value.ts";
import { guardMethods } from "../../base/surplus-arguments.ts";
import { uidOf } from "../../protocol/task-uid.ts";
import { slotOfAscii } from "../../slots/slots.ts";
import type { Int64 } from "../../protocol/verbs/requests.ts";
import type { HandlerContext } from "../attempt.ts";
import { type Duration, optionalDelayMs, optionalMs } from "../duration.ts";
import { givenRequest } from "../given-request.ts";
import type { HeldTask } from "./held-task.ts";
import { jsonText } from "../json-value.ts";
import { type NamesOf, optionsOf } from "../options.ts";
import type { LeaseKeeper } from "./lease-keeper.ts";
import type { NackFields } from "./settlement-batches.ts";
import type { IfFitting, TaskResult } from "./task-result.ts";
import { jsonOf, ownBytes, rawValues, textOf, type ValueCodec } from "../values.ts";
import { traitsOf } from "../error-traits.ts";

/** Options of `nack`. */
export interface NackOptions {
  /**
   * How long to wait before redelivery; 0 returns the task at once. Default: the `backoff` of the
   * task, or else of its worker, or else 1 s to 5 min. With `uncounted`, the default is 0.
   */
  readonly delay?: Duration | undefined;
  /** Why the task failed, as text or an error. The reason and stack are stored with the task. */
  readonly reason?: unknown;
  /** Marks the task dead immediately, with no further deliveries. */
  readonly dead?: boolean | undefined;
  /** Does not count this delivery, for example because a service that the task needs is down. */
  readonly uncounted?: boolean | undefined;
}

const nackNames: NamesOf<NackOptions> = {
  delay: true,
  reason: true,
  dead: true,
  uncounted: true,
};

/** What `update` replaces. */
export interface TaskUpdate {
  /** As in `push`: it must fit the queue's schema. */
  readonly value?: unknown;
  /** Any text of up to 2 KiB. */
  readonly metadata?: string | undefined;
}

const updateNames: NamesOf<TaskUpdate> = { value: "nullable", metadata: true };

/** Options of `ack`. */
export interface AckOptions<Result = unknown> {
  /** Kept for `queue.result`. Must fit the `result` schema; without one: bytes, text or JSON. */
  readonly result?: Result | undefined;
}

export const ackNames: NamesOf<AckOptions> = { result: "nullable" };

/**
 * A `TaskHandler` that returns nothing or a {@link TaskResult}. The first form keeps the literal
 * types of an inline handler. The second lets the compiler infer `Given` as a union of objects.
 */
export type ResultHandler<Out, Wanted, Given = never> =
  | Returning<
      Out,
      Wanted,
      Wanted | void | PromiseLike<Wanted | void> | IfFitting<Awaited<Given>, Wanted | void, Given>
    >
  | IfFitting<Awaited<Given>, Wanted | void, Returning<Out, Wanted, Given>>;

type Returning<Out, Wanted, Result> = (task: Task<Out, Wanted>, context: HandlerContext) => Result;

/** How the tasks of a queue are decoded and their results encoded. */
export interface TaskCodecs<Out> {
  readonly values: ValueCodec<never, Out>;
  readonly results?: ValueCodec<unknown, unknown> | undefined;
}

/** The parts of a task that an atomic group needs. */
export interface TaskParts {
  readonly held: HeldTask;
  readonly keeper: LeaseKeeper;
}

/**
 * One delivery of a task. You hold it until you `ack` it (done), `nack` it (back to its place in
 * the queue), or the lease ends. With `await using`, an unsettled task goes back at the end of the
 * scope, and the delivery does not count.
 */
export class Task<Out, ResultInput = unknown> implements AsyncDisposable {
  static {
    guardMethods(this, "task", { warns: true });
  }

  readonly #held: HeldTask;
  readonly #keeper: LeaseKeeper;
  /** Without a schema it is `undefined` until it is read, since it may be text or bytes. */
  #decoded: Out | TrubaError | undefined;
  readonly #codecs: TaskCodecs<unknown>;

  constructor(
    held: HeldTask,
    keeper: LeaseKeeper,
    decoded: Out | TrubaError | undefined,
    codecs: TaskCodecs<unknown> = { values: rawValues },
  ) {
    this.#held = held;
    this.#keeper = keeper;
    this.#decoded = decoded;
    this.#codecs = codecs;
  }

  /** Internal, for atomic groups. */
  static partsOf(task: Task<unknown>): TaskParts {
    if (typeof task !== "object" || task === null || !(#held in task))
      throw new TrubaError("BADVALUE", `${shown(task)} is not a task delivered by this queue`);
    return { held: task.#held, keeper: task.#keeper };
  }

  /** Internal, for workers. Throws TrubaError BADVALUE. */
  static mustFitSchema(task: Task<unknown>): void {
    if (task.#decoded instanceof TrubaError) throw task.#decoded;
  }

  /** For workers and atomic groups. Rejects with TrubaError BADVALUE or TOOLARGE. */
  static async encodeResult(task: Task<unknown>, result: unknown): Promise<Uint8Array> {
    const codec: ValueCodec<unknown, unknown> = task.#codecs.results ?? rawValues;
    try {
      const encoded = codec.encode(result, undefined, true);
      const bytes = await task.#keeper.caller.unready.checked(encoded);
      if (bytes.length <= limits.valueMaxBytes) return bytes;
      const text = `result is ${bytes.length} bytes; the limit is ${limits.valueMaxBytes}`;
      throw new TrubaError("TOOLARGE", text);
    } catch (error) {
      task.#held.failToStore(error);
      throw error;
    }
  }

  /**
   * The pushed value. Throws TrubaError BADVALUE if it does not fit the schema. Without a schema, it
   * must be an object or array.
   */
  get value(): Out {
    if (this.#decoded instanceof TrubaError) throw this.#decoded;
    const { values } = this.#codecs;
    if (values.maybeDecode !== undefined)
      this.#decoded ??= values.decode(this.#held.payload) as Out;
    return this.#decoded as Out;
  }

  /**
   * The payload as UTF-8 text. Throws TrubaError BADVALUE if it is not.
   * @example console.log(task.text());
   */
  text(): string {
    return textOf(this.#held.payload);
  }

  /**
   * The payload parsed as JSON, without a check of its type. Throws TrubaError BADVALUE.
   * @example const { to } = task.json() as { to: string };
   */
  json(): unknown {
    return jsonOf(this.#held.payload);
  }

  /**
   * The payload's bytes.
   * @example console.log(task.bytes().length);
   */
  bytes(): Uint8Array {
    return this.#held.payload;
  }

  /** The task's number, which is the same in every delivery. */
  get task(): number {
    return this.#held.task;
  }

  /** Number of this delivery's lease. */
  get lease(): number {
    return this.#held.lease;
  }

  get priority(): Int64 {
    return this.#held.priority;
  }

  get group(): string | undefined {
    return this.#held.group;
  }

  /** The name that it was pushed with. */
  get name(): string | undefined {
    return this.#held.name;
  }

  /** The metadata that it was pushed with. */
  get metadata(): string | undefined {
    return this.#held.metadata;
  }

  /** The limit of deliveries that it was pushed with. Without one, the queue's applies. */
  get maxDeliveries(): number | undefined {
    return this.#held.maxDeliveries;
  }

  /** The key that it was pushed with. */
  get key(): string | undefined {
    return this.#held.key;
  }

  /**
   * The key by which another service recognizes a repeat of this task, as ASCII text. It is the same
   * in every attempt and after a `revive`, and no other task has it, even in another database. A
   * task of `ctx.task` shares it with its repeats after a retry of the run.
   */
  get idempotencyKey(): string {
    return uidOf(slotOfAscii(this.#keeper.queue), this.#held);
  }

  /** The W3C trace context of its push. */
  get traceparent(): string | undefined {
    return this.#held.traceparent;
  }

  /** How many times the task has been delivered, including this time. */
  get deliveries(): number {
    return this.#held.deliveries;
  }

  /** How many earlier deliveries have lost their worker or lease. */
  get losses(): number {
    return this.#held.losses;
  }

  /** Whether a failure of this delivery makes the task dead. */
  get isLast(): boolean {
    return this.#held.isLast;
  }

  get pushedAt(): Date {
    return new Date(this.#held.pushedAtMs);
  }

  /** When the lease ends unless it is extended, by the clock of the node. */
  get leaseEndsAt(): Date {
    return new Date(this.#held.leaseEndsAtMs);
  }

  /**
   * Aborted when the task is cancelled or its lease is lost (LEASELOST), at the worker's `timeout`,
   * and when the worker is closed. If its workflow run has stopped it, you still hold the task: `ack`
   * it if the work is done, or else `nack` it.
   */
  get signal(): AbortSignal {
    return (this.#held.attempt ?? this.#held).signal;
  }

  /** Whether it was acknowledged, given back or lost. */
  get settled(): boolean {
    return this.#held.fate !== "held";
  }

  /**
   * Marks the task done; resolves when that is durable. Rejects with TrubaError LEASELOST if the
   * lease is lost or the task was settled.
   *
   * If the result is invalid or too large, it rejects too, and the task ends dead unless you settle
   * it. While the node's disk or memory is full, the call waits and the lease is extended. The
   * acknowledgements of one event loop turn are batched.
   * @example await task.ack({ result: "sent" });
   */
  async ack<Given>(options?: AckOptions<TaskResult<ResultInput, Given>>): Promise<void> {
    const { result } = optionsOf<AckOptions>(options, ackNames, "ack");
    const bytes = result === undefined ? undefined : await Task.encodeResult(this, result);
    await this.#keeper.ack(this.#held, bytes);
  }

  /**
   * Returns the task to its place in the queue, after its backoff or a given delay. After its last
   * delivery it is dead instead. Rejects as {@link ack}.
   * @example await task.nack({ delay: "1m", reason: "the mailbox is full" });
   */
  async nack(options?: NackOptions): Promise<void> {
    const fields = nackFields(Task.partsOf(this), options);
    const leases = [{ task: this.task, lease: this.lease }];
    // The keeper lets go of the task before it sends, so a bad option must fail first.
    givenRequest("queue.nack", { queue: this.#keeper.queue, leases, ...fields });
    await this.#keeper.nack(this.#held, fields);
  }

  /**
   * Reports progress: any JSON value of up to 1 KiB. Rejects as {@link ack}. A report is dropped if
   * the node is too full for it.
   * @example await task.progress({ percent: 40 });
   */
  async progress(value: unknown): Promise<void> {
    await this.#keeper.progress(this.#held, jsonText(value, "the progress"));
  }

  /**
   * Changes the `value` or `metadata` that later deliveries and lists get. This object keeps its
   * own value. Await it before you settle the task. Rejects as {@link ack}.
   * @example await task.update({ value: { ...task.value, to: "bob" } });
   */
  async update(changes: TaskUpdate): Promise<void> {
    const { value, metadata } = optionsOf(changes, updateNames, "update");
    const encoded = value === undefined ? undefined : this.#codecs.values.encode(value as never);
    const payload = await this.#keeper.caller.unready.checked(encoded);
    await this.#keeper.update(this.#held, present({ payload, metadata }));
  }

  /**
   * Restarts the lease, by default with its original length. Rejects as {@link ack}.
   * @example await task.extend("5m");
   */
  async extend(lease?: Duration): Promise<void> {
    await this.#keeper.extend(this.#held, optionalMs(lease, "lease") ?? this.#held.leaseMs);
  }

  /** Gives the task back without counting the delivery, unless it is settled. */
  async [Symbol.asyncDispose](): Promise<void> {
    if (this.settled) return;
    await this.#keeper.giveBack(this.#held).catch((error: unknown) => {
      // If the lease is lost, the task is already back in the queue.
      if (!hasCode(error, "LEASELOST")) throw error;
    });
  }
}

/** The options of a nack as fields of its request. */
export function nackFields(
  { held, keeper: { caller } }: TaskParts,
  options: NackOptions | undefined,
): NackFields {
  const { delay, reason, dead, uncounted } = optionsOf(options, nackNames, "nack");
  let delayMs = optionalDelayMs(delay, "delay");
  if (dead !== true && uncounted !== true)
    delayMs ??= held.workerBackoff?.delayMs(held.deliveries, undefined, held.backoff);
  return present({
    delayMs,
    ...(reason === undefined ? undefined : caller.failureOf(reason)),
    traits: held.isOfRun ? traitsOf(reason) : undefined,
    dead,
    uncounted,
  });
}

/** What a run gets from the handler of a queue without a `result` schema: its JSON, if it has any. */
export function resultForRun(returned: unknown): Uint8Array | undefined {
  try {
    const bytes = ownBytes(jsonText(returned, "the result", true));
    return bytes.length <= limits.runValueMaxBytes ? bytes : undefined;
  } catch {
    return undefined;
  }
}

/** Wraps a held task, with its decoded value or the decoding error. */
export function taskOf<Out>(
  held: HeldTask,
  keeper: LeaseKeeper,
  codecs: TaskCodecs<Out>,
): Task<Out> | Promise<Task<Out>> {
  const { values } = codecs;
  if (values.maybeDecode !== undefined) return new Task<Out>(held, keeper, undefined, codecs);
  try {
    const decoded = values.decode(held.payload);
    if (!(decoded instanceof Promise)) return new Task(held, keeper, decoded, codecs);
    return Promise.resolve(keeper.caller.unready.checked(decoded)).then(
      (value) => new Task(held, keeper, value, codecs),
      (error: unknown) => new Task<Out>(held, keeper, badValue(error), codecs),
    );
  } catch (error) {
    return new Task<Out>(held, keeper, badValue(error), codecs);
  }
}

function badValue(error: unknown): TrubaError {
  if (error instanceof TrubaError) return error;
  return new TrubaError("BADVALUE", "the schema of the task's queue threw", { cause: error });
}
