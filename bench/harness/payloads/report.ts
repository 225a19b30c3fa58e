/** The table of the payload benchmark, with a verdict for each target. */
import { must } from "../../../src/base/assert.ts";
import { type Spread, spread } from "../measure.ts";
import type { ServerName } from "../servers.ts";
import { grouped, markdownTable } from "../table.ts";
import type { PartResult, Row } from "./part.ts";

export function payloadsReport(results: readonly PartResult[]): string {
  const hasEarlier = results.some(({ turns }) => turns.earlier !== undefined);
  const titles = ["Work", "Truba", "Peer", "Ratio", "Target", ...(hasEarlier ? ["Earlier"] : [])];
  const lines = results.flatMap((result) =>
    result.part.rows.map((row) => {
      const { peer } = result.part;
      const ratio = ratioOf(result, row, "truba");
      const cells = [
        row.name,
        medianText(figuresOf(result, row, "truba"), row),
        `${medianText(figuresOf(result, row, peer), row)}, ${peer}`,
        spreadText(ratio),
        verdictOf(row, ratio),
      ];
      return hasEarlier ? [...cells, spreadText(ratioOf(result, row, "earlier"))] : cells;
    }),
  );
  return markdownTable([titles, ...lines]);
}

function figuresOf({ turns }: PartResult, row: Row, side: ServerName): number[] {
  return (turns[side] ?? []).map(({ figures }) => must(figures[row.figure]));
}

/** Ratios are taken within each round, so that a slow period of the machine affects both sides. */
function ratioOf(result: PartResult, row: Row, side: ServerName): Spread | undefined {
  const peer = figuresOf(result, row, result.part.peer);
  const ratios = figuresOf(result, row, side).flatMap((figure, round) => {
    const divisor = row.isRatio === true ? 1 : peer[round];
    return divisor === undefined ? [] : [figure / divisor];
  });
  return ratios.length === 0 ? undefined : spread(ratios);
}

function verdictOf({ target }: Row, ratio: Spread | undefined): string {
  if (target === undefined) return "";
  const bound = "atLeast" in target ? `≥ ${target.atLeast}` : `≤ ${target.atMost}`;
  if (ratio === undefined) return `${bound}: not measured`;
  const { median } = ratio;
  const isMet = "atLeast" in target ? median >= target.atLeast : median <= target.atMost;
  return `${bound}: ${isMet ? "met" : "missed"}`;
}

function medianText(figures: readonly number[], { unit }: Row): string {
  if (figures.length === 0) return "-";
  const { median } = spread(figures);
  return (median >= 100 ? grouped(median) : median.toPrecision(3)) + unit;
}

function spreadText(ratio: Spread | undefined): string {
  if (ratio === undefined) return "-";
  return `${ratio.median.toFixed(2)} [${ratio.min.toFixed(2)}-${ratio.max.toFixed(2)}]`;
}
