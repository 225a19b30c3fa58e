/** The rules of task keys that several operations share (Q30 to Q33, Q75). */
import { limits } from "../../../base/limits.ts";
import { storedRefusal } from "../../error-wording.ts";
import type { Moment } from "../../machine.ts";
import type { ErrorOutcome } from "../../outcome.ts";
import type { QueueTables } from "../queue-tables.ts";
import type { QueueState } from "../queue.ts";
import { dead } from "../rows/delivery-row.ts";
import { supports } from "../../rule-levels.ts";
import { removeDeadTask } from "./dead-tasks.ts";
import { maybeExpireKept } from "./kept-expiry.ts";
import { removeKeptTask } from "./kept-tasks.ts";
import { announce, endTask, expired, notifyHolder, replaced } from "./task-end.ts";

/**
 * Returns the key's waiting or delayed task, or 0. An expired one is removed first: it will never
 * run, so it must not keep another task out.
 */
export function queuedTask(
  tables: QueueTables,
  moment: Moment,
  queue: QueueState,
  key: Buffer,
): number {
  const number = tables.keys.queued(queue.number, key);
  const expiry = number === 0 ? 0 : tables.tasks.expiresAtMs(tables.tasks.find(number));
  if (expiry === 0 || expiry > moment.timestamp) return number;
  endTask(tables, moment, number, expired);
  return 0;
}

/**
 * Returns the done or dead task that keeps the key, or 0. One whose time has passed is removed
 * first, because a push may come before the timer, as after a restart.
 */
export function keptTask(
  tables: QueueTables,
  moment: Moment,
  queue: QueueState,
  key: Buffer,
): number {
  const number = keeperOf(tables, queue, key);
  return number !== 0 && maybeExpireKept(tables, moment, queue, number) ? 0 : number;
}

/**
 * Removes the dead and kept tasks of a key that a push replaces, so that no revive can deliver an
 * older value after it. Their pending `onDead` hooks still run.
 *
 * A dead task that was left for a later operation could be revived, so all go at once. A key whose
 * pushes all replace has at most one.
 */
export function replaceEndedTasks(
  tables: QueueTables,
  moment: Moment,
  queue: QueueState,
  key: Buffer,
): void {
  if (supports(tables.context.level(), "replacedDeaths"))
    for (let number; (number = tables.keys.dead(queue.number, key)) !== 0;)
      replaceDeadTask(tables, moment, queue, number);
  const kept = keeperOf(tables, queue, key);
  if (kept !== 0) removeKeptTask(tables, moment, queue, kept);
}

/** Call after the death of a task with this key, since a push may have replaced it while it ran. */
export function replaceLateDeath(
  tables: QueueTables,
  moment: Moment,
  queue: QueueState,
  key: Buffer,
): void {
  if (!supports(tables.context.level(), "replacedDeaths")) return;
  if (queuedTask(tables, moment, queue, key) !== 0) replaceEndedTasks(tables, moment, queue, key);
}

/** Returns EXISTS if its key prevents the task from being revived in the queue, or moved into it. */
export function takenKeyError(
  tables: QueueTables,
  moment: Moment,
  queue: QueueState,
  { number, key }: { readonly number: number; readonly key: Buffer | undefined },
): ErrorOutcome | undefined {
  if (key === undefined) return undefined;
  const kept = keeperOf(tables, queue, key);
  if (kept !== 0 && kept !== number && !maybeExpireKept(tables, moment, queue, kept)) {
    const state = tables.done.has(queue.number, kept) ? "done" : "dead";
    return storedRefusal("keyKept", queue.name, keyInRefusal(key), kept, state);
  }
  const task = queuedTask(tables, moment, queue, key) || tables.keys.leased(queue.number, key);
  return task === 0 ? undefined : storedRefusal("keyTaken", queue.name, keyInRefusal(key), task);
}

/** Returns the task that a key names: the newest that has taken it, else the last that ended, or 0. */
export function taskOfKey(tables: QueueTables, queue: QueueState, key: Buffer): number {
  const { keys, events } = tables;
  const { number } = queue;
  return (
    keys.queued(number, key) ||
    keys.leased(number, key) ||
    keeperOf(tables, queue, key) ||
    Math.max(keys.dead(number, key), events.lastEndedWith(number, key))
  );
}

/** A request id could not store a refusal that cites a long key in full. */
export function keyInRefusal(key: Buffer): string {
  if (key.length <= limits.shortKeyMaxBytes) return key.toString();
  const half = limits.shortKeyMaxBytes / 2;
  const ends = `${key.toString("utf8", 0, half)}…${key.toString("utf8", key.length - half)}`;
  // The cut may have split a character.
  return ends.replaceAll("\ufffd", "");
}

/** A dead letter may be in any state in the queue that now holds it. */
function replaceDeadTask(
  tables: QueueTables,
  moment: Moment,
  queue: QueueState,
  number: number,
): void {
  const { tasks, deliveries } = tables;
  const holder = tables.queueOf(tasks.find(number));
  if (holder !== queue) announce(tables, moment, queue, number, replaced);
  if (deliveries.stateAt(deliveries.find(number)) === dead && !holder.wasDeleted) {
    announce(tables, moment, holder, number, replaced);
    return removeDeadTask(tables, holder, number);
  }
  notifyHolder(tables, "cancelled", number);
  endTask(tables, moment, number, replaced);
}

function keeperOf({ keys, done }: QueueTables, { number }: QueueState, key: Buffer): number {
  return done.keys.find(number, key) || keys.keptDead.find(number, key);
}
