/** Turns the figures of rounds into the cells and rows of Markdown tables. */
import { must } from "../../src/base/assert.ts";
import { spread } from "./measure.ts";
import { ratiosByRound } from "./rounds.ts";

/** Rows of cells, of which the first is the heading. A short row ends with empty cells. */
export type Table = readonly (readonly string[])[];

/** What one round measured, by the title of its row. A title may end with a unit: `time [ms]`. */
export type Figures = Readonly<Record<string, number>>;

/**
 * A row for each figure of the first side. Every further side adds two cells: its own figure, and
 * the first side's divided by it. Each side is a list of rounds.
 */
export function figureRows(load: string, sides: readonly (readonly Figures[])[]): string[][] {
  return Object.keys(must(sides[0]?.[0])).map((title) => {
    const [, name = title, unit] = /^(.*) \[(.*)\]$/.exec(title) ?? [];
    const [own = [], ...others] = sides.map((rounds) => rounds.map((each) => must(each[title])));
    const compared = others.flatMap((other) => [
      ranged(other, unit),
      other.includes(0) ? "" : ranged(ratiosByRound(own, other)),
    ]);
    return [`${load}: ${name}`, ranged(own, unit), ...compared];
  });
}

/** The median with its unit, and the range if the values differ: `13 ms [11-18]`. */
export function ranged(values: readonly number[], unit = ""): string {
  const { median, min, max } = spread(values);
  const text = /^(\/|$)/.test(unit) ? rounded(median) + unit : `${rounded(median)} ${unit}`;
  return rounded(min) === rounded(max) ? text : `${text} [${rounded(min)}-${rounded(max)}]`;
}

/** All columns but the first are aligned right. */
export function markdownTable([heading = [], ...rows]: Table): string {
  const line = (row: readonly string[]): string =>
    `|${heading.map((_, column) => (row[column] ? ` ${row[column]} |` : " |")).join("")}`;
  const rule = heading.map((_, column) => (column === 0 ? "---" : "---:"));
  return [heading, rule, ...rows].map(line).join("\n");
}

/** 73037.4 as `73,037`. */
export function grouped(value: number): string {
  return Math.round(value).toLocaleString("en-US");
}

/** Three significant digits, or all digits of a larger whole part: `0.0312`, `73,037`. */
export function rounded(value: number): string {
  if (!Number.isFinite(value)) throw new RangeError(`a figure is ${value}`);
  return value >= 100 ? grouped(value) : String(Number(value.toPrecision(3)));
}
