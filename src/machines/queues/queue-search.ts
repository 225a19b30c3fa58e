/**
 * Filters and sorts the queues of one partition. The search visits each queue once, reads no list
 * of tasks, and sorts at most twice the requested number of queues at a time.
 */
import { limits } from "../../base/limits.ts";
import type { QueueSearch } from "../../protocol/overview.ts";
import { HealthCheck, isUnattended, needsNoProgress } from "./health/queue-health.ts";
import { dead, delayed, leased, waiting } from "./rows/delivery-row.ts";
import type { QueueTables } from "./queue-tables.ts";
import type { QueueState } from "./queue.ts";

/** A queue's name and its sort key. */
export interface RankedQueue {
  readonly name: string;
  readonly value: number;
}

export interface QueueRanking {
  /** The number of matching queues. */
  readonly total: number;
  /** The first `offset + count` matching queues. */
  readonly first: readonly RankedQueue[];
}

export function rankQueues(tables: QueueTables, search: QueueSearch, nowMs: number): QueueRanking {
  const { only, sort = "name" } = search;
  const match = search.match?.toLowerCase() ?? "";
  const { end } = pageOf(search);
  const compare = comparatorOf(search);
  let first: RankedQueue[] = [];
  let last: RankedQueue | undefined;
  let total = 0;
  for (const queue of tables.all) {
    if (only === "paused" && !queue.paused) continue;
    if (only === "dead" && deadCount(tables, queue) === 0) continue;
    if (only === "unattended" && !isUnattended(tables, queue, nowMs)) continue;
    if (match !== "" && !queue.name.toLowerCase().includes(match)) continue;
    if (only === "troubled" && severityOf(new HealthCheck(tables, queue, nowMs)) === 0) continue;
    total++;
    const ranked = { name: queue.name, value: sortValues[sort](tables, queue, nowMs) };
    if (last !== undefined && compare(ranked, last) > 0) continue;
    if (first.push(ranked) < 2 * end) continue;
    first = first.sort(compare).slice(0, end);
    last = first.at(-1);
  }
  return { total, first: first.sort(compare).slice(0, end) };
}

/** Returns the zero-based index range of the requested page. `end` is exclusive. */
export function pageOf({ offset = 0, count = 100 }: QueueSearch): { start: number; end: number } {
  return { start: offset, end: offset + count };
}

/** Sorts by descending value, and breaks ties by ascending name. */
export function comparatorOf({ reverse }: QueueSearch): (a: RankedQueue, b: RankedQueue) => number {
  const sign = reverse === true ? -1 : 1;
  return (a, b) => sign * (b.value - a.value || (a.name < b.name ? -1 : 1));
}

type SortValue = (tables: QueueTables, queue: QueueState, nowMs: number) => number;

const sortValues: Readonly<Record<NonNullable<QueueSearch["sort"]>, SortValue>> = {
  name: () => 0,
  waiting: (_, queue) => queue.count(waiting),
  delayed: (_, queue) => queue.count(delayed),
  leased: (_, queue) => queue.count(leased),
  dead: deadCount,
  bytes: (_, queue) => queue.payloadBytes,
  wait: (tables, queue, nowMs) => new HealthCheck(tables, queue, nowMs).oldestWaitMs,
  trouble(tables, queue, nowMs) {
    if (needsNoProgress(tables, queue)) return 0;
    const check = new HealthCheck(tables, queue, nowMs);
    const isActive = nowMs - (queue.outcomes?.progressAtMs ?? -Infinity) < limits.recentPeriodMs;
    return severityOf(check) * severityStep + Math.max(check.oldestWaitMs, Number(isActive));
  },
};

/** Longer than any wait in ms. */
const severityStep = 2 ** 48;

/** Forgotten queues without a worker may be many, and must not hide the others. */
function severityOf(check: HealthCheck): number {
  if (check.isFailing) return 3;
  const { late } = check.lateness;
  if (late === undefined) return 0;
  return late === "unattended" ? 1 : 2;
}

/** Counts the tasks that `queue.revive` would restore. */
function deadCount({ deadLetters }: QueueTables, queue: QueueState): number {
  return queue.count(dead) + (deadLetters.get(queue.number)?.size ?? 0);
}
