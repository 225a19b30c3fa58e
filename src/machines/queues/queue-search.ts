/**
 * Finds and orders the queues of one partition. It visits each queue once, reads only its counts,
 * and sorts no more than twice the wanted number at a time.
 */
import { limits } from "../../base/limits.ts";
import type { QueueSearch } from "../../protocol/node-status.ts";
import { dead, delayed, leased, waiting } from "./delivery-row.ts";
import type { QueueTables } from "./queue-tables.ts";
import type { QueueState } from "./queue.ts";

/** A queue, and the number that it is sorted by. */
export interface RankedQueue {
  readonly name: string;
  readonly value: number;
}

export interface QueueRanking {
  /** Queues that match. */
  readonly total: number;
  /** The first `offset + count` of them. */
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

/** The wanted places in the order, from 0 and without `end`. */
export function pageOf({ offset = 0, count = 100 }: QueueSearch): { start: number; end: number } {
  return { start: offset, end: offset + count };
}

/** Numbers descend, and names ascend among equal numbers. */
export function comparatorOf({ reverse }: QueueSearch): (a: RankedQueue, b: RankedQueue) => number {
  const sign = reverse === true ? -1 : 1;
  return (a, b) => sign * (b.value - a.value || (a.name < b.name ? -1 : 1));
}

/** A worker could have taken a task for some time, and none has. Dead letters need no worker. */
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

/** The tasks that `queue.revive` brings back. */
function deadCount({ deadLetters }: QueueTables, queue: QueueState): number {
  return queue.count(dead) + (deadLetters.get(queue.number)?.size ?? 0);
}
