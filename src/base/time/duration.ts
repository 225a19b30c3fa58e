/**
 * Parses durations for every interface: `500ms`, `30s`, `1m30s`, `2h`, `7d`. Each unit appears at
 * most once, larger units first. A caller may also allow plain numbers in a default unit.
 */

/** Milliseconds per unit, from largest to smallest. Parsing and formatting rely on this order. */
export const unitsMs = { d: 86_400_000, h: 3_600_000, m: 60_000, s: 1_000, ms: 1 } as const;

export type DurationUnit = keyof typeof unitsMs;

const units = Object.keys(unitsMs) as readonly DurationUnit[];

const number = String.raw`(\d+(?:\.\d+)?)`;
const plainNumber = new RegExp(`^${number}$`);

/** Matches text with units. Every match is a valid duration, up to 2^53 - 1 ms. */
export const durationPattern = `^(?=\\d)${units.map((unit) => `(?:${number}${unit})?`).join("")}$`;

const withUnits = new RegExp(durationPattern);

/** Examples of valid durations, for help and error messages. */
export const durationExamples = "500ms, 30s, 1m30s, 2h or 7d";

/** Longer input is rejected without parsing. */
const textMaxLength = 64;

/**
 * Returns whole milliseconds, or `undefined` for invalid text. Fractions round up, so nothing is
 * due early. A number without a unit is read in the unit `plain`, or rejected if that is absent.
 */
export function readDuration(text: string, plain?: DurationUnit): number | undefined {
  if (text.length > textMaxLength) return undefined;
  const isPlain = plain !== undefined && plainNumber.test(text);
  const parts = withUnits.exec(isPlain ? `${text}${plain}` : text);
  if (parts === null) return undefined;
  const ms = units.reduce((sum, unit, at) => sum + partMs(parts[at + 1], unit), 0);
  return Number.isSafeInteger(ms) ? ms : undefined;
}

/** Discards floating-point error before rounding up, so that 4.35 s is exactly 4,350 ms. */
function partMs(digits: string | undefined, unit: DurationUnit): number {
  const ms = Number(digits ?? 0) * unitsMs[unit];
  return Number.isInteger(ms) ? ms : Math.ceil(Number(ms.toPrecision(15)));
}

/** Formats whole milliseconds in the syntax of {@link readDuration}, such as `1m30s`. */
export function durationText(ms: number): string {
  let rest = ms;
  const parts = units.map((unit) => {
    const count = Math.floor(rest / unitsMs[unit]);
    rest -= count * unitsMs[unit];
    return count === 0 ? "" : `${count}${unit}`;
  });
  return parts.join("") || "0s";
}

const spelledUnits: readonly (readonly [RegExp, string])[] = [
  [/milli(?:second)?s?|msecs?/g, "ms"],
  [/sec(?:ond)?s?/g, "s"],
  [/min(?:ute)?s?/g, "m"],
  [/h(?:ou)?rs?/g, "h"],
  [/days?/g, "d"],
];

/**
 * Returns a hint, `; did you mean 30s?`, for spellings such as `30 sec`, `1,5h` or `PT30S`, or else
 * "". `plain` has the same meaning as in {@link readDuration}.
 */
export function durationSuggestion(given: string, plain?: DurationUnit): string {
  if (given.length > textMaxLength) return "";
  let text = given
    .normalize("NFKC")
    .toLowerCase()
    .replace(/[\s\p{C}"'`_+]/gu, "")
    .replace(/^p(?=[\dt])/, "")
    .replace(/t(?=\d)/, "")
    .replace(/,(?=\d{3}(?!\d))/g, "")
    .replace(/,(?=\d)/g, ".")
    .replace(/^(\d+)w(?:eeks?)?$/, (_, weeks: string) => `${Number(weeks) * 7}d`);
  for (const [spelled, unit] of spelledUnits) text = text.replace(spelled, unit);
  if (plain === undefined && plainNumber.test(text)) return `; did you mean ${text}s or ${text}ms?`;
  // If normalizing changed nothing, the syntax was valid and the value was out of range.
  return text === given || readDuration(text, plain) === undefined ? "" : `; did you mean ${text}?`;
}
