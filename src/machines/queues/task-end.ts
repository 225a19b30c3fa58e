/** Removes a task from its queue, records the event, and advances the task's group. */
import { limits } from "../../base/limits.ts";
import type { QueueEvent } from "../../protocol/requests.ts";
import type { Moment } from "../machine.ts";
import { dead, waiting } from "./delivery-row.ts";
import type { QueueTables } from "./queue-tables.ts";
import type { QueueState } from "./queue.ts";

/** A queue event without its task and timestamp. */
export interface TaskEventDetails {
  readonly type: QueueEvent["type"];
  readonly detail?: Buffer | undefined;
}

export const done: TaskEventDetails = { type: "done" };
export const cancelled: TaskEventDetails = { type: "cancelled" };
export const expired: TaskEventDetails = { type: "expired" };
const empty: TaskEventDetails = { type: "empty" };

/** Removes a task permanently. `task` is the address of its row. */
export function endTask(
  tables: QueueTables,
  moment: Moment,
  number: number,
  end: TaskEventDetails,
  task = tables.tasks.find(number),
): void {
  if (end === cancelled) notifyHolder(tables, number, task);
  else if (end.type === "done") tables.context.work.tasks.done++;
  announceEnd(tables, moment, number, task, end);
  tables.removeTask(number, task);
  tables.notes.remove(number);
}

function notifyHolder(tables: QueueTables, number: number, task: number): void {
  const { deliveries, context } = tables;
  const delivery = deliveries.find(number);
  if (delivery === 0 || !deliveries.isHeld(delivery)) return;
  const lease = deliveries.leaseAt(delivery);
  const notice = { queue: tables.queueOf(task).name, task: number, lease };
  context.notices.add(deliveries.ownerAt(delivery), { type: "cancelled", ...notice });
}

/**
 * Records the end of a task and advances its group. Must be called before the task's rows are
 * removed, moved or marked as dead.
 */
export function announceEnd(
  tables: QueueTables,
  moment: Moment,
  number: number,
  task: number,
  end: TaskEventDetails,
): void {
  const queue = tables.queueOf(task);
  if (queue.wasDeleted) return;
  const { deliveries } = tables;
  announce(tables, moment, queue, number, end);
  const isLast = queue.rules.keepMs !== null && queue.size === 1;
  if (isLast && deliveries.stateAt(deliveries.find(number)) !== dead)
    announce(tables, moment, queue, 0, empty);
  if (queue.groups === undefined || !tables.tasks.isGrouped(task)) return;
  const next = queue.groups.successor(number, task);
  if (next === 0) return;
  const delivery = deliveries.find(next);
  // A new operation number places the group after all tasks that are currently waiting.
  if (deliveries.stateAt(delivery) === waiting)
    deliveries.putTurn(next, deliveries.deliveriesAt(delivery), ++moment.number);
}

/** Reports an event, and stores it if the queue keeps events. A result is always stored. */
export function announce(
  tables: QueueTables,
  { timestamp: atMs }: Moment,
  queue: QueueState,
  task: number,
  { type, detail }: TaskEventDetails,
): void {
  tables.onEvent?.(queue.name, task);
  const { keepMs } = queue.rules;
  if (keepMs === null && (type !== "done" || detail === undefined)) return;
  // Round up to whole seconds, so that one `due` operation removes a full second of events.
  const untilMs = Math.ceil((atMs + (keepMs ?? limits.keepDefaultMs)) / 1_000) * 1_000;
  const deliveries = tables.deliveries.deliveriesAt(tables.deliveries.find(task));
  tables.events.add(queue.number, { type, task, deliveries, detail, atMs, untilMs });
}
