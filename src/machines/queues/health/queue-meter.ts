/**
 * Records what happens in the queues of one replica, for `queue-health.ts`. None of it is replicated
 * state, and no operation depends on it. In an atomic group, the records wait for the commit.
 */
import { limits } from "../../../base/limits.ts";
import type { HeapMeter } from "../../../state/heap-meter.ts";
import type { Moment } from "../../machine.ts";
import type { QueueState } from "../queue.ts";
import type { ActivityRing } from "./activity-ring.ts";
import { type Counter, type Timing, counters, timings } from "./counters.ts";
import { Outcomes, outcomesBytes } from "./outcomes.ts";
import { ReadyTimes, readyTimesBytes } from "./ready-times.ts";

export interface Failure {
  readonly task: number;
  readonly reason: string;
  readonly leasedAtMs: number | undefined;
}

export class QueueMeter {
  readonly activity: ActivityRing;
  /** Only the leader adds to the totals, so that their sum over all nodes counts work once. */
  isLeading = (): boolean => false;
  readonly #moment: Moment;
  readonly #heap: HeapMeter;
  #loadedAtMs = 0;
  #deferred: (() => void)[] | undefined;

  constructor(moment: Moment, heap: HeapMeter, activity: ActivityRing) {
    this.#moment = moment;
    this.#heap = heap;
    this.activity = activity;
  }

  loaded(): void {
    this.#loadedAtMs = this.#moment.timestamp;
    this.activity.loaded();
  }

  beginAtomic(): void {
    this.#deferred = [];
  }

  endAtomic(end: "commit" | "rollBack"): void {
    const records = this.#deferred ?? [];
    this.#deferred = undefined;
    if (end === "commit") for (const record of records) record();
  }

  /** When a waiting task became ready. */
  readyAtMs(queue: QueueState, task: number, pushedAtMs: number): number {
    return queue.readyTimes?.of(task) ?? Math.max(pushedAtMs, this.#loadedAtMs);
  }

  /** A task has begun to wait, other than by its push. */
  ready(queue: QueueState, task: number, atMs = this.#moment.timestamp): void {
    if (this.#deferred) return void this.#deferred.push(this.ready.bind(this, queue, task, atMs));
    if (queue.readyTimes === undefined) this.#heap.bytes += readyTimesBytes;
    (queue.readyTimes ??= new ReadyTimes(this.#heap)).set(task, atMs);
  }

  /** A task has left the queue, or has stopped waiting. */
  forget(queue: QueueState, task: number): void {
    if (this.#deferred) return void this.#deferred.push(this.forget.bind(this, queue, task));
    queue.readyTimes?.take(task);
    if (queue.readyTimes?.size !== 0) return;
    queue.readyTimes = undefined;
    this.#heap.bytes -= readyTimesBytes;
  }

  count(queue: QueueState, what: Counter, count = 1): void {
    if (this.#deferred) return void this.#deferred.push(this.count.bind(this, queue, what, count));
    this.activity.count(queue, what, count);
    if (this.isLeading()) this.#outcomesOf(queue).totals.counts[what] += count;
  }

  delivered(queue: QueueState, task: number, pushedAtMs: number): void {
    if (this.#deferred)
      return void this.#deferred.push(this.delivered.bind(this, queue, task, pushedAtMs));
    this.#time(queue, timings.wait, this.readyAtMs(queue, task, pushedAtMs));
    this.forget(queue, task);
  }

  done(queue: QueueState, leasedAtMs: number | undefined): void {
    if (this.#deferred) return void this.#deferred.push(this.done.bind(this, queue, leasedAtMs));
    this.count(queue, counters.done);
    this.#progressed(queue);
    this.#outcomesOf(queue).succeeded(this.#time(queue, timings.run, leasedAtMs));
  }

  failed(queue: QueueState, failure: Failure): void {
    if (this.#deferred) return void this.#deferred.push(this.failed.bind(this, queue, failure));
    const { task, reason, leasedAtMs } = failure;
    this.count(queue, counters.failed);
    this.#time(queue, timings.run, leasedAtMs);
    this.#outcomesOf(queue).failed({ reason, task, atMs: this.#moment.timestamp });
  }

  returned(queue: QueueState): void {
    if (this.#deferred) return void this.#deferred.push(this.returned.bind(this, queue));
    this.#outcomesOf(queue).returnedAtMs = this.#moment.timestamp;
  }

  /** A handler has reported its progress. */
  progressed(queue: QueueState): void {
    if (this.#deferred) return void this.#deferred.push(this.progressed.bind(this, queue));
    this.#progressed(queue);
    this.#outcomesOf(queue).reportedAtMs = this.#moment.timestamp;
  }

  #progressed(queue: QueueState): void {
    const { timestamp } = this.#moment;
    const outcomes = this.#outcomesOf(queue);
    if (timestamp - outcomes.progressAtMs >= patienceMs(queue)) outcomes.steadySinceMs = timestamp;
    outcomes.progressAtMs = timestamp;
  }

  /** Returns the time since `sinceMs`. A lease from below feature level 4 has no start. */
  #time(queue: QueueState, what: Timing, sinceMs: number | undefined): number {
    if (sinceMs === undefined) return 0;
    const ms = Math.max(0, this.#moment.timestamp - sinceMs);
    this.activity.time(queue, what, ms);
    if (this.isLeading()) this.#outcomesOf(queue).totals.times[what].observe(ms / 1_000);
    return ms;
  }

  #outcomesOf(queue: QueueState): Outcomes {
    if (queue.outcomes !== undefined) return queue.outcomes;
    // Nobody would release the memory of a deleted queue.
    if (queue.wasDeleted) return new Outcomes();
    this.#heap.bytes += outcomesBytes;
    return (queue.outcomes = new Outcomes());
  }
}

/** How long a queue may go without progress. Long runs, leases or rate periods extend the time. */
export function patienceMs({ outcomes, rules }: QueueState): number {
  const longRunMs = outcomes?.longRunMs ?? 0;
  const ratePeriodMs = rules.rate === null ? 0 : rules.ratePeriodMs;
  return Math.max(limits.lateAfterMs, 3 * longRunMs, rules.leaseMs, 2 * ratePeriodMs);
}
