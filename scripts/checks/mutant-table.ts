/** The table of docs/inside/simulator.md that records what has caught each mutant. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Mutant } from "../../simulator/mutation.ts";

export interface Catch {
  /** Absent if a test caught the mutant. */
  readonly seed: number | undefined;
  /** The violation, or the title of the failed test. The table keeps its beginning. */
  readonly cause: string;
}

const page = join(import.meta.dirname, "..", "..", "docs", "inside", "simulator.md");
const tableStart = "<!-- mutants -->";
const tableEnd = "<!-- /mutants -->";
const head = ["| Mutant | Planted bug | Seed | Caught by |", "| --- | --- | ---: | --- |"];

export function recordedCatch(name: string): Catch | undefined {
  const row = readPage().rows.get(name);
  if (row === undefined) return undefined;
  const [, , seed = "", cause = ""] = row.slice(2, -2).split(" | ");
  return {
    seed: /^\d+$/.test(seed) ? Number(seed) : undefined,
    cause: cause.replaceAll("\\|", "|"),
  };
}

/** Replaces the mutant's row, and drops the rows of mutants that are not among `names`. */
export function recordCatch(mutant: Mutant, caught: Catch, names: readonly string[]): void {
  const { before, rows, after } = readPage();
  const cause = caught.cause.slice(0, 160).replaceAll("|", "\\|");
  const seed = caught.seed ?? "test";
  rows.set(mutant.name, `| ${mutant.name} | ${mutant.title} | ${seed} | ${cause} |`);
  const lines = [...head, ...names.toSorted().flatMap((name) => rows.get(name) ?? [])];
  writeFileSync(page, `${before}\n\n${lines.join("\n")}\n\n${after}`);
}

function readPage(): { before: string; rows: Map<string, string>; after: string } {
  const text = readFileSync(page, "utf8");
  const [start, end] = [text.indexOf(tableStart) + tableStart.length, text.indexOf(tableEnd)];
  const lines = text.slice(start, end).split("\n");
  const rows = new Map(lines.map((line) => [line.split(" ")[1] ?? "", line]));
  return { before: text.slice(0, start), rows, after: text.slice(end) };
}
