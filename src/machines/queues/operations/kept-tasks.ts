/** Applies a task's own `keepDone` and `keepDead`, and removes the tasks that they keep (Q73 to Q77). */
import type { Moment } from "../../machine.ts";
import type { QueueTables } from "../queue-tables.ts";
import type { QueueState } from "../queue.ts";
import { dead } from "../rows/delivery-row.ts";
import { eventDeadline } from "../rows/event-rows.ts";
import { type KeepLimits, keepRuleIn } from "../rows/task-profile.ts";
import { dateDeath, removeDeadTask } from "./dead-tasks.ts";

/**
 * Call just before the leased task at this address ends. Removes the earlier tasks beyond its limits,
 * and returns whether it is to be kept itself, or `undefined` if it has no rule.
 */
export function applyKeepRule(
  tables: QueueTables,
  moment: Moment,
  task: number,
  end: "done" | "dead",
): boolean | undefined {
  const rule = keepRuleIn(tables.tasks.overridesOf(task), end);
  if (rule === undefined || rule === false) return rule;
  const queue = tables.queueOf(task);
  const key = tables.tasks.keyOf(task);
  // The key already belongs to the task that replaces this one.
  const isReplaced = key !== undefined && tables.keys.queued(queue.number, key) !== 0;
  if (rule === true) return !isReplaced;
  const maybeTrim = end === "done" ? maybeTrimDone : maybeTrimDead;
  tables.trims.spend(moment, () => maybeTrim(tables, moment, queue, rule));
  return !isReplaced && rule.forMs > 0;
}

/** Removes a done or dead task. Its last event stays as long as any other, and none is added. */
export function removeKeptTask(
  tables: QueueTables,
  { timestamp }: Moment,
  queue: QueueState,
  number: number,
): void {
  if (!tables.done.maybeRemove(number)) return removeDeadTask(tables, queue, number);
  tables.notes.remove(number);
  const { keepMs, keepValues, maxEvents } = queue.rules;
  tables.events.release(queue.number, maxEvents, number, timestamp, (atMs, hasResult) =>
    keepMs !== null || keepValues || hasResult ? eventDeadline(atMs, keepMs) : 0,
  );
}

function maybeTrimDone(
  tables: QueueTables,
  moment: Moment,
  queue: QueueState,
  rule: KeepLimits,
): boolean {
  const number = tables.firstDoneBeyond(queue.number, rule);
  if (number !== 0) removeKeptTask(tables, moment, queue, number);
  return number !== 0;
}

function maybeTrimDead(
  tables: QueueTables,
  { timestamp }: Moment,
  queue: QueueState,
  rule: KeepLimits,
): boolean {
  if (queue.count(dead) === 0) return false;
  const { diedAtMs, number } = tables.deaths.oldest(queue.number);
  if (diedAtMs === 0) {
    dateDeath(tables, number, timestamp);
    return true;
  }
  const isBeyond = queue.count(dead) >= rule.count || diedAtMs + rule.forMs <= timestamp;
  const atLevel4 = isBeyond ? number : 0;
  const surplus = tables.hasOwnKeepTimes
    ? tables.deaths.firstBeyondCount(queue.number, rule.count)
    : atLevel4;
  if (surplus !== 0) removeDeadTask(tables, queue, surplus);
  return surplus !== 0;
}
