/**
 * Removes a done or dead task once the `for` of its own keep rule has passed (Q74). Below feature
 * level 5, only the ends of other tasks do that (`kept-tasks.ts`).
 */
import type { Moment } from "../../machine.ts";
import type { QueueTables } from "../queue-tables.ts";
import type { QueueState } from "../queue.ts";
import { keepRuleIn, keepTimeOf } from "../rows/task-profile.ts";
import { removeDeadTask } from "./dead-tasks.ts";
import { removeKeptTask } from "./kept-tasks.ts";
import { dropTask } from "./task-end.ts";

/** Removes a done or dead task if its own `for` has passed. Returns whether it has. */
export function maybeExpireKept(
  tables: QueueTables,
  moment: Moment,
  queue: QueueState,
  number: number,
): boolean {
  const isOver = tables.hasOwnKeepTimes && deadlineOf(tables, queue, number) <= moment.timestamp;
  if (isOver) removeKeptTask(tables, moment, queue, number);
  return isOver;
}

/** Rounded up, so that one `due` operation removes the tasks of a whole second. */
export function nextKeptExpiry(tables: QueueTables): number {
  const dueMs = Math.min(tables.done.deadlines.first(), tables.deaths.deadlines.first());
  return dueMs < Infinity && tables.hasOwnKeepTimes ? Math.ceil(dueMs / 1_000) * 1_000 : Infinity;
}

/** Removes up to `maxRows` tasks whose own `for` has passed, and returns their number. */
export function expireKeptTasks(tables: QueueTables, moment: Moment, maxRows: number): number {
  if (!tables.hasOwnKeepTimes) return 0;
  const { done, deaths, tasks } = tables;
  let rows = 0;
  for (; rows < maxRows && deaths.deadlines.first() <= moment.timestamp; rows++) {
    const number = deaths.deadlines.first(1);
    const queue = tables.queueOf(tasks.find(number));
    if (queue.wasDeleted) dropTask(tables, moment, number);
    else removeDeadTask(tables, queue, number);
  }
  for (; rows < maxRows && done.deadlines.first() <= moment.timestamp; rows++) {
    const number = done.deadlines.first(1);
    const owner = done.rows.queueOf(done.rows.find(number));
    const queue = tables.existing(owner);
    // A deleted queue loses its events in order, and each takes its task along.
    if (queue === undefined) tables.events.removeFirstOf(owner);
    else removeKeptTask(tables, moment, queue, number);
  }
  return rows;
}

function deadlineOf(tables: QueueTables, queue: QueueState, number: number): number {
  const { done, deliveries } = tables;
  if (done.has(queue.number, number)) return done.deadlineOf(number);
  const { diedAtMs } = deliveries.deathAt(deliveries.find(number));
  return diedAtMs + keepTimeOf(keepRuleIn(tables.overridesOf(number), "dead"));
}
