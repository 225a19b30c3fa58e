/**
 * Compares this build with another checkout's on records, tasks and sessions. The builds alternate,
 * each with its own client. Exits with code 1 if a median ratio is below 0.95.
 *
 *     node --import tsx bench/against.ts --against CHECKOUT [--cells PATTERN] [--quick] [--rounds N]
 *       [--dir DIR]
 */

import { parseArgs } from "node:util";
import { againstReport, judgeAgainst } from "./harness/against-report.ts";

import { describeMachine } from "./harness/measure.ts";
import { type QueueCell, queueCells } from "./harness/queues/queue-cells.ts";
import { FULL, QUICK, runCells } from "./queues.ts";
import { allCells, CELL_SECONDS, QUICK_CELL_SECONDS, runRound } from "./records.ts";
import { Arena, earlierBuild } from "./harness/servers.ts";
import { machineReport } from "./harness/table.ts";

const ROUNDS = 10;
const BUILDS = ["earlier", "truba"] as const;

async function main(): Promise<void> {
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

await main();
