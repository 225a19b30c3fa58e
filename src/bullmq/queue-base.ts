/** What Queue, Worker and QueueEvents share: their queue, their options, and typed events. */
import { EventEmitter } from "node:events";
import { hasCode } from "../base/errors.ts";
import type { Truba } from "../client/truba.ts";
import { JobStore } from "./job-store.ts";
import type { RedisPlaces } from "./redis-places.ts";
import { checkOptions, defineRefusals, notSupported, refusedMembers, ways } from "./refusals.ts";
import { type QueueBaseOptions, redisOptions } from "./option-types.ts";
import type { Untyped } from "./untyped.ts";

/** The static member in which `withTruba` gives a class its {@link Binding}. */
export const binding = Symbol("binding");

export interface Binding {
  readonly db: Promise<Truba>;
  readonly places: RedisPlaces;
}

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
  "streams",
  ...redisOptions,
  // NestJS passes its own options along.
  "configKey",
  "extraOptions",
  "extraProviders",
  "forceDisconnectOnShutdown",
  "imports",
  "inject",
  "processors",
];

type Listener = (...values: Untyped[]) => void;

export abstract class QueueBase<
  Options extends QueueBaseOptions,
  Events extends Record<keyof Events, Listener>,
> extends EventEmitter {
  static {
    defineRefusals(this.prototype, refusedMembers.base);
  }

  readonly name: string;
  readonly qualifiedName: string;
  readonly opts: Options;
  /** Set once `close` has been called. */
  closing: Promise<void> | undefined;
  protected readonly jobStore: JobStore;

  /** A listener for one of `refusedEvents` would wait for ever, so adding it throws. */
  constructor(name: string, opts: Options, refusedEvents: readonly string[] = []) {
    super();
    checkOptions(opts, optionNames, new.target.name);
    const { db, places } = Reflect.get(new.target, binding) as Binding;
    this.jobStore = new JobStore(db, name, opts);
    this.name = name;
    this.qualifiedName = this.jobStore.qualifiedName;
    places.check(this.qualifiedName, opts.connection);
    this.opts = opts;
    super.on("newListener", (event: string) => {
      if (refusedEvents.includes(event))
        throw notSupported(`the event ${event} of ${new.target.name}`, ways.events);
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
