/** Formats runs as Markdown tables and verdicts. */
import { spread } from "../measure.ts";
import { QUIET_PERCENT, grouped, markdownTable } from "../table.ts";
import { patienceMs } from "./cells.ts";
import type { Cell, CellName, Measurement } from "./cells.ts";
import type { LibraryName } from "./library.ts";

export interface Run extends Measurement {
  /** Other programs' processor use, in percent of one core. */
  readonly otherPercent: number;
  /** Preparation and checks included. */
  readonly wholeMs: number;
}

/** The runs of each cell and library, in round order. */
export type Runs = ReadonlyMap<CellName, Map<LibraryName, Run[]>>;

type Metric = Exclude<keyof Run, "otherPercent" | "wholeMs">;

interface Figure {
  readonly median: number;
  readonly min: number;
  readonly max: number;
  readonly noisy: boolean;
}

/** Summarizes the quiet runs. If none was quiet, uses all runs and marks the figure as noisy. */
function figureOf(runs: readonly Run[] | undefined, metric: Metric): Figure | undefined {
  const measured = (runs ?? []).filter((run) => run[metric] !== undefined);
  if (measured.length === 0) return undefined;
  const quiet = measured.filter(({ otherPercent }) => otherPercent <= QUIET_PERCENT);
  const used = quiet.length > 0 ? quiet : measured;
  const { median, min, max } = spread(used.map((run) => run[metric] ?? 0));
  return { median, min, max, noisy: quiet.length === 0 };
}

/** The ratio of the other library's median to Truba's. */
function ratioOf(runs: ReadonlyMap<LibraryName, Run[]>, other: LibraryName, metric: Metric) {
  const own = figureOf(runs.get("truba"), metric);
  const beside = figureOf(runs.get(other), metric);
  if (own === undefined || beside === undefined) return undefined;
  return beside.median / own.median;
}

const times: readonly (readonly [Metric, string])[] = [
  ["timeMs", ""],
  ["editMs", "of it edits"],
  ["singleMs", "one by one"],
  ["reverseMs", "one by one, last first"],
  ["encodeMs", "encode"],
  ["parseMs", "load"],
];

const bytes: readonly (readonly [Metric, string])[] = [
  ["updateBytes", "update"],
  ["documentBytes", "document"],
  ["deflatedBytes", "document, deflated"],
  ["memoryBytes", "memory"],
];

export function timesReport(
  cells: readonly Cell[],
  names: readonly LibraryName[],
  runs: Runs,
): string {
  return report("ms, median [min-max]", cells, names, runs, times, millisecondsText);
}

export function bytesReport(
  cells: readonly Cell[],
  names: readonly LibraryName[],
  runs: Runs,
): string {
  return report("bytes, median", cells, names, runs, bytes, ({ median }) => grouped(median));
}

function report(
  heading: string,
  cells: readonly Cell[],
  names: readonly LibraryName[],
  runs: Runs,
  metrics: readonly (readonly [Metric, string])[],
  text: (figure: Figure) => string,
): string {
  const others = names.includes("truba") ? names.filter((name) => name !== "truba") : [];
  const rows = [[heading, ...names, ...others.map((other) => `${other}/truba`)]];
  for (const { name, title } of cells) {
    const found = runs.get(name) ?? new Map<LibraryName, Run[]>();
    for (const [metric, label] of metrics) {
      const figures = names.map((library) => figureOf(found.get(library), metric));
      if (figures.every((figure) => figure === undefined)) continue;
      const ratios = others.map((other) => ratioOf(found, other, metric));
      rows.push([
        label === "" ? `${name} ${title}` : `${name} ${label}`,
        ...figures.map((figure) => (figure === undefined ? "-" : text(figure))),
        ...ratios.map((ratio) => (ratio === undefined ? "-" : ratioText(ratio))),
      ]);
    }
  }
  return markdownTable(rows);
}

function millisecondsText({ median, min, max, noisy }: Figure): string {
  if (median === Infinity) return `> ${grouped(patienceMs)}`;
  return `${noisy ? "~" : ""}${shown(median)} [${shown(min)}-${shown(max)}]`;
}

function shown(ms: number): string {
  return ms === Infinity ? "-" : ms.toFixed(ms < 100 ? 1 : 0);
}

function ratioText(ratio: number): string {
  if (!Number.isFinite(ratio)) return "-";
  return ratio.toFixed(ratio < 10 ? 2 : 0);
}

/** One line per target. `~` marks a verdict based only on noisy runs. */
export function verdictsReport(runs: Runs): string {
  const rows = [["cell", "target", "measured", "verdict"]];
  for (const [cell, found] of runs) {
    const own = figureOf(found.get("truba"), "timeMs");
    if (own === undefined) continue;
    const noisy = (other: LibraryName): boolean =>
      figureOf(found.get(other), "timeMs")?.noisy === true;
    for (const other of ["yjs", "automerge"] as const) {
      const ratio = ratioOf(found, other, "timeMs");
      if (ratio === undefined) continue;
      const verdict = (own.noisy || noisy(other) ? "~" : "") + (ratio > 1 ? "met" : "missed");
      rows.push([cell, `faster than ${other}`, `${ratioText(ratio)} times`, verdict]);
    }
  }
  return rows.length > 1 ? markdownTable(rows) : "";
}
