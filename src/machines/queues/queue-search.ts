/**
 * Filters and sorts the queues of one partition. The search visits each queue once, reads only its
 * counts, and sorts at most twice the requested number of queues at a time.
 */
import { limits } from "../../base/limits.ts";
import type { QueueSearch } from "../../protocol/overview.ts";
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
    total++;
    const ranked = { name: queue.name, value: sortValues[sort](tables, queue) };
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

/**
 * Whether a task has been available for some time without any worker taking it. Dead-letter queues
 * are exempt, because they need no worker.
 */
export function isUnattended(tables: QueueTables, queue: QueueState, nowMs: number): boolean {
  return (
    nowMs - queue.offeredSinceMs >= limits.unattendedAfterMs &&
    queue.unblockedCount > 0 &&
    queue.count(leased) === 0 &&
    tables.allowance(queue) > 0 &&
    !tables.deadLetterQueues.has(queue.name)
  );
}

type SortValue = (tables: QueueTables, queue: QueueState) => number;

const sortValues: Readonly<Record<NonNullable<QueueSearch["sort"]>, SortValue>> = {
  name: () => 0,
  waiting: (_, queue) => queue.count(waiting),
  delayed: (_, queue) => queue.count(delayed),
  leased: (_, queue) => queue.count(leased),
  dead: deadCount,
  bytes: (_, queue) => queue.payloadBytes,
};

/** Counts the tasks that `queue.revive` would restore. */
function deadCount({ deadLetters }: QueueTables, queue: QueueState): number {
  return queue.count(dead) + (deadLetters.get(queue.number)?.size ?? 0);
}
