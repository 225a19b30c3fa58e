/** Finds the leased tasks that have been held longest. */
import { limits } from "../../../base/limits.ts";
import { present } from "../../../base/present.ts";
import type { RunningTask } from "../../../protocol/overview.ts";
import type { QueueTables } from "../queue-tables.ts";
import type { QueueState } from "../queue.ts";
import { leased } from "../rows/delivery-row.ts";
import { holderView } from "../task-view.ts";

/**
 * Longest first. It reads the lowest task numbers of each queue, which have usually begun first. A
 * lease from below feature level 4 has no start, and counts as new.
 */
export function longestLeases(
  tables: QueueTables,
  queues: Iterable<QueueState>,
  { nowMs, count }: { readonly nowMs: number; readonly count: number },
): RunningTask[] {
  const { deliveries, tasks } = tables;
  const found: { queue: string; task: number; sinceMs: number }[] = [];
  for (const queue of queues)
    for (const task of queue.numbersIn(leased).lowest(limits.leasesReadMaxCount)) {
      const sinceMs = deliveries.leasedAt(deliveries.find(task)) ?? nowMs;
      found.push({ queue: queue.name, task, sinceMs });
    }
  found.sort((a, b) => a.sinceMs - b.sinceMs);
  return found.slice(0, count).map(({ queue, task, sinceMs }) => {
    const { holder, worker } = holderView(tables, task);
    return {
      queue,
      task,
      runMs: Math.max(0, Math.floor(nowMs - sinceMs)),
      deliveries: deliveries.deliveriesAt(deliveries.find(task)),
      holder,
      ...present({ name: tasks.nameOf(tasks.find(task))?.toString(), worker }),
    };
  });
}
