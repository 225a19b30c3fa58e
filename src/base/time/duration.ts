/**
 * The duration parser of all surfaces: `500ms`, `30s`, `1m30s`, `2h`, `7d`. Each unit appears at
 * most once, larger units first. A caller may also allow plain numbers in a default unit.
 */

/** Larger ones first. `ms` stands behind `s` and `m`, which its letters are. */
export const unitsMs = { d: 86_400_000, h: 3_600_000, m: 60_000, s: 1_000, ms: 1 } as const;

export type DurationUnit = keyof typeof unitsMs;

const units = Object.keys(unitsMs) as readonly DurationUnit[];

const number = String.raw`(\d+(?:\.\d+)?)`;
const plainNumber = new RegExp(`^${number}$`);

/** Matches text with units. Every match is a valid duration, up to 2^53 - 1 ms. */
export const durationPattern = `^(?=\\d)${units.map((unit) => `(?:${number}${unit})?`).join("")}$`;

const withUnits = new RegExp(durationPattern);

/** For texts that say how a duration is written. */
export const durationExamples = "500ms, 30s, 1m30s, 2h or 7d";

/** Longest text that is looked at. */
const textMaxLength = 64;

/**
 * Whole milliseconds, or `undefined` for invalid text. Fractions round up, so nothing is due early.
 * A number without a unit counts in `plain`, and is refused if `plain` is absent.
 */
export function readDuration(text: string, plain?: DurationUnit): number | undefined {
  if (text.length > textMaxLength) return undefined;
  const isPlain = plain !== undefined && plainNumber.test(text);
  const parts = withUnits.exec(isPlain ? `${text}${plain}` : text);
  if (parts === null) return undefined;
  const ms = units.reduce((sum, unit, at) => sum + partMs(parts[at + 1], unit), 0);
  return Number.isSafeInteger(ms) ? ms : undefined;
}

/** 4.35 s are 4,350 ms, though the product of the two numbers is a little less. */
function partMs(digits: string | undefined, unit: DurationUnit): number {
  const ms = Number(digits ?? 0) * unitsMs[unit];
  return Number.isInteger(ms) ? ms : Math.ceil(Number(ms.toPrecision(15)));
}

/** Whole milliseconds as {@link readDuration} reads them: `1m30s`. */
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
 * `; did you mean 30s?` for spellings such as `30 sec`, `1,5h` or `PT30S`; else empty. `plain` is
 * as in {@link readDuration}.
 */
export function meantDuration(given: string, plain?: DurationUnit): string {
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
  // Unchanged text needs no hint: it was refused for its size.
  return text === given || readDuration(text, plain) === undefined ? "" : `; did you mean ${text}?`;
}
