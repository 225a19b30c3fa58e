/** The rules of task keys that several operations share (Q30 to Q33). */
import { limits } from "../../../base/limits.ts";
import { storedRefusal } from "../../error-wording.ts";
import type { Moment } from "../../machine.ts";
import type { ErrorOutcome } from "../../outcome.ts";
import type { QueueTables } from "../queue-tables.ts";
import type { QueueState } from "../queue.ts";
import { endTask, expired } from "./task-end.ts";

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

/** Returns EXISTS if a task with this key cannot be revived in the queue, or moved into it. */
export function takenKeyError(
  tables: QueueTables,
  moment: Moment,
  queue: QueueState,
  key: Buffer | undefined,
): ErrorOutcome | undefined {
  if (key === undefined) return undefined;
  const task = queuedTask(tables, moment, queue, key) || tables.keys.leased(queue.number, key);
  return task === 0 ? undefined : storedRefusal("keyTaken", queue.name, keyInRefusal(key), task);
}

/** Returns the task that a key names: its newest pending one, or else the last that ended, or 0. */
export function taskOfKey(
  { keys, events }: QueueTables,
  { number }: QueueState,
  key: Buffer,
): number {
  return (
    keys.queued(number, key) ||
    keys.leased(number, key) ||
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
