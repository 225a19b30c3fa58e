/** Range checks for request fields, in one place so that their messages are uniform. */
import { durationText } from "../base/time/duration.ts";
import { type ErrorCode, TrubaError } from "../base/errors.ts";
import { limits } from "../base/limits.ts";
import { shown } from "../base/shown-value.ts";

/** Returns `value` if it is an integer in range. Otherwise throws a TrubaError with `code`. */
export function checkedCount(
  field: string,
  value: unknown,
  min: number,
  max: number,
  code: ErrorCode = "BADVALUE",
): number {
  if (isCount(value) && value >= min && value <= max) return value;
  throw new TrubaError(
    code,
    `${field} is ${shown(value)}; it must be a whole number from ${min} to ${max}`,
  );
}

/**
 * Returns `value` if it is a whole number of milliseconds in range. Otherwise throws TrubaError
 * BADVALUE. The message also shows durations with units, since the user may have written them so.
 */
export function checkedMilliseconds(
  field: string,
  value: unknown,
  min: number,
  max: number,
): number {
  if (isCount(value) && value >= min && value <= max) return value;
  const given = isCount(value) && value > 0 ? `, not ${durationText(value)}` : "";
  throw new TrubaError(
    "BADVALUE",
    `${field} is ${shown(value)}; it must be a whole number from ${min} to ${max}: ${durationText(min)} to ${durationText(max)}${given}`,
  );
}

export function tooLarge(
  field: string,
  bytes: number,
  max: number = limits.valueMaxBytes,
  code: ErrorCode = "TOOLARGE",
): TrubaError {
  return new TrubaError(code, `${field} is ${bytes} bytes; the limit is ${max}`);
}

function isCount(value: unknown): value is number {
  return Number.isSafeInteger(value);
}
