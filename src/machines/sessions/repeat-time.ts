/**
 * Computes the due time of a stored session as an absolute log time, from the batch's time and
 * seed. Replaying the log therefore produces the same times on any node, at any later time.
 */
import { jitterOf } from "../jitter.ts";
import type { Moment } from "../machine.ts";
import type { Kind } from "./kind-rows.ts";

/** Due times are whole seconds, so sessions due in the same second return in the order stored. */
const roundMs = 1_000;

/** Returns the log time `afterMs` after `moment`, rounded up to a second unless `afterMs` is 0. */
export function dueAfter(moment: Moment, afterMs: number): number {
  if (afterMs === 0) return moment.timestamp;
  return Math.ceil((moment.timestamp + afterMs) / roundMs) * roundMs;
}

/** Returns the kind's delay plus deterministic jitter for the given session. */
export function kindDelayMs(kind: Kind, moment: Moment, session: number): number {
  if (kind.spreadMs === 0) return kind.delayMs;
  const part = jitterOf(moment, session);
  return kind.delayMs + Math.floor(part * (kind.spreadMs + 1));
}

/** A special delay for a store: use the kind's default delay. */
export const useKindDelay = -1;

/** A special delay for a store: the session is due immediately, and the delivery does not count. */
export const notHandled = -2;
