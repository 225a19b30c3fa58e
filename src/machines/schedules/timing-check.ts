/**
 * Validates a request's cron pattern and time zone before it is logged. Croner and Intl accept
 * syntax from other schedulers but interpret it differently, so such input is rejected here. Stored
 * schedules are not validated again, and keep firing as before.
 */
import { TrubaError } from "../../base/errors.ts";
import { shown } from "../../base/shown-value.ts";
import { hasDueTimes } from "./due-times.ts";

/** Abbreviations that are IANA names or unambiguous. Intl would read BST, for one, as Dhaka. */
const unambiguousZones = /^(UTC|UCT|GMT|[CEMW]ET|[EHM]ST|JST|[CE]AT|PRC|RO[CK])$/i;

const fieldsText = '[second] minute hour day month weekday, such as "30 3 * * MON-FRI"';

/** The maximum value of each of the six cron fields. */
const maxValues = [59, 59, 23, 31, 12, 6];

/** Throws TrubaError BADVALUE. */
export function checkTimeZone(timeZone: string): void {
  const isAbbreviation =
    /^([a-z]{3}$|SystemV\/)/i.test(timeZone) && !unambiguousZones.test(timeZone);
  if (!isAbbreviation && isKnownZone(timeZone)) return;
  const wanted = `an IANA time zone, such as Europe/Berlin${isAbbreviation ? ", not an abbreviation" : ""}`;
  throw new TrubaError("BADVALUE", `timeZone is ${shown(timeZone)}; it must be ${wanted}`);
}

/**
 * Returns the pattern to store. `5/15` becomes `5-59/15`, which every version can read. Throws
 * TrubaError BADVALUE.
 */
export function checkedPattern(cron: string): string {
  const fields = cron.trim().split(/\s+/);
  let index = maxValues.length - fields.length;
  const pattern = cron.replaceAll(/\S+/g, (field) => withRanges(field, maxValues[index++]));
  const problem = formatProblem(fields) ?? weekdayProblem(fields, pattern) ?? valueProblem(pattern);
  if (problem === undefined) return pattern;
  throw new TrubaError("BADVALUE", `cron is ${shown(cron)}; ${problem}`);
}

function isKnownZone(timeZone: string): boolean {
  try {
    if (timeZone !== "UTC") Intl.DateTimeFormat("en", { timeZone });
    return true;
  } catch {
    return false;
  }
}

function withRanges(field: string, last: number | undefined): string {
  return field.replaceAll(/(?<=^|,)(\w*)\//g, (_, first: string) =>
    first === "" ? "*/" : `${first}-${last}/`,
  );
}

function formatProblem(fields: readonly string[]): string | undefined {
  const text = fields.join(" ");
  if (/^@\w+$/.test(text)) return undefined;
  if (/^(CRON_)?TZ=/.test(text)) return "specify the time zone in timeZone, not in the pattern";
  // Croner would read text with a colon as a date.
  if (/[:(]/.test(text) || fields.length < 5 || fields.length > 7)
    return `it must be ${fieldsText}`;
  // EventBridge patterns end with a year and omit seconds, so their "?" lands in our hour or month
  // field.
  const isShifted = fields.some((field, i) => field.includes("?") && !isDayField(fields, i));
  if (fields.length === 7 || isShifted || /\d{4}/.test(fields.at(-1) ?? ""))
    return `it must be ${fieldsText}, without a year, and with "?" only as the day or weekday`;
  return undefined;
}

function isDayField({ length }: readonly string[], index: number): boolean {
  return index === length - 1 || index === length - 3;
}

function weekdayProblem(fields: readonly string[], pattern: string): string | undefined {
  const weekday = fields.at(-1) ?? "";
  const numbers = weekday.match(/(?<![#/\d])\d+/g)?.map(Number) ?? [];
  // Quartz and EventBridge require the "?", and have no weekday 0.
  if (fields.at(-3) === "?" && numbers.length > 0 && !numbers.includes(0))
    return 'with "?" the weekday must be a name, such as MON: 1 is Monday in cron, but Sunday in Quartz and EventBridge';
  // Schedulers disagree on whether a weekday step without an end includes Sunday.
  if (/(^|,)\w+\//.test(weekday))
    return `a weekday step needs an explicit range, as in ${shown(pattern)}`;
  return undefined;
}

function valueProblem(pattern: string): string | undefined {
  try {
    return hasDueTimes(pattern) ? undefined : "no date matches it";
  } catch (error) {
    return (error as Error).message.replace("CronPattern: ", "");
  }
}
