/** Durations and times in the library. Text has the format of `base/time/duration.ts`. */
import { temporalTypeOf } from "../base/realm.ts";
import { durationExamples, durationSuggestion, readDuration } from "../base/time/duration.ts";
import {
  epochMsOf,
  type TemporalDuration,
  temporalDurationMs,
  type TemporalTime,
} from "../base/time/temporal.ts";
import { TrubaError } from "../base/errors.ts";
import { shown } from "../base/shown-value.ts";
import { timeMsOf } from "../protocol/moment.ts";

/**
 * Milliseconds, or text with units, larger units first: `"250ms"`, `"30s"`, `"1.5m"`, `"1m30s"`,
 * `"12h"`, `"7d"`. Or a `Temporal.Duration` without years and months, whose days have 24 hours.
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
  | `${number}d${number}h`
  | TemporalDuration;

/** A point in time: a Date, a `Temporal.Instant` or a `Temporal.ZonedDateTime`. */
export type Time = Date | TemporalTime;

/** Whole ms. Throws TrubaError BADVALUE, citing `name`, if invalid, negative or over 2^53 - 1. */
export function durationMs(duration: Duration, name: string): number {
  let ms: number | undefined;
  if (typeof duration === "string") ms = readDuration(duration);
  else if (typeof duration === "number") ms = Math.round(duration);
  else ms = temporalDurationMs(duration, name);
  if (ms !== undefined && Number.isSafeInteger(ms) && ms >= 0) return ms;
  throw new TrubaError("BADVALUE", `${name} is ${shown(duration)}; ${remedyFor(duration, ms)}`);
}

function remedyFor(given: unknown, ms: number | undefined): string {
  if (typeof given === "object" && ms !== undefined)
    return ms < 0 ? "it must not be negative" : "the limit is 2^53 - 1 milliseconds";
  if (temporalTypeOf(given) !== undefined)
    return "it must be a length of time, such as a Temporal.Duration";
  const meant = typeof given === "string" ? durationSuggestion(given) : "";
  return `it must be a number of milliseconds, or text with units such as ${durationExamples}${meant}`;
}

/** Like {@link durationMs}, for a duration that may not be given. */
export function optionalMs(
  duration: Duration | undefined | null,
  name: string,
): number | undefined {
  return duration === undefined || duration === null ? undefined : durationMs(duration, name);
}

/**
 * Like {@link durationMs}, but a negative delay becomes 0. `moment - Date.now()` and
 * `now.until(moment)` turn negative as time passes, also between a run and its replay.
 */
export function delayMsOf(delay: Duration, name: string): number {
  const ms = typeof delay === "number" ? delay : temporalDurationMs(delay, name);
  return ms !== undefined && ms < 0 ? 0 : durationMs(delay, name);
}

/** Like {@link delayMsOf}, for a duration that may not be given. */
export function optionalDelayMs(
  delay: Duration | undefined | null,
  name: string,
): number | undefined {
  return delay === undefined || delay === null ? undefined : delayMsOf(delay, name);
}

/** Converts a time to milliseconds since 1970. Throws TrubaError BADVALUE. */
export function momentMs(moment: Time | string | number, name: string): number {
  if (temporalTypeOf(moment) === "Duration")
    throw new TrubaError(
      "BADVALUE",
      `${name} is ${shown(moment)}; it must be a point in time, such as Temporal.Now.zonedDateTimeISO().add(duration)`,
    );
  return timeMsOf(String(epochMsOf(moment, name) ?? (moment as string | number)), name);
}
