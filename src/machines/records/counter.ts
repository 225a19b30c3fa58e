/** The arithmetic of INCR. Its errors are stored under request ids, so their texts are fixed. */
import { int64Max, int64Min } from "../../protocol/int64.ts";
import { type ErrorOutcome, type IntegerOutcome, errorOutcome } from "../outcome.ts";

export const notInteger = errorOutcome("ERR", "value is not an integer or out of range");
const overflow = errorOutcome("ERR", "increment or decrement would overflow");

/** Parses a signed 64-bit integer as Redis does: no plus sign, spaces, leading zeros or -0. */
export function counterOf(bytes: Buffer): bigint | undefined {
  // Read one byte more than the longest valid integer, so that longer values are rejected.
  const text = bytes.toString("latin1", 0, 21);
  return /^(0|-?[1-9]\d*)$/.test(text) ? inRange(BigInt(text)) : undefined;
}

/** A missing record counts as 0. */
export function incremented(old: Buffer | undefined, by: bigint): IntegerOutcome | ErrorOutcome {
  const before = old === undefined ? 0n : counterOf(old);
  if (before === undefined) return notInteger;
  const value = inRange(before + by);
  return value === undefined ? overflow : { kind: "integer", value };
}

function inRange(value: bigint): bigint | undefined {
  return value >= int64Min && value <= int64Max ? value : undefined;
}
