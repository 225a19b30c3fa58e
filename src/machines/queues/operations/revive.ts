/**
 * Returns dead tasks to their queue. A revive ignores the queue's size limit, because the caller
 * wants all the tasks back. `node/requests/sweep.ts` repeats the operations until all tasks are
 * done.
 */
import { must } from "../../../base/assert.ts";
import { limits } from "../../../base/limits.ts";
import { ownedValue } from "../../../values/reference.ts";
import type { Moment } from "../../machine.ts";
import { type OperationReader, operationCodes } from "../../operation.ts";
import type { CountOutcome, ErrorOutcome } from "../../outcome.ts";
import { dead, leased } from "../rows/delivery-row.ts";
import { noLosses } from "../rows/note-rows.ts";
import { supports } from "../../rule-levels.ts";
import { dropCopy } from "./dead-tasks.ts";
import { takenKeyError } from "./key-rules.ts";
import type { QueueTables } from "../queue-tables.ts";
import type { QueueState } from "../queue.ts";
import { sweptQueue } from "./sweep.ts";
import { announceEnd } from "./task-end.ts";
import { readLabel } from "../rows/short-text.ts";

interface Revival {
  readonly queue: QueueState;
  readonly keepsDeliveries: boolean;
}

/**
 * Body: name, f64 task (0 = all), f64 highest task number as in a purge, and from feature level 3
 * [f64 task to start after, [key of the task]].
 */
export function reviveTasks(
  tables: QueueTables,
  operation: OperationReader,
  moment: Moment,
): CountOutcome | ErrorOutcome {
  const queue = sweptQueue(tables, operation);
  if ("kind" in queue) return queue;
  const revival = { queue, keepsDeliveries: operation.code === operationCodes.queueReviveCounted };
  const one = operation.f64();
  if (one !== 0) return reviveOne(tables, moment, revival, one);
  const upTo = operation.f64() || moment.number;
  const after = operation.at < operation.end ? operation.f64() : 0;
  if (operation.at < operation.end) {
    const key = readLabel(operation);
    return reviveOne(tables, moment, revival, tables.keys.dead(queue.number, key));
  }
  const numbers = nextDeadTasks(tables, queue, { after, upTo });
  const count = reviveEach(tables, moment, revival, numbers);
  // The next operation must not examine the skipped tasks again.
  const needsCursor = count < numbers.length && numbers.length === limits.sweepMaxRows;
  return { kind: "count", count, ...(needsCursor && { next: must(numbers.at(-1)) }) };
}

/**
 * Revives the tasks that a search has found, so that no value is read here.
 *
 * Body: f64 cursor of the search (Infinity = it has ended), u16 count, each f64 task; name; the
 * text of the search, which only identifies the request.
 */
export function reviveFoundTasks(
  tables: QueueTables,
  operation: OperationReader,
  moment: Moment,
): CountOutcome | ErrorOutcome {
  const next = operation.f64();
  const numbers = Array.from({ length: operation.u16() }, () => operation.f64());
  const queue = sweptQueue(tables, operation);
  if ("kind" in queue) return queue;
  const keepsDeliveries = operation.code === operationCodes.queueReviveFoundCounted;
  const count = reviveEach(tables, moment, { queue, keepsDeliveries }, numbers);
  return { kind: "count", count, ...(next < Infinity && { next }) };
}

function nextDeadTasks(
  tables: QueueTables,
  queue: QueueState,
  { after, upTo }: { after: number; upTo: number },
): number[] {
  const numbers = [queue.numbersIn(dead), tables.deadLetters.get(queue.number)].flatMap((set) => {
    const first: number[] = [];
    set?.each(after, (number) => {
      if (number <= upTo && isRevivable(tables, queue, number)) first.push(number);
      return number < upTo && first.length < limits.sweepMaxRows;
    });
    return first;
  });
  // A cursor needs one order. Below level 3, the dead letters come last.
  if (supports(tables.context.level(), "reviveCursor")) numbers.sort((a, b) => a - b);
  return numbers.slice(0, limits.sweepMaxRows);
}

function reviveOne(
  tables: QueueTables,
  moment: Moment,
  revival: Revival,
  number: number,
): CountOutcome | ErrorOutcome {
  const { queue } = revival;
  if (!isRevivable(tables, queue, number)) return { kind: "count", count: 0 };
  const { tasks } = tables;
  const task = tasks.find(number);
  const key = tasks.queueOf(task) === queue.number ? tasks.uniqueKeyOf(task) : tasks.keyOf(task);
  const refused = takenKeyError(tables, moment, queue, { number, key });
  if (refused !== undefined) return refused;
  revive(tables, moment, revival, number);
  return { kind: "count", count: 1 };
}

/** Skips a task if its key is taken, or has a newer dead task. Returns how many it revived. */
function reviveEach(
  tables: QueueTables,
  moment: Moment,
  revival: Revival,
  numbers: readonly number[],
): number {
  let count = 0;
  for (const number of numbers) {
    const task = tables.tasks.find(number);
    const key = task === 0 ? undefined : tables.tasks.keyOf(task);
    if (key !== undefined && tables.keys.dead(revival.queue.number, key) > number) continue;
    const outcome = reviveOne(tables, moment, revival, number);
    if (outcome.kind === "count") count += outcome.count;
  }
  return count;
}

/** A dead letter is not revivable while a consumer of the dead-letter queue holds it. */
function isRevivable(tables: QueueTables, queue: QueueState, number: number): boolean {
  const { tasks, deliveries } = tables;
  const task = tables.taskOf(queue, number);
  if (task === 0) return false;
  const state = deliveries.stateAt(deliveries.find(number));
  return tasks.queueOf(task) === queue.number ? state === dead : state !== leased;
}

function revive(tables: QueueTables, moment: Moment, revival: Revival, number: number): void {
  const { queue, keepsDeliveries } = revival;
  const { tasks, deliveries } = tables;
  const task = tasks.find(number);
  tables.meter.ready(queue, number);
  if (tasks.queueOf(task) === queue.number) {
    const count = deliveries.deliveriesAt(deliveries.find(number));
    deliveries.putWaiting(number, keepsDeliveries ? count : 0);
    return;
  }
  const row = tasks.read(task);
  const { priority, deliveries: count } = must(row.origin);
  const payload = ownedValue(tasks.payload(task));
  announceEnd(tables, moment, number, task, { type: "moved", detail: queue.nameBytes });
  dropCopy(tables, queue, number);
  tables.notes.setLosses(number, noLosses);
  tables.removeTask(number, task);
  if (keepsDeliveries) deliveries.putWaiting(number, count);
  tasks.put({ ...row, queue: queue.number, priority, origin: undefined }, payload);
}
