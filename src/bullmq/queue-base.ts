/** What Queue, Worker and QueueEvents share: their queue, their options, and typed events. */
import { EventEmitter } from "node:events";
import { hasCode } from "../base/errors.ts";
import { type Binding, binding, loggerOf } from "./binding.ts";
import { JobStore } from "./job-store.ts";
import {
  defineRefusals,
  isOn,
  notSupported,
  refusedMembers,
  refuseOptions,
  ways,
} from "./refusals.ts";
import { type QueueBaseOptions, redisOptions } from "./option-types.ts";
import type { Untyped } from "./untyped.ts";

/** Programs pass one object to all three classes, and each reads its own options. */
const optionNames = [
  "autorun",
  "concurrency",
  "defaultJobOptions",
  "limiter",
  "lockDuration",
  "maxStalledCount",
  "name",
  "prefix",
  "settings",
  "streams",
  ...redisOptions,
  // These concern only `getMetrics` and sandboxed processors, which are refused.
  "metrics",
  "useWorkerThreads",
  "workerForkOptions",
  "workerThreadsOptions",
  // NestJS passes its own options along.
  "configKey",
  "extraOptions",
  "extraProviders",
  "forceDisconnectOnShutdown",
  "imports",
  "inject",
  "processors",
];

/** What a class would have to act on, but cannot. */
interface Refused {
  readonly options?: readonly string[];
  /** A listener for one of these would wait for ever, so adding it throws. */
  readonly events: readonly string[];
}

type Listener = (...values: Untyped[]) => void;

export abstract class QueueBase<
  Options extends QueueBaseOptions,
  Events extends Record<keyof Events, Listener>,
> extends EventEmitter {
  static {
    defineRefusals(this.prototype, refusedMembers.base, loggerOf);
  }

  readonly name: string;
  readonly qualifiedName: string;
  readonly opts: Options;
  /** Set once `close` has been called. */
  closing: Promise<void> | undefined;
  protected readonly jobStore: JobStore;

  constructor(name: string, opts: Options, refused: Refused) {
    super();
    const of = new.target.name;
    const bound = Reflect.get(new.target, binding) as Binding;
    const { places, logger } = bound;
    this.jobStore = new JobStore(bound, name, opts);
    this.name = name;
    this.qualifiedName = this.jobStore.qualifiedName;
    this.opts = opts;
    logger.watch(() => {
      refuseOptions(opts, ["telemetry", ...(refused.options ?? [])], of);
      const { settings = {} }: { settings?: object } = opts as object;
      refuseOptions(settings, ["repeatStrategy", "repeatKeyHashAlgorithm"], "settings");
      places.check(this.qualifiedName, opts.connection);
    });
    for (const option in opts)
      if (!optionNames.includes(option) && isOn(opts, option))
        logger.warnOnce(`truba/bullmq ignores the option ${option} of ${of}, as BullMQ does`);
    super.on("newListener", (event: string) => {
      if (refused.events.includes(event))
        throw logger.noted(notSupported(`the event ${event} of ${of}`, ways.events));
    });
  }

  override on<Event extends keyof Events & string>(event: Event, listener: Events[Event]): this {
    return super.on(event, listener);
  }

  override once<Event extends keyof Events & string>(event: Event, listener: Events[Event]): this {
    return super.once(event, listener);
  }

  /** A listener that throws must not fail a job, and an unheard error must not end the process. */
  override emit(event: string | symbol, ...values: Untyped[]): boolean {
    try {
      return super.emit(event, ...values);
    } catch (error) {
      if (event === "newListener") throw error;
      if (event !== "error") return this.emit("error", error);
      console.error(error);
      return false;
    }
  }

  /** Resolves when the database is open and has the queue. */
  async waitUntilReady(): Promise<void> {
    await this.jobStore.use(() => {});
  }

  /** There is no Redis client. Bull Board asks for one, and works without it. */
  getBackend(): undefined {
    return undefined;
  }

  /** The database stays open. */
  abstract close(force?: boolean): Promise<void>;

  disconnect(): Promise<void> {
    return this.close(true);
  }

  /** For work that nobody awaits. */
  protected readonly reportError = (error: unknown): void => {
    if (!hasCode(error, "CLOSED")) this.emit("error", error);
  };
}
