/**
 * The parser of moments for all surfaces.
 *
 *     2026-01-31T12:00:00.5+01:00   RFC 3339; a blank may replace the T, or a `+` lost in a URL
 *     2026-01-31                    the beginning of that day, UTC
 *     1769857200000                 milliseconds since 1970, from 12 digits on (March 1973)
 *
 * In a document's history a shorter number is a position: `17` means after 17 transactions.
 */
import { TrubaError } from "../base/errors.ts";

/** After `position` transactions, or after all transactions stamped at or before `timeMs`. */
export type HistoryPoint = { readonly position: number } | { readonly timeMs: number };

/** No document can have this many transactions, so a number from here on is a time. */
const leastTimeMs = 100_000_000_000;

/** The end of the year 9999, the last that RFC 3339 can say. */
const lastTimeMs = 253_402_300_799_999;

const wholeNumber = /^\d{1,15}$/;

const written =
  /^(\d{4}-\d\d-\d\d)(?:[Tt ](\d\d:\d\d(?::\d\d(?:\.\d{1,9})?)?)(?:[Zz]|([+ -](?:[01]\d|2[0-3]):[0-5]\d)))?$/;

const understood =
  "a time as 2026-01-31T12:00:00Z, or milliseconds since 1970 (12 digits or more, to the year 9999)";

/**
 * A time in ms since 1970. Throws TrubaError BADVALUE, whose text names `field` and the other
 * accepted forms (`or`).
 */
export function timeMsOf(text: string, field: string, or = ""): number {
  const timeMs = wholeNumber.test(text) ? numberMs(text) : writtenMs(text);
  if (timeMs !== undefined) return timeMs;
  throw new TrubaError(
    "BADVALUE",
    `${field} is ${JSON.stringify(text.slice(0, 100))}; it must be ${or}${understood}`,
  );
}

/** A moment in the life of a document. `field` names it in errors. Throws TrubaError BADVALUE. */
export function momentOf(text: string, field = "at"): HistoryPoint {
  if (wholeNumber.test(text) && Number(text) < leastTimeMs) return { position: Number(text) };
  return { timeMs: timeMsOf(text, field, "a number of transactions, ") };
}

function numberMs(text: string): number | undefined {
  const timeMs = Number(text);
  return timeMs >= leastTimeMs && timeMs <= lastTimeMs ? timeMs : undefined;
}

/** `undefined`: not written so, or there is no such day, time or offset. */
function writtenMs(text: string): number | undefined {
  const [, day = "", within = "00:00", offset = "Z"] = written.exec(text) ?? [];
  // To `Date.parse` the 30th of February is the 2nd of March.
  const dayMs = Date.parse(`${day}T00:00Z`);
  if (Number.isNaN(dayMs) || !new Date(dayMs).toISOString().startsWith(day)) return undefined;
  const timeMs = Date.parse(`${day}T${within}${offset.replace(" ", "+")}`);
  return Number.isNaN(timeMs) ? undefined : timeMs;
}
