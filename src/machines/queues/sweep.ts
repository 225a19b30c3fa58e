/** Bulk changes, applied in batches: purge, revive, and dropping the tasks of deleted queues. */
import { must } from "../../base/assert.ts";
import { limits } from "../../base/limits.ts";
import type { Moment } from "../machine.ts";
import type { OperationReader } from "../operation.ts";
import type { CountOutcome, ErrorOutcome } from "../outcome.ts";
import { dead, delayed, leased } from "./delivery-row.ts";
import { isMissingDefault, nameText, noQueue, readName } from "./queue-admin.ts";
import type { QueueTables } from "./queue-tables.ts";
import type { QueueState } from "./queue.ts";
import { announceEnd, cancelled, endTask } from "./task-end.ts";

const none: CountOutcome = { kind: "count", count: 0 };

/**
 * Body: name, u8 1 for dead tasks, f64 highest task number (0 = this operation's). Drops at most
 * `limits.sweepMaxRows`: waiting tasks in delivery order, then delayed tasks by number; or dead
 * tasks by number.
 */
export function purgeTasks(
  tables: QueueTables,
  operation: OperationReader,
  moment: Moment,
): CountOutcome | ErrorOutcome {
  const name = readName(operation);
  const queue = tables.find(name.source, name.start, name.bytes);
  if (queue === undefined) return isMissingDefault(tables, name) ? none : noQueue(nameText(name));
  const ofDead = operation.u8() === 1;
  const upTo = operation.f64() || moment.number;
  const numbers: number[] = [];
  const collect = (number: number): boolean => {
    if (number > upTo || numbers.length === limits.sweepMaxRows) return false;
    numbers.push(number);
    return true;
  };
  if (!ofDead) queue.walkWaiting(0, upTo, collect);
  queue.walk(ofDead ? dead : delayed, 0, collect);
  for (const number of numbers) endTask(tables, moment, number, cancelled);
  return { kind: "count", count: numbers.length };
}

/**
 * Body: name, f64 task (0 = all), f64 highest task number as in a purge. Ignores the queue's size
 * limit, because the caller wants all the tasks back.
 */
export function reviveTasks(
  tables: QueueTables,
  operation: OperationReader,
  moment: Moment,
): CountOutcome | ErrorOutcome {
  const name = readName(operation);
  const queue = tables.find(name.source, name.start, name.bytes);
  if (queue === undefined) return isMissingDefault(tables, name) ? none : noQueue(nameText(name));
  const one = operation.f64();
  const upTo = one || operation.f64() || moment.number;
  const numbers: number[] = [];
  const { deliveries } = tables;
  const collect = (number: number): boolean => {
    if (number > upTo || numbers.length === limits.sweepMaxRows) return false;
    // Skip a task that is leased to a consumer of the dead-letter queue.
    if (deliveries.stateAt(deliveries.find(number)) !== leased) numbers.push(number);
    return true;
  };
  const after = Math.max(0, one - 1);
  queue.walk(dead, after, collect);
  tables.deadLetters.get(queue.number)?.each(after, collect);
  for (const number of numbers) revive(tables, moment, queue, number);
  return { kind: "count", count: numbers.length };
}

function revive(tables: QueueTables, moment: Moment, queue: QueueState, number: number): void {
  const { tasks } = tables;
  const task = tasks.find(number);
  if (tasks.queueOf(task) === queue.number) {
    tables.deliveries.putWaiting(number, 0);
    return;
  }
  const row = tasks.read(task);
  const { priority } = must(row.origin);
  const payload = tasks.payload(task);
  announceEnd(tables, moment, number, task, { type: "moved", detail: queue.nameBytes });
  tables.removeTask(number, task);
  tasks.put(
    { ...row, queue: queue.number, priority, origin: undefined },
    payload,
    0,
    payload.length,
  );
}

/** Drops up to `maxRows` tasks of deleted queues, oldest first, and returns their number. */
export function dropTasksOfDeletedQueues(
  tables: QueueTables,
  moment: Moment,
  maxRows: number,
): number {
  let rows = 0;
  for (; rows < maxRows; rows++) {
    const number = tables.firstTaskOfDeletedQueue();
    if (number === undefined) break;
    endTask(tables, moment, number, cancelled);
  }
  return rows;
}
