/** Stamps of the hybrid logical clock: order, bounds, and the wire form `[ms, counter]`. */
import type { Json } from "../../base/json.ts";
import type { Stamp } from "../vocabulary.ts";

/** The exclusive upper bound of a stamp's milliseconds: 2^48, the year 10889. */
export const stampMaxMs = 2 ** 48;

/** The exclusive upper bound of a stamp's counter: 2^32. */
export const stampMaxCounter = 2 ** 32;

/** A stamp earlier than any that a node issues. */
export const firstStamp: Stamp = { ms: 0, counter: 0 };

/**
 * Returns a negative number if `a` is earlier than `b`, 0 if equal, and a positive one if later.
 */
export function compareStamps(a: Stamp, b: Stamp): number {
  return a.ms === b.ms ? a.counter - b.counter : a.ms - b.ms;
}

export function earlierStamp(a: Stamp, b: Stamp): Stamp {
  return compareStamps(a, b) <= 0 ? a : b;
}

export function laterStamp(a: Stamp, b: Stamp): Stamp {
  return compareStamps(a, b) >= 0 ? a : b;
}

/** Returns the immediately preceding stamp, or `firstStamp` for `firstStamp` itself. */
export function stampBefore({ ms, counter }: Stamp): Stamp {
  if (counter > 0) return { ms, counter: counter - 1 };
  return ms > 0 ? { ms: ms - 1, counter: stampMaxCounter - 1 } : firstStamp;
}

/** Decodes the wire form `[ms, counter]`. Returns `undefined` if the value is not a stamp. */
export function decodeStamp(value: Json | undefined): Stamp | undefined {
  if (!Array.isArray(value) || value.length !== 2) return undefined;
  const ms: unknown = value[0];
  const counter: unknown = value[1];
  if (!isIntegerBelow(ms, stampMaxMs) || !isIntegerBelow(counter, stampMaxCounter))
    return undefined;
  return { ms, counter };
}

function isIntegerBelow(value: unknown, bound: number): value is number {
  return typeof value === "number" && Number.isInteger(value) && value >= 0 && value < bound;
}
