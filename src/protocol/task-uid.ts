/**
 * The idempotency key of a task that no workflow run has pushed: `ORIGIN-PUSHEDAT-TASK`, at most
 * 38 characters. The origin is the salt of the task's partition, as 8 hexadecimal digits (see
 * `machines/queues/rows/task-salts.ts`). The time separates copies of one data directory, and
 * numbers that are used again after a log has lost its end.
 *
 * A task that was pushed below feature level 6 has the slot of its queue as its origin. That
 * separates the partitions, and a client can compute it if its node is too old to send the key.
 *
 * Deliveries call the key `uid`. To the library of version 0.8.0, a field `idempotencyKey` means
 * that a run waits for the task, and so it would store whatever each handler returns.
 */

export function taskUid(origin: string | number, pushedAtMs: number, task: number): string {
  return `${origin}-${pushedAtMs}-${task}`;
}

/** The key of a task that has the same origin as the one with `uid`. COMPACT omits such a key. */
export function uidBeside(uid: string, pushedAtMs: number, task: number): string {
  return taskUid(uid.slice(0, uid.indexOf("-")), pushedAtMs, task);
}

export function saltedOrigin(salt: number): string {
  return salt.toString(16).padStart(8, "0");
}

export function isSalted(uid: string): boolean {
  return /^[\da-f]{8}-/.test(uid);
}

/** The idempotency key of a delivery from a node of any version. `slot` is that of its queue. */
export function uidOf(
  slot: number,
  delivered: {
    readonly task: number;
    readonly pushedAtMs: number;
    readonly uid?: string | undefined;
    readonly idempotencyKey?: string | undefined;
  },
): string {
  const { task, pushedAtMs, uid, idempotencyKey } = delivered;
  return uid ?? idempotencyKey ?? taskUid(slot, pushedAtMs, task);
}
