/** Durations in the library: milliseconds, or text in the format of `base/time/duration.ts`. */
import { isDate } from "../base/realm.ts";
import { durationExamples, durationSuggestion, readDuration } from "../base/time/duration.ts";
import { TrubaError } from "../base/errors.ts";
import { shown } from "../base/shown-value.ts";
import { timeMsOf } from "../protocol/moment.ts";

/**
 * Milliseconds, or text with units, larger units first: `"250ms"`, `"30s"`, `"1.5m"`, `"1m30s"`,
 * `"12h"`, `"7d"`.
 */
export type Duration =
  | number
  | `${number}ms`
  | `${number}s`
  | `${number}m`
  | `${number}h`
  | `${number}d`
  | `${number}s${number}ms`
  | `${number}m${number}s`
  | `${number}h${number}m`
  | `${number}h${number}m${number}s`
  | `${number}d${number}h`;

/** Whole ms. Throws TrubaError BADVALUE, citing `name`, if invalid, negative or over 2^53 - 1. */
export function durationMs(duration: Duration, name: string): number {
  let ms: number | undefined;
  if (typeof duration === "string") ms = readDuration(duration);
  else if (typeof duration === "number") ms = Math.round(duration);
  if (ms !== undefined && Number.isSafeInteger(ms) && ms >= 0) return ms;
  const meant = typeof duration === "string" ? durationSuggestion(duration) : "";
  throw new TrubaError(
    "BADVALUE",
    `${name} is ${shown(duration)}; it must be a number of milliseconds, or text with units such as ${durationExamples}${meant}`,
  );
}

/** Like {@link durationMs}, for a duration that may not be given. */
export function optionalMs(
  duration: Duration | undefined | null,
  name: string,
): number | undefined {
  return duration === undefined || duration === null ? undefined : durationMs(duration, name);
}

/** Like {@link durationMs}, but a negative delay, as from `moment - Date.now()`, becomes 0. */
export function delayMsOf(delay: Duration, name: string): number {
  return typeof delay === "number" && delay < 0 ? 0 : durationMs(delay, name);
}

/** Like {@link delayMsOf}, for a duration that may not be given. */
export function optionalDelayMs(
  delay: Duration | undefined | null,
  name: string,
): number | undefined {
  return delay === undefined || delay === null ? undefined : delayMsOf(delay, name);
}

/** Converts a time to milliseconds since 1970. Throws TrubaError BADVALUE. */
export function momentMs(moment: Date | string | number, name: string): number {
  return timeMsOf(String(isDate(moment) ? moment.getTime() : moment), name);
}
