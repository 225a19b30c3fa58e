/**
 * Reads Temporal's durations and times. They are recognized by their tags, and described by their
 * shapes. So a polyfill's objects work too, and neither the runtime nor the `lib` setting of an
 * application's TypeScript needs to have Temporal.
 */
import { TrubaError } from "../errors.ts";
import { isDate, temporalTypeOf } from "../realm.ts";
import { shown } from "../shown-value.ts";
import { unitsMs } from "./duration.ts";

/** A `Temporal.Duration`. */
export interface TemporalDuration {
  readonly [Symbol.toStringTag]: "Temporal.Duration";
}

/** A `Temporal.Instant` or a `Temporal.ZonedDateTime`. */
export interface TemporalTime {
  readonly [Symbol.toStringTag]: "Temporal.Instant" | "Temporal.ZonedDateTime";
  readonly epochMilliseconds: number;
}

type Unit = "year" | "month" | "week" | "day" | "hour" | "minute" | "second";
type DurationFields = Readonly<Record<`${Unit | `${"milli" | "micro" | "nano"}second`}s`, number>>;

/**
 * The length of a `Temporal.Duration` in whole milliseconds, with its sign, or `undefined` for any
 * other value. A day has 24 hours. Fractions round away from zero, so nothing is due early. Throws
 * TrubaError BADVALUE, citing `name`, if it has years or months.
 */
export function temporalDurationMs(value: unknown, name: string): number | undefined {
  if (temporalTypeOf(value) !== "Duration") return undefined;
  const given = value as DurationFields;
  if (given.years !== 0 || given.months !== 0)
    throw new TrubaError(
      "BADVALUE",
      `${name} is ${shown(value)}, but years and months have no fixed length; use days, or convert it with round({ largestUnit: "days", relativeTo })`,
    );
  const fractionMs = (given.microseconds * 1_000 + given.nanoseconds) / 1_000_000;
  return (
    (given.weeks * 7 + given.days) * unitsMs.d +
    given.hours * unitsMs.h +
    given.minutes * unitsMs.m +
    given.seconds * unitsMs.s +
    given.milliseconds +
    (fractionMs < 0 ? Math.floor(fractionMs) : Math.ceil(fractionMs))
  );
}

/**
 * A Date, `Temporal.Instant` or `Temporal.ZonedDateTime` in milliseconds since 1970; NaN for an
 * invalid Date, and `undefined` for any other value. Throws TrubaError BADVALUE, citing `name`, for
 * Temporal's plain types, whose meaning would depend on the time zone of the process.
 */
export function epochMsOf(value: unknown, name: string): number | undefined {
  if (isDate(value)) return value.getTime();
  const type = temporalTypeOf(value);
  if (type === "Instant" || type === "ZonedDateTime")
    return (value as TemporalTime).epochMilliseconds;
  if (type === undefined || type === "Duration") return undefined;
  const hasDate = type === "PlainDate" || type === "PlainDateTime";
  const remedy = hasDate
    ? "convert it with toZonedDateTime(timeZone)"
    : "use a Temporal.ZonedDateTime or a Temporal.Instant";
  throw new TrubaError("BADVALUE", `${name} is ${shown(value)}, which has no time zone; ${remedy}`);
}
