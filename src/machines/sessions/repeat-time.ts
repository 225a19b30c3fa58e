/**
 * The due time of a stored session: an absolute log time, computed from the batch's time and seed.
 * So a replay of the log gives the same times, on any node and however late.
 */
import type { Moment } from "../machine.ts";
import type { Kind } from "./kind-rows.ts";

/** Due times are whole seconds, so sessions of one second return in the order of storing. */
const roundMs = 1_000;

/** The log time `afterMs` after the moment, rounded up to a second; 0 = the moment itself. */
export function dueAfter(moment: Moment, afterMs: number): number {
  if (afterMs === 0) return moment.timestamp;
  return Math.ceil((moment.timestamp + afterMs) / roundMs) * roundMs;
}

/** The kind's delay with its spread, for the session of this number. */
export function kindDelayMs(kind: Kind, moment: Moment, session: number): number {
  if (kind.spreadMs === 0) return kind.delayMs;
  const part = mixed(moment.seed, moment.number, session) / 0x1_0000_0000;
  return kind.delayMs + Math.floor(part * (kind.spreadMs + 1));
}

/** A seeded 32-bit hash (MurmurHash3 finalizer) per session: one operation may store several. */
function mixed(seed: number, number: number, session: number): number {
  let hash = seed | 0;
  for (const value of [number, Math.floor(number / 0x1_0000_0000), session]) {
    hash ^= value | 0;
    hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b);
    hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35);
    hash ^= hash >>> 16;
  }
  return hash >>> 0;
}

/** As the time of a store: after the delay of the kind. */
export const asKindSays = -1;

/** As the time of a store: at once, and the delivery does not count. */
export const notHandled = -2;
