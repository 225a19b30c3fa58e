/**
 * Checks the pattern and time zone of a request, before the log. Croner and Intl accept input from
 * other schedulers and give it another meaning, so that input is refused here. Stored schedules are
 * not checked again: they keep firing as they did.
 */
import { TrubaError } from "../../base/errors.ts";
import { shown } from "../../base/shown-value.ts";
import { hasDueTimes } from "./due-times.ts";

/** The short names that IANA has, or that have one meaning. Intl reads BST as Dhaka. */
const clearZones = /^(UTC|UCT|GMT|[CEMW]ET|[EHM]ST|JST|[CE]AT|PRC|RO[CK])$/i;

const fieldsText = '[second] minute hour day month weekday, such as "30 3 * * MON-FRI"';

/** The last value of each of the six fields. */
const lastValues = [59, 59, 23, 31, 12, 6];

/** Throws TrubaError BADVALUE. */
export function checkTimeZone(timeZone: string): void {
  const isAbbreviation = /^([a-z]{3}$|SystemV\/)/i.test(timeZone) && !clearZones.test(timeZone);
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
  let index = lastValues.length - fields.length;
  const pattern = cron.replaceAll(/\S+/g, (field) => withRanges(field, lastValues[index++]));
  const problem = formProblem(fields) ?? weekdayProblem(fields, pattern) ?? valueProblem(pattern);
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

function formProblem(fields: readonly string[]): string | undefined {
  const text = fields.join(" ");
  if (/^@\w+$/.test(text)) return undefined;
  if (/^(CRON_)?TZ=/.test(text)) return "give the time zone as timeZone";
  // Croner would read text with a colon as a date.
  if (/[:(]/.test(text) || fields.length < 5 || fields.length > 7)
    return `it must be ${fieldsText}`;
  // EventBridge has the year last and no seconds. That puts its "?" in our hour or month.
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
  // Schedulers disagree on whether such a step goes on to Sunday.
  if (/(^|,)\w+\//.test(weekday))
    return `a step of weekdays needs its last day, as in ${shown(pattern)}`;
  return undefined;
}

function valueProblem(pattern: string): string | undefined {
  try {
    return hasDueTimes(pattern) ? undefined : "no date matches it";
  } catch (error) {
    return (error as Error).message.replace("CronPattern: ", "");
  }
}
