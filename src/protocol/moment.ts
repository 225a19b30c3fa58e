/**
 * Parses timestamps for all API surfaces. The accepted formats are:
 *
 *     2026-01-31T12:00:00.5+01:00   RFC 3339; a space may replace the T, or a `+` lost in a URL
 *     2026-01-31                    the beginning of that day, UTC
 *     1769857200000                 milliseconds since 1970, at least 12 digits (March 1973)
 *
 * In a document's history a shorter number is a position: `17` means after 17 transactions.
 */
import { TrubaError } from "../base/errors.ts";

/** After `position` transactions, or after all transactions stamped at or before `timeMs`. */
export type HistoryPoint = { readonly position: number } | { readonly timeMs: number };

/** No document can have this many transactions, so any number from this one up is a time. */
const minTimeMs = 100_000_000_000;

/** The end of the year 9999, the latest time that RFC 3339 can express. */
const maxTimeMs = 253_402_300_799_999;

const wholeNumber = /^\d{1,15}$/;

const rfc3339 =
  /^(\d{4}-\d\d-\d\d)(?:[Tt ](\d\d:\d\d(?::\d\d(?:\.\d{1,9})?)?)(?:[Zz]|([+ -](?:[01]\d|2[0-3]):[0-5]\d)))?$/;

const acceptedFormats =
  "a time such as 2026-01-31T12:00:00Z, or milliseconds since 1970 (at least 12 digits, up to the year 9999)";

/**
 * Parses a time to ms since 1970. Throws TrubaError BADVALUE, whose message names `field` and any
 * other accepted formats (`or`).
 */
export function timeMsOf(text: string, field: string, or = ""): number {
  const timeMs = wholeNumber.test(text) ? numberMs(text) : rfc3339Ms(text);
  if (timeMs !== undefined) return timeMs;
  throw new TrubaError(
    "BADVALUE",
    `${field} is ${JSON.stringify(text.slice(0, 100))}; it must be ${or}${acceptedFormats}`,
  );
}

/** Parses a point in a document's history. Throws TrubaError BADVALUE, which names `field`. */
export function momentOf(text: string, field = "at"): HistoryPoint {
  if (wholeNumber.test(text) && Number(text) < minTimeMs) return { position: Number(text) };
  return { timeMs: timeMsOf(text, field, "a number of transactions, ") };
}

/** The closest time that a request can express. */
export function nearestTimeMs(timeMs: number): number {
  return Math.min(Math.max(timeMs, minTimeMs), maxTimeMs);
}

function numberMs(text: string): number | undefined {
  const timeMs = Number(text);
  return timeMs >= minTimeMs && timeMs <= maxTimeMs ? timeMs : undefined;
}

/** Parses RFC 3339. Returns `undefined` for another format or an invalid day, time or offset. */
function rfc3339Ms(text: string): number | undefined {
  const [, day = "", within = "00:00", offset = "Z"] = rfc3339.exec(text) ?? [];
  // `Date.parse` would accept February 30 as March 2, so check that the date round-trips.
  const dayMs = Date.parse(`${day}T00:00Z`);
  if (Number.isNaN(dayMs) || !new Date(dayMs).toISOString().startsWith(day)) return undefined;
  const timeMs = Date.parse(`${day}T${within}${offset.replace(" ", "+")}`);
  return Number.isNaN(timeMs) ? undefined : timeMs;
}
