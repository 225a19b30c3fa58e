/**
 * Signed 64-bit integers, represented as numbers in the safe integer range and as bigints beyond
 * it. Each value has one representation (5 is never 5n), so `===` and Map keys work.
 */
import type { Int64 } from "./verbs/requests.ts";

export const int64Min = -(2n ** 63n);
export const int64Max = 2n ** 63n - 1n;

/** Returns the canonical form: a number within ±(2^53 - 1), otherwise a bigint. */
export function canonicalInt64(value: Int64): Int64 {
  if (typeof value === "number") return value === 0 ? 0 : value;
  const number = Number(value);
  return Number.isSafeInteger(number) ? number : value;
}

/** Parses a decimal with an optional minus; `undefined` if it is malformed or exceeds 64 bits. */
export function parseInt64(text: string): Int64 | undefined {
  // Leading zeros are allowed, but a megabyte of digits must not reach BigInt.
  if (!/^-?\d{1,64}$/.test(text)) return undefined;
  const value = BigInt(text);
  return value >= int64Min && value <= int64Max ? canonicalInt64(value) : undefined;
}
