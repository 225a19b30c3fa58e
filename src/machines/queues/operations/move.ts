/** Operations that cancel one task, or move it to another time, priority or queue. */
import { must } from "../../../base/assert.ts";
import { listedStates } from "../../../protocol/verbs/queue-fields.ts";
import { ownedValue } from "../../../values/reference.ts";
import { storedRefusal } from "../../error-wording.ts";
import type { Moment } from "../../machine.ts";
import type { OperationReader } from "../../operation.ts";
import { type ErrorOutcome, type QueueOutcome, errorOutcome } from "../../outcome.ts";
import { takeOut } from "./bundling.ts";
import { dead, delayed, leased, taskStates, waiting } from "../rows/delivery-row.ts";
import { noLosses } from "../rows/note-rows.ts";
import { readInt64 } from "../rows/int64.ts";
import { dropCopy } from "./dead-tasks.ts";
import { removeKeptTask } from "./kept-tasks.ts";
import { keyInRefusal, takenKeyError, taskOfKey } from "./key-rules.ts";
import { expiresFirst, pushAt, pushDelay, pushPriority, pushError, priorityError } from "./push.ts";
import { queueFor, readName } from "./queue-admin.ts";
import { fittedPriority } from "../rows/queue-rules.ts";
import type { QueueTables } from "../queue-tables.ts";
import type { QueueState } from "../queue.ts";
import { announce, announceEnd, cancelled, endTask } from "./task-end.ts";
import { readLabel } from "../rows/short-text.ts";

type ListedState = (typeof listedStates)[number];

/**
 * Body: name, task as in {@link readTarget}. Without a state, a key names its leased task and the
 * replacement.
 */
export function cancelTask(
  tables: QueueTables,
  operation: OperationReader,
  moment: Moment,
): QueueOutcome | ErrorOutcome {
  const queue = queueFor(tables, moment, readName(operation));
  if ("kind" in queue) return queue;
  const { number, key, state } = readTarget(tables, queue, operation);
  if (state === "done" && number !== 0) {
    tables.dedup.release(number, "removed");
    removeKeptTask(tables, moment, queue, number);
    return { kind: "queue", changed: true };
  }
  const running =
    key === undefined || state !== undefined ? 0 : tables.keys.leased(queue.number, key);
  if (running !== 0 && running !== number) endTask(tables, moment, running, cancelled);
  takeOut(tables, queue, number);
  const task = tables.taskOf(queue, number);
  if (task === 0) return { kind: "queue", changed: false };
  dropCopy(tables, queue, number);
  if (tables.queueOf(task) !== queue) announce(tables, moment, queue, number, cancelled);
  endTask(tables, moment, number, cancelled);
  return { kind: "queue", changed: true };
}

/**
 * Body: name, name of the target queue (may be the same), task, u8 flags as in a push, i64
 * priority, f64 delay or absolute time in ms. The flags say which of the last two fields are used.
 */
export function moveTask(
  tables: QueueTables,
  operation: OperationReader,
  moment: Moment,
): QueueOutcome | ErrorOutcome {
  const { tasks, deliveries } = tables;
  const queue = queueFor(tables, moment, readName(operation));
  if ("kind" in queue) return queue;
  const to = queueFor(tables, moment, readName(operation));
  if ("kind" in to) return to;
  const { number, given, key, state: required } = readTarget(tables, queue, operation);
  if (number === 0 && required !== undefined)
    return storedRefusal("otherState", queue.name, required, key ? keyInRefusal(key) : given);
  const flags = operation.u8();
  const newPriority = readInt64(operation);
  const timeMs = operation.f64();

  takeOut(tables, queue, number);
  const task = tables.taskOf(queue, number);
  if (task === 0 && key !== undefined) return storedRefusal("noKey", queue.name, keyInRefusal(key));
  if (task === 0) return errorOutcome("NOTASK", `queue "${queue.name}" has no task ${number}`);
  const delivery = deliveries.find(number);
  const state = deliveries.stateAt(delivery);
  if (state === leased)
    return errorOutcome("TASKLEASED", `task ${number} of queue "${queue.name}" is leased`);
  const row = tasks.read(task);
  const stays = row.queue === to.number;
  const own = stays ? row.priority : (row.origin?.priority ?? row.priority);
  const priority = (flags & pushPriority) === 0 ? fittedPriority(to.rules, own) : newPriority;
  const refused = stays
    ? priorityError(to, priority)
    : pushError(to, { priority, group: row.group }, tasks.payloadBytes(task), 1);
  if (refused !== undefined) return refused;
  const leftMs = Math.max(0, row.expiresAtMs - moment.timestamp);
  const waitMs = (flags & pushAt) === 0 ? timeMs : timeMs - moment.timestamp;
  if (row.expiresAtMs !== 0 && waitMs > 0 && expiresFirst(tables, leftMs, waitMs))
    return storedRefusal("movedPastExpiry", number, leftMs, waitMs);
  const origin = stays ? row.origin : undefined;
  const takesKey = origin === undefined && (!stays || state === dead);
  const taken = takesKey ? takenKeyError(tables, moment, to, row) : undefined;
  if (taken !== undefined) return taken;

  const count = stays && state !== dead ? deliveries.deliveriesAt(delivery) : 0;
  const dueAtMs = deliveries.dueAt(delivery);
  const byWall = deliveries.isWallClockDelay(delivery);
  const isBlocked = deliveries.isBlocked(delivery);
  const payload = ownedValue(tasks.payload(task));
  const from = tables.queueOf(task);
  if (!stays) announceEnd(tables, moment, number, task, { type: "moved", detail: to.nameBytes });
  dropCopy(tables, to, number);
  if (!stays) tables.notes.setLosses(number, noLosses);
  tasks.removeAt(task);
  deliveries.remove(number);
  if ((flags & pushAt) !== 0) deliveries.putUntil(number, count, timeMs);
  else if (timeMs > 0) deliveries.putDelayed(number, count, moment.timestamp + timeMs);
  else if ((flags & pushDelay) !== 0 || state !== delayed || dueAtMs === 0)
    deliveries.putWaiting(number, count);
  else if (byWall) deliveries.putUntil(number, count, dueAtMs);
  else deliveries.putDelayed(number, count, dueAtMs);
  if (stays && isBlocked) deliveries.block(number);
  tasks.put({ ...row, queue: to.number, priority, origin }, payload);
  const isWaiting = deliveries.stateAt(deliveries.find(number)) === waiting;
  // A task that goes on waiting in its queue keeps the time at which it became ready.
  if (!(stays && state === waiting && isWaiting)) {
    tables.meter.forget(from, number);
    if (isWaiting) tables.meter.ready(to, number);
  }
  return { kind: "queue", changed: true };
}

/**
 * Reads [f64 -1 minus the index of a required state], f64 task, and a key if that is 0. `number` is
 * 0 for an unknown key, or if the task is in another state.
 */
function readTarget(
  tables: QueueTables,
  queue: QueueState,
  operation: OperationReader,
): { number: number; given: number; key: Buffer | undefined; state?: ListedState } {
  const first = operation.f64();
  const given = first < 0 ? operation.f64() : first;
  const key = given === 0 ? readLabel(operation) : undefined;
  if (first >= 0) return { number: key ? taskOfKey(tables, queue, key) : given, given, key };
  const state = must(listedStates[-1 - first]);
  const number = key ? taskOfKeyIn(tables, queue, key, state) : given;
  return { number: stateOf(tables, queue, number) === state ? number : 0, given, key, state };
}

/** A key can have tasks in several states. Returns the one that may be in this state, or 0. */
function taskOfKeyIn(
  { keys, events, done }: QueueTables,
  { number }: QueueState,
  key: Buffer,
  state: ListedState,
): number {
  if (state === "done")
    return (
      done.keys.find(number, key) ||
      events.lastEndedWith(number, key, (task) => done.has(number, task))
    );
  return state === "leased" || state === "dead"
    ? keys[state](number, key)
    : keys.queued(number, key);
}

function stateOf(tables: QueueTables, queue: QueueState, number: number): ListedState | undefined {
  const { deliveries } = tables;
  const task = tables.taskOf(queue, number);
  if (tables.done.has(queue.number, number)) return "done";
  if (task === 0) return queue.bundledTask(number) && "waiting";
  if (tables.queueOf(task) !== queue) return "dead";
  return taskStates[deliveries.stateAt(deliveries.find(number))];
}
