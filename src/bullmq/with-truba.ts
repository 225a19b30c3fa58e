/** Binds BullMQ's classes to a database. */
import { must } from "../base/assert.ts";
import type { Truba } from "../client/truba.ts";
import { type Binding, binding, loggerOf } from "./binding.ts";
import {
  DelayedError,
  RateLimitError,
  UnrecoverableError,
  WaitingChildrenError,
  WaitingError,
} from "./job-errors.ts";
import { JobLogger } from "./job-logger.ts";
import { badValue } from "./job-options.ts";
import { Job } from "./job.ts";
import { QueueEvents } from "./queue-events.ts";
import { MetricsTime } from "./option-types.ts";
import { Queue } from "./queue.ts";
import { RedisPlaces } from "./redis-places.ts";
import { notSupported, ways } from "./refusals.ts";
import { Worker } from "./worker.ts";

/** What a program would import from `bullmq`. */
export interface BullMq {
  readonly Queue: typeof Queue;
  readonly Worker: typeof Worker;
  readonly QueueEvents: typeof QueueEvents;
  readonly Job: typeof Job;
  readonly UnrecoverableError: typeof UnrecoverableError;
  /** Its constructor throws TrubaError NOTSUPPORTED. */
  readonly FlowProducer: new (options?: object) => never;
  readonly DelayedError: typeof DelayedError;
  readonly WaitingError: typeof WaitingError;
  /** A job that throws one of these two fails with NOTSUPPORTED. */
  readonly RateLimitError: typeof RateLimitError;
  readonly WaitingChildrenError: typeof WaitingChildrenError;
  readonly MetricsTime: typeof MetricsTime;
}

/** What every version of BullMQ exports. */
type CommonName =
  | "Queue"
  | "Worker"
  | "QueueEvents"
  | "Job"
  | "UnrecoverableError"
  | "FlowProducer";

/**
 * Returns BullMQ's classes for a database from `open` or `connect`. It also takes their promise,
 * for programs without top-level `await`.
 * @example export const { Queue, Worker, QueueEvents } = withTruba(open("./data", { shared: true }));
 */
export function withTruba(db: Truba | PromiseLike<Truba>): BullMq;
/**
 * Gives the classes BullMQ's own types, for programs that still import `Job` from `bullmq`. The
 * compiler then also accepts the methods that throw NOTSUPPORTED.
 * @example export const { Queue, Worker } = withTruba<typeof import("bullmq")>(db);
 */
export function withTruba<Module extends Record<CommonName, unknown>>(
  db: Truba | PromiseLike<Truba>,
): Pick<Module, CommonName | (keyof BullMq & keyof Module)>;
export function withTruba(db: Truba | PromiseLike<Truba>): BullMq {
  if (!("queue" in Object(db) || "then" in Object(db)))
    throw badValue("the database of withTruba", db, "the result of open() or connect()");
  const promise = Promise.resolve(db);
  const opened = { db: promise, places: new RedisPlaces(), logger: new JobLogger(promise) };
  return {
    Queue: bound(Queue, "Queue", opened),
    Worker: bound(Worker, "Worker", opened),
    QueueEvents: bound(QueueEvents, "QueueEvents", opened),
    Job,
    UnrecoverableError,
    DelayedError,
    WaitingError,
    RateLimitError,
    WaitingChildrenError,
    MetricsTime,
    FlowProducer: bound(FlowProducer, "FlowProducer", opened) as unknown as BullMq["FlowProducer"],
  };
}

function bound<Class>(Base: Class, name: string, to: Binding): Class {
  const members = { name: { value: name }, [binding]: { value: to } };
  return Object.defineProperties(class extends (Base as new () => object) {}, members) as Class;
}

function FlowProducer(): never {
  throw must(loggerOf(new.target)).noted(notSupported("FlowProducer", ways.flows));
}
