/**
 * Makes a prefetched task behave like a waiting one. Only its holder knows whether it has begun, so
 * the node asks the holders to return such tasks, with a nack that says `unstarted`.
 *
 * A purge also leaves a mark in the queue's row, by which it drops them when they return, or
 * when their holder is gone. A notice can be lost, or cross a task that is already on its way back.
 */
import type { Moment } from "../../machine.ts";
import type { QueueTables } from "../queue-tables.ts";
import type { QueueState } from "../queue.ts";
import { leased } from "../rows/delivery-row.ts";
import { supports } from "../../rule-levels.ts";

/** Sends one notice to each holder of the queue's tasks. */
export function recallTasks({ deliveries, context }: QueueTables, queue: QueueState): void {
  if (!context.notices.isWanted) return;
  const notified = new Set<string>();
  queue.walk(leased, 0, (number) => {
    const delivery = deliveries.find(number);
    if (!deliveries.isHeld(delivery)) return true;
    const owner = deliveries.ownerAt(delivery);
    const key = `${owner.node} ${owner.incarnation} ${owner.connection}`;
    if (!notified.has(key)) context.notices.add(owner, { type: "recalled", queue: queue.name });
    notified.add(key);
    return true;
  });
}

export function recallTask(
  { deliveries, context }: QueueTables,
  { name: queue }: QueueState,
  number: number,
): void {
  const delivery = deliveries.find(number);
  if (deliveries.isHeld(delivery))
    context.notices.add(deliveries.ownerAt(delivery), { type: "recalled", queue, tasks: [number] });
}

/** Extends a purge of the tasks up to the number `upTo` to those that are prefetched now. */
export function purgeUnstarted(
  tables: QueueTables,
  moment: Moment,
  queue: QueueState,
  upTo: number,
): void {
  if (queue.count(leased) === 0 || !supports(tables.context.level(), "recalls")) return;
  // The operations of two purges may alternate.
  const task = Math.max(upTo, queue.row.purged?.task ?? 0);
  tables.queues.put({ ...queue.row, purged: { task, lease: moment.number } });
  recallTasks(tables, queue);
}

/** Whether the queue was purged during this delivery. */
export function wasPurged({ row: { purged } }: QueueState, task: number, lease: number): boolean {
  return purged !== undefined && task <= purged.task && lease <= purged.lease;
}
