/** The verdicts and the table of against.ts. */
import { spread } from "./measure.ts";
import {
  type Cell,
  figureOf,
  grouped,
  judge,
  markdownTable,
  type Run,
  type Verdict,
} from "./table.ts";

const LEAST = 0.95;

/** Compares this build with the earlier one in every cell. */
export function judgeAgainst(cells: readonly Cell[]): Verdict[] {
  return judge(
    cells,
    cells.map(({ name }) => ({ cell: name, of: "truba", to: "earlier", atLeast: LEAST })),
  );
}

function rate({ samples }: Cell, build: "earlier" | "truba"): string {
  return grouped(figureOf(samples[build])?.perSecond.median ?? 0);
}

function perSecondOfCpu({ perSecond, cpu }: Run): number {
  return perSecond / Math.max(1, cpu.server);
}

/**
 * The median ratio of this build's operations per server CPU second to the earlier build's. Other
 * load on the machine affects it less than wall time.
 */
function effort({ samples }: Cell): string {
  const ratios = (samples.truba ?? []).flatMap((run, round) => {
    const other = samples.earlier?.[round];
    return other === undefined ? [] : [perSecondOfCpu(run) / perSecondOfCpu(other)];
  });
  return ratios.length === 0 ? "-" : spread(ratios).median.toFixed(2);
}

/** A line for each cell, with the spread of its rounds. */
export function againstReport(cells: readonly Cell[], verdicts: readonly Verdict[]): string {
  return markdownTable([
    [
      "ops/s, median",
      "earlier",
      "this",
      "this/earlier [min-max]",
      `>= ${LEAST}`,
      "by processor time",
    ],
    ...cells.map((cell, index) => {
      const { ratio, verdict } = verdicts[index] ?? { ratio: undefined, verdict: "not measured" };
      const text =
        ratio === undefined
          ? "-"
          : `${ratio.value.toFixed(2)} [${ratio.min.toFixed(2)}-${ratio.max.toFixed(2)}]`;
      return [cell.name, rate(cell, "earlier"), rate(cell, "truba"), text, verdict, effort(cell)];
    }),
  ]);
}
