/**
 * The health of one queue at one time: whether it is late, failing or slow, and when it will be
 * done (docs/reference/queues-and-sessions.md#health). It is read from the tables and from
 * `queue-meter.ts`, and changes no row.
 */
import { must } from "../../../base/assert.ts";
import { limits } from "../../../base/limits.ts";
import { present } from "../../../base/present.ts";
import { truncated } from "../../../protocol/reason.ts";
import type { QueueError, QueueHealth } from "../../../protocol/results/queue-results.ts";
import type { QueueTables } from "../queue-tables.ts";
import type { QueueState } from "../queue.ts";
import { delayed, leased, waiting } from "../rows/delivery-row.ts";
import type { Period } from "./activity-ring.ts";
import { patienceMs } from "./queue-meter.ts";
import { longestLeases } from "./running-tasks.ts";

/** A rise of the backlog by less than this share of the added tasks is noise. */
const growthMinShare = 0.05;
/** The trend covers at most this many times the queue's patience. */
const trendMaxFactor = 5;

type Lateness = Pick<QueueHealth, "late" | "blockedBy">;

/** For the default queue before its first push. */
export const healthOfEmpty: QueueHealth = {
  oldestWaitMs: 0,
  retrying: 0,
  planned: 0,
  recent: { added: 0, done: 0, failed: 0, dead: 0 },
  drainMs: 0,
};

export class HealthCheck {
  readonly #tables: QueueTables;
  readonly #queue: QueueState;
  readonly #nowMs: number;
  readonly oldestWaitMs: number;
  /** The task that holds up the group of the oldest waiting task, or 0. */
  readonly #blocker: number;

  constructor(tables: QueueTables, queue: QueueState, nowMs: number) {
    this.#tables = tables;
    this.#queue = queue;
    this.#nowMs = nowMs;
    const oldest = this.#oldestWaiting();
    const blocker = oldest === 0 ? 0 : (queue.groups?.blockerOf(oldest) ?? 0);
    // A task behind a planned one is not ready.
    const isPlanned = blocker !== 0 && isPlannedAt(tables, tables.deliveries.find(blocker));
    this.#blocker = isPlanned ? 0 : blocker;
    this.oldestWaitMs = this.#waitOf(isPlanned ? queue.next() : oldest);
  }

  get report(): QueueHealth {
    const queue = this.#queue;
    const sinceMs = this.#nowMs - limits.recentPeriodMs;
    const { counts, wait, run } = this.#tables.meter.activity.recent(queue, sinceMs);
    return {
      oldestWaitMs: this.oldestWaitMs,
      retrying: queue.retrying.size,
      planned: queue.count(delayed) - queue.retrying.size,
      recent: counts,
      ...present({ wait, run, error: this.#error(), longest: this.#longest() }),
      ...this.#trend(),
      ...(this.isFailing && { failing: true }),
      ...this.lateness,
    };
  }

  get isFailing(): boolean {
    const queue = this.#queue;
    const { outcomes } = queue;
    if (queue.paused || outcomes?.mostlyFail !== true) return false;
    const isRecent = this.#nowMs - outcomes.failedAtMs < limits.recentPeriodMs;
    if (queue.retrying.size === 0 && !(isRecent && outcomes.lastFailed)) return false;
    // In a busy queue, the latest deliveries cover only a moment.
    const { done, failed } = this.#period(this.#nowMs - limits.lateAfterMs);
    return failed >= done;
  }

  get lateness(): Lateness {
    if (isUnattended(this.#tables, this.#queue, this.#nowMs)) return { late: "unattended" };
    if (needsNoProgress(this.#tables, this.#queue)) return {};
    const lateness = this.#latenessOfWaitingTasks();
    // Any other problem affects more tasks than this one.
    const isHung = lateness.late === undefined && this.#hasHungTask() && !this.isFailing;
    return isHung ? { late: "hung" } : lateness;
  }

  /** A task that holds up no other would otherwise stay unnoticed for as long as its worker runs. */
  #hasHungTask(): boolean {
    const queue = this.#queue;
    const longest = queue.count(leased) === 0 ? undefined : this.#longest();
    const limitMs = Math.max(limits.hungAfterMs, patienceMs(queue));
    if (longest === undefined || longest.runMs < limitMs) return false;
    // The time of a report is known only for the whole queue.
    const hasReported = this.#tables.notes.of(longest.task)?.progress !== undefined;
    return !hasReported || this.#nowMs - (queue.outcomes?.reportedAtMs ?? 0) >= limitMs;
  }

  #latenessOfWaitingTasks(): Lateness {
    const tables = this.#tables;
    const queue = this.#queue;
    const limitMs = patienceMs(queue);
    const isOld = (atMs = 0): boolean => this.#nowMs - atMs >= limitMs;
    const { progressAtMs, returnedAtMs, failedAtMs } = queue.outcomes ?? {};
    const hasWaited = this.oldestWaitMs >= limitMs;
    // Tasks may also wait in a worker, which then keeps returning and prefetching them.
    const isStalled = isOld(progressAtMs) && (hasWaited || !isOld(returnedAtMs));
    if (isStalled && (this.#longest()?.runMs ?? 0) >= limitMs) return { late: "hung" };
    if (!hasWaited) return {};
    if (isStalled && !isOld(failedAtMs)) return { late: "failures" };
    const blockedBy = this.#blocker;
    const isFair = queue.rules.groupConcurrency !== null;
    if (blockedBy !== 0) {
      const { deliveries } = tables;
      const delivery = deliveries.find(blockedBy);
      const isLeased = deliveries.stateAt(delivery) === leased;
      if (isLeased && isOld(deliveries.leasedAt(delivery) ?? this.#nowMs))
        return { late: "hung", blockedBy };
      if (!isFair && deliveries.deliveriesAt(delivery) > Number(isLeased))
        return { late: "failures", blockedBy };
    }
    if (this.#trend().growing !== true) return {};
    const isLimited = tables.allowance(queue) === 0 || (isFair && queue.unblockedCount === 0);
    return { late: isLimited ? "limit" : "backlog" };
  }

  /**
   * Compares both halves of the time for which the oldest task has waited. So the push of one
   * large batch, or an outage that has ended, is no growth.
   */
  #trend(): Pick<QueueHealth, "drainMs" | "growing"> {
    const queue = this.#queue;
    if (queue.count(waiting) + queue.retrying.size === 0) return { drainMs: 0 };
    const nowMs = this.#nowMs;
    // Tasks that wait for a retry belong to the backlog, although none of them is ready.
    const waitMs = Math.max(this.oldestWaitMs, queue.retrying.size > 0 ? limits.lateAfterMs : 0);
    const spanMs = Math.min(waitMs, trendMaxFactor * patienceMs(queue));
    const whole = this.#period(Math.max(nowMs - spanMs, queue.outcomes?.steadySinceMs ?? 0));
    const half = this.#period((whole.startMs + nowMs) / 2 - limits.activityIntervalMs);
    const halfMs = nowMs - half.startMs;
    if (half.startMs < whole.startMs || halfMs < limits.activityIntervalMs / 2) return {};
    const count = queue.unfinishedCount;
    const earlierRise = half.unfinishedAtStart - whole.unfinishedAtStart;
    const rise = count - half.unfinishedAtStart;
    if (-rise > growthMinShare * half.added)
      return { drainMs: Math.ceil((count * halfMs) / -rise) };
    const grows =
      rise > growthMinShare * half.added &&
      earlierRise > growthMinShare * (whole.added - half.added);
    return grows ? { growing: true } : {};
  }

  #period(sinceMs: number): Period {
    return this.#tables.meter.activity.period(this.#queue, sinceMs);
  }

  #longest(): QueueHealth["longest"] {
    const [first] = longestLeases(this.#tables, [this.#queue], { nowMs: this.#nowMs, count: 1 });
    return first && { task: first.task, runMs: first.runMs, ...present({ worker: first.worker }) };
  }

  /** After a restart, only the tasks know why they have failed. */
  #error(): QueueError | undefined {
    const { outcomes, retrying } = this.#queue;
    const common = outcomes?.commonError;
    const isRecent = common !== undefined && this.#nowMs - common.atMs < limits.recentPeriodMs;
    if (isRecent || retrying.size === 0) return isRecent ? common : undefined;
    const task = retrying.first;
    const last = common ?? this.#tables.notes.of(task)?.failures?.at(-1);
    if (last === undefined) return undefined;
    const reason = truncated(last.reason, limits.commonErrorMaxBytes);
    return { reason, task: common?.task ?? task, atMs: last.atMs };
  }

  /** Returns 0 if no task is waiting. */
  #oldestWaiting(): number {
    const queue = this.#queue;
    if (queue.count(waiting) === 0) return 0;
    const sets = queue.setsOf(waiting);
    const above = (number: number): number =>
      sets.reduce((least, set) => Math.min(least, set.nextAbove(number)), Infinity);
    if (queue.readyTimes === undefined) return above(0);
    const { earliest } = queue.readyTimes;
    const pushed = queue.readyTimes.lowestWithout(above);
    return pushed < Infinity && this.#waitOf(pushed) > this.#waitOf(earliest) ? pushed : earliest;
  }

  #waitOf(number: number): number {
    if (number === 0) return 0;
    const { tasks, meter } = this.#tables;
    const task = tasks.find(number);
    const pushedAtMs =
      task === 0 ? must(this.#queue.bundledTask(number)).pushedAtMs : tasks.pushedAtMs(task);
    return Math.max(0, Math.floor(this.#nowMs - meter.readyAtMs(this.#queue, number, pushedAtMs)));
  }
}

/** Whether a task has been available for some time without any worker taking it. */
export function isUnattended(tables: QueueTables, queue: QueueState, nowMs: number): boolean {
  return (
    nowMs - queue.offeredSinceMs >= limits.unattendedAfterMs &&
    queue.unblockedCount > 0 &&
    queue.count(leased) === 0 &&
    tables.allowance(queue) > 0 &&
    !needsNoProgress(tables, queue)
  );
}

/** A paused queue is meant to wait, and a dead-letter queue needs no worker. */
export function needsNoProgress(tables: QueueTables, queue: QueueState): boolean {
  return queue.paused || (queue.count(leased) === 0 && tables.deadLetterQueues.has(queue.name));
}

function isPlannedAt({ deliveries }: QueueTables, delivery: number): boolean {
  return deliveries.stateAt(delivery) === delayed && !deliveries.isRetry(delivery);
}
