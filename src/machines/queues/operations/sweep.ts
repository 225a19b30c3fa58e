/** Bulk changes, applied in batches: purge, and dropping the tasks of deleted queues. */
import { limits } from "../../../base/limits.ts";
import type { Moment } from "../../machine.ts";
import type { OperationReader } from "../../operation.ts";
import type { CountOutcome, ErrorOutcome } from "../../outcome.ts";
import { openBundle } from "./bundling.ts";
import { dropCopy } from "./dead-tasks.ts";
import { dead, delayed } from "../rows/delivery-row.ts";
import { isMissingDefault, nameText, noQueue, readName } from "./queue-admin.ts";
import { purgeUnstarted } from "./recall.ts";
import type { QueueTables } from "../queue-tables.ts";
import type { QueueState } from "../queue.ts";
import { dropTask } from "./task-end.ts";

export const purgeDead = 1;
export const purgeWaitingOnly = 2;

const none: CountOutcome = { kind: "count", count: 0 };

/**
 * Body: name, u8 flags as above, f64 highest task number (0 = this operation's). Drops at most
 * `limits.sweepMaxRows`: waiting tasks in delivery order, then delayed tasks by number; or dead
 * tasks by number, and as many removed ones that still await their hook.
 */
export function purgeTasks(
  tables: QueueTables,
  operation: OperationReader,
  moment: Moment,
): CountOutcome | ErrorOutcome {
  const queue = sweptQueue(tables, operation);
  if ("kind" in queue) return queue;
  const flags = operation.u8();
  const ofDead = flags === purgeDead;
  const upTo = operation.f64() || moment.number;
  const numbers: number[] = [];
  const collect = (number: number): boolean => {
    if (number > upTo || numbers.length === limits.sweepMaxRows) return false;
    numbers.push(number);
    return true;
  };
  if (!ofDead) queue.walkWaiting(0, upTo, collect);
  if (flags !== purgeWaitingOnly) queue.walk(ofDead ? dead : delayed, 0, collect);
  for (const number of numbers) sweepTask(tables, moment, number);
  if (!ofDead) purgeUnstarted(tables, moment, queue, upTo);
  const count = numbers.splice(0).length;
  if (ofDead) tables.deaths.removed.get(queue.number)?.each(0, collect);
  for (const number of numbers) dropCopy(tables, queue, number);
  return { kind: "count", count, ...(numbers.length === limits.sweepMaxRows && { next: upTo }) };
}

/**
 * Body: name, f64 highest task number as in {@link purgeTasks}, f64 highest event number (0 = the
 * queue's last). Drops one batch of the oldest events, with their results and kept tasks, and
 * counts the `done` events. If more may remain, `next` is the event number for the next operation.
 */
export function purgeDone(
  tables: QueueTables,
  operation: OperationReader,
  moment: Moment,
): CountOutcome | ErrorOutcome {
  const queue = sweptQueue(tables, operation);
  if ("kind" in queue) return queue;
  const { events } = tables;
  const upTo = operation.f64() || moment.number;
  const lastEvent = operation.f64() || events.lastOf(queue.number);
  let count = 0;
  for (let rows = 0; rows < limits.sweepMaxRows; rows += events.removeFirstOf(queue.number)) {
    const first = events.firstOf(queue.number);
    // The task number protects a new queue of the same name, whose event numbers start again.
    if (first === undefined || first.event > lastEvent || first.task > upTo)
      return { kind: "count", count };
    if (first.type !== "done") continue;
    count++;
    if (tables.done.has(queue.number, first.task)) tables.dedup.release(first.task, "removed");
  }
  return { kind: "count", count, next: lastEvent };
}

/** Reads the queue's name. A default queue that does not exist yet has no tasks to change. */
export function sweptQueue(
  tables: QueueTables,
  operation: OperationReader,
): QueueState | CountOutcome | ErrorOutcome {
  const name = readName(operation);
  const queue = tables.find(name.source, name.start, name.bytes);
  return queue ?? (isMissingDefault(tables, name) ? none : noQueue(nameText(name)));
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
    sweepTask(tables, moment, number);
  }
  return rows;
}

/** A sweep reaches the head of a bundle before the tasks in it. */
function sweepTask(tables: QueueTables, moment: Moment, number: number): void {
  openBundle(tables, number);
  dropTask(tables, moment, number);
}
