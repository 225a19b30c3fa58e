/** Durations of the library: text as `base/duration.ts` reads it, or a number of milliseconds. */
import { durationExamples, meantDuration, readDuration } from "../base/duration.ts";
import { TrubaError } from "../base/errors.ts";
import { shown } from "../base/shown-value.ts";
import { timeMsOf } from "../protocol/moment.ts";

/** Milliseconds, or numbers with their units, the larger ones first: `"250ms"`, `"30s"`, `"1.5m"`, `"1m30s"`, `"12h"`, `"7d"`. */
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

/**
 * A duration in whole milliseconds. Throws TrubaError BADVALUE, in whose text `name` stands, if it is none, negative or beyond 2^53 - 1.
 */
export function durationMs(duration: Duration, name: string): number {
  const ms = typeof duration === "string" ? readDuration(duration) : Math.round(duration);
  if (ms !== undefined && Number.isSafeInteger(ms) && ms >= 0) return ms;
  const meant = typeof duration === "string" ? meantDuration(duration) : "";
  throw new TrubaError(
    "BADVALUE",
    `${name} is ${shown(duration)}; it must be a number of milliseconds, or text with units such as ${durationExamples}${meant}`,
  );
}

/** The same, but what is not named stays so. */
export function optionalMs(duration: Duration | undefined, name: string): number | undefined {
  return duration === undefined ? undefined : durationMs(duration, name);
}

/** As {@link optionalMs}, for what is to happen after so long. A moment that has just gone by, as in `moment - Date.now()`, is now. */
export function optionalDelayMs(delay: Duration | undefined, name: string): number | undefined {
  return typeof delay === "number" && delay < 0 ? 0 : optionalMs(delay, name);
}

/** A moment in milliseconds since 1970. Throws TrubaError BADVALUE. */
export function momentMs(moment: Date | string | number, name: string): number {
  return timeMsOf(String(moment instanceof Date ? moment.getTime() : moment), name);
}
