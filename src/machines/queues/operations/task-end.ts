/** Removes a task from its queue, records the event, and advances the task's group and key. */
import { present } from "../../../base/present.ts";
import type { QueueEvent } from "../../../protocol/verbs/requests.ts";
import type { TaskReply } from "../../../protocol/workflow-history.ts";
import type { Moment } from "../../machine.ts";
import { dead, leased, waiting } from "../rows/delivery-row.ts";
import { eventDeadline } from "../rows/event-rows.ts";
import { supports } from "../../rule-levels.ts";
import { applyKeepRule } from "./kept-tasks.ts";
import type { QueueTables } from "../queue-tables.ts";
import type { QueueState } from "../queue.ts";
import { SerialGroups } from "../serial-groups.ts";

/** A queue event without its task and timestamp. */
export interface TaskEventDetails {
  readonly type: QueueEvent["type"];
  readonly detail?: Buffer | undefined;
  /** The event lasts until its task is removed. */
  readonly isPinned?: boolean;
  /** For the task's run. `hadNoEffect` refers only to the delivery that ends now. */
  readonly reply?: Partial<TaskReply> | undefined;
}

export const done: TaskEventDetails = { type: "done" };
export const cancelled: TaskEventDetails = { type: "cancelled" };
/** For a task that returns unstarted after a purge. Its holder needs no notice. */
export const purged: TaskEventDetails = { type: "cancelled", reply: { hadNoEffect: true } };
export const replaced: TaskEventDetails = { type: "cancelled", detail: Buffer.from("replaced") };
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
  if (end === cancelled) notifyHolder(tables, "cancelled", number);
  else if (end.type === "done") {
    tables.context.work.tasks.done++;
    const { deliveries } = tables;
    tables.meter.done(tables.queueOf(task), deliveries.leasedAt(deliveries.find(number)));
  }
  const isKept = end.type === "done" && applyKeepRule(tables, moment, task, "done");
  announceEnd(tables, moment, number, task, isKept ? pinned(end) : end);
  if (isKept ?? tables.queueOf(task).rules.keepValues) tables.done.add(task);
  else tables.notes.remove(number);
  tables.removeTask(number, task);
}

/** Ends a task because of a purge, or the deletion of its queue. */
export function dropTask(
  tables: QueueTables,
  moment: Moment,
  number: number,
  end = cancelled,
): void {
  tables.onDrop?.(number);
  endTask(tables, moment, number, end);
}

function pinned({ type, detail }: TaskEventDetails): TaskEventDetails {
  return { type, detail, isPinned: true };
}

export function notifyHolder(
  tables: QueueTables,
  type: "cancelled" | "stopping",
  number: number,
): void {
  const { deliveries, context } = tables;
  const delivery = deliveries.find(number);
  if (delivery === 0 || !deliveries.isHeld(delivery)) return;
  const lease = deliveries.leaseAt(delivery);
  const notice = { queue: tables.queueOf(tables.tasks.find(number)).name, task: number, lease };
  context.notices.add(deliveries.ownerAt(delivery), { type, ...notice });
}

/**
 * Records the end of a task and advances its group and key. Must be called before its rows are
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
  if (tables.replies.has(number)) replyToRun(tables, queue, number, end);
  const isGrouped = queue.groups !== undefined && tables.tasks.isGrouped(task);
  if (isGrouped && endsTurn(tables, queue, number, task)) tables.turns.remove(task);
  if (queue.wasDeleted) return;
  tables.dedup.release(number, end === cancelled || end === purged ? "removed" : "ended");
  const { deliveries } = tables;
  announce(tables, moment, queue, number, end);
  const isLast = queue.rules.keepMs !== null && queue.size === 1;
  if (isLast && deliveries.stateAt(deliveries.find(number)) !== dead)
    announce(tables, moment, queue, 0, empty);
  const key = tables.tasks.uniqueKeyOf(task);
  if (key !== undefined && deliveries.stateAt(deliveries.find(number)) === leased) {
    const replacement = tables.keys.queued(queue.number, key);
    if (replacement !== 0) deliveries.unblock(replacement, moment.timestamp);
    if (replacement !== 0 && deliveries.stateAt(deliveries.find(replacement)) === waiting)
      tables.meter.ready(queue, replacement);
  }
  if (!isGrouped || !(queue.groups instanceof SerialGroups)) return;
  const next = queue.groups.successor(number, task);
  if (next === 0) return;
  const delivery = deliveries.find(next);
  // A new operation number places the group after all tasks that are currently waiting.
  if (deliveries.stateAt(delivery) === waiting)
    deliveries.putTurn(next, deliveries.deliveriesAt(delivery), ++moment.number);
}

/** Whether the row of a group's turn ends with this task. A serial group may still have one. */
function endsTurn(
  { deliveries, turns }: QueueTables,
  { groups }: QueueState,
  number: number,
  task: number,
): boolean {
  if (turns.table.count === 0 || groups === undefined) return false;
  return deliveries.stateAt(deliveries.find(number)) !== dead && groups.isOnlyTask(number, task);
}

/** A move is not an end for the run. */
function replyToRun(
  tables: QueueTables,
  queue: QueueState,
  number: number,
  { type: state, detail, reply = {} }: TaskEventDetails,
): void {
  const { replies, notes } = tables;
  const mayStay = state === "dead" || (state === "done" && queue.rules.keepValues);
  if (mayStay && supports(tables.context.level(), "taskUids"))
    notes.set(number, { runKey: replies.idempotencyKeyOf(number) });
  if (state === "done") return replies.end(number, { state }, detail);
  const facts =
    supports(tables.context.level(), "taskStops") && failureFacts(tables, number, reply);
  if (queue.wasDeleted)
    replies.end(number, { state: "cancelled", reason: "its queue was deleted", ...facts });
  else if (state === "expired" || state === "cancelled") replies.end(number, { state, ...facts });
  else if (state === "dead") {
    const { reason, stack } = notes.of(number)?.failures?.at(-1) ?? {};
    replies.end(number, { state, ...present({ reason, stack }), ...facts });
  }
}

function failureFacts(
  { replies, deliveries }: QueueTables,
  number: number,
  { hadNoEffect: wasDeclined, ...facts }: Partial<TaskReply>,
): Partial<TaskReply> {
  const count = deliveries.deliveriesAt(deliveries.find(number));
  const mayHaveActed = replies.mayHaveActed(number) || count > (wasDeclined ? 1 : 0);
  return {
    ...facts,
    ...(!mayHaveActed && { hadNoEffect: true }),
    ...(replies.stopOf(number) && { wasStopped: true }),
  };
}

/** Reports an event, and stores it if the queue keeps events, or if it has a value to keep. */
export function announce(
  tables: QueueTables,
  { timestamp: atMs }: Moment,
  queue: QueueState,
  task: number,
  { type, detail, isPinned }: TaskEventDetails,
): void {
  tables.onEvent?.(queue.name, task);
  const { keepMs, keepValues, maxEvents } = queue.rules;
  if (keepMs === null && !(type === "done" && (detail || keepValues || isPinned))) return;
  const untilMs = isPinned ? Infinity : eventDeadline(atMs, keepMs);
  const deliveries = tables.deliveries.deliveriesAt(tables.deliveries.find(task));
  const row = tables.tasks.find(task);
  const key = row === 0 ? undefined : tables.tasks.keyOf(row);
  const name = row === 0 ? undefined : tables.tasks.nameOf(row);
  const stored = type === "done" && detail ? tables.context.values.toStore(detail) : detail;
  tables.events.add(queue.number, maxEvents, {
    type,
    task,
    deliveries,
    detail: stored,
    key,
    name,
    atMs,
    untilMs,
  });
  const isDropped = type === "cancelled" || type === "expired";
  if (isDropped && supports(tables.context.level(), "eventBundles"))
    tables.events.bundleNewest(queue.number);
}
