/**
 * `npm run bench -- --against CHECKOUT` compares this build with another checkout's on records,
 * tasks and sessions. The builds alternate, each with its own client. Exits with code 1 if a median
 * ratio is below {@link LEAST}. `--cells PATTERN` runs only the cells whose names match.
 */

import { parseArgs } from "node:util";

import { describeMachine, spread } from "./harness/measure.ts";
import { type QueueCell, queueCells } from "./harness/queues/queue-cells.ts";
import { FULL, QUICK, runCells } from "./queues.ts";
import { allCells, CELL_SECONDS, QUICK_CELL_SECONDS, runRound } from "./records.ts";
import { Arena, earlierBuild } from "./harness/servers.ts";
import {
  type Cell,
  figureOf,
  grouped,
  judge,
  machineReport,
  markdownTable,
  type Run,
  type Verdict,
} from "./harness/table.ts";

const LEAST = 0.95;
const ROUNDS = 10;
const BUILDS = ["earlier", "truba"] as const;

/** Compares this build with the earlier one in every cell. */
export function judgeAgainst(cells: readonly Cell[]): Verdict[] {
  return judge(
    cells,
    cells.map(({ name }) => ({ cell: name, of: "truba", to: "earlier", atLeast: LEAST })),
  );
}

function rate({ samples }: Cell, build: (typeof BUILDS)[number]): string {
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

export async function main(): Promise<void> {
  const { values } = parseArgs({
    options: {
      against: { type: "string" },
      cells: { type: "string", default: "" },
      rounds: { type: "string", default: String(ROUNDS) },
      quick: { type: "boolean", default: false },
      dir: { type: "string" },
    },
  });
  const rounds = values.quick ? 1 : Number(values.rounds);
  if (!Number.isInteger(rounds) || rounds < 1)
    throw new Error(`--rounds must be 1 or more, not "${values.rounds}"`);
  const earlier = earlierBuild(values.against);
  const pattern = new RegExp(values.cells);
  const records = allCells(pattern);
  const tasks: QueueCell[] = queueCells()
    .filter(({ name }) => pattern.test(name))
    .map((cell) => ({ ...cell, brokers: BUILDS }));
  const cells = [...records.flat(), ...tasks];
  if (cells.length === 0) throw new Error(`--cells "${values.cells}" matches no cell`);
  const arena = new Arena(values.dir, { earlier });
  try {
    process.stdout.write(`${machineReport(describeMachine(arena.directory))}\n\n`);
    const cellSeconds = values.quick ? QUICK_CELL_SECONDS : CELL_SECONDS;
    const repeats = values.quick ? 0 : 1;
    for (let round = 0; round < rounds; round++) {
      process.stderr.write(`round ${round + 1} of ${rounds}\n`);
      if (records.length > 0)
        await runRound(round, { servers: BUILDS, cellSeconds, repeats }, records, arena);
      // One round at a time, so that a change in the machine's load affects all cells.
      await runCells(
        arena,
        { ...(values.quick ? QUICK : FULL), repeats, rounds: tasks.length > 0 ? 1 : 0 },
        BUILDS,
        tasks,
      );
    }
    const verdicts = judgeAgainst(cells);
    process.stdout.write(`${againstReport(cells, verdicts)}\n`);
    if (verdicts.some(({ verdict }) => verdict === "missed")) process.exitCode = 1;
  } finally {
    await arena.close();
  }
}
