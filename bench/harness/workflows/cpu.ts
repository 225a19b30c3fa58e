/** CPU time: of a large map beside a small one, and of runs of three steps beside another build. */
import { fork } from "node:child_process";
import { once } from "node:events";
import { must } from "../../../src/base/assert.ts";
import { processorSeconds, spread } from "../measure.ts";
import { Arena, earlierBuild } from "../servers.ts";
import { grouped, markdownTable, ranged } from "../table.ts";
import type { Job, Role } from "./cpu-process.ts";

interface Setup {
  readonly folder: string;
  readonly against: string | undefined;
  readonly rounds: number;
  readonly items: number;
}

type Program = Awaited<ReturnType<typeof startProgram>>;

/** For ten times the items. */
const ratioMax = 12;
const stepRunsCount = 5_000;

export async function maps(setup: Setup): Promise<void> {
  await using program = await startProgram({});
  await compareMaps(setup, "in memory", program, []);
}

export async function serverMaps(setup: Setup): Promise<void> {
  const arena = new Arena(setup.folder);
  try {
    const { port, pid } = await arena.start("truba");
    const address = `127.0.0.1:${port}`;
    await using program = await startProgram({ address });
    await using helper = await startProgram({ address, isHelper: true });
    await compareMaps(setup, "on a server with two workers", program, [pid, helper.pid]);
  } finally {
    await arena.close();
  }
}

export async function steps({ against, rounds }: Setup): Promise<void> {
  if (against === undefined)
    return console.log("\nThe CPU of three steps is left out: see --against");
  await using other = await startProgram({ program: earlierBuild(against) });
  await using own = await startProgram({});
  await Promise.all([microsecondsOfRun(other), microsecondsOfRun(own)]);
  const columns = await inTurns(
    rounds,
    () => microsecondsOfRun(other),
    () => microsecondsOfRun(own),
  );
  const head = ["Three steps in memory", "the other build", "this build", "ratio"];
  console.log(`\n${markdownTable([head, ["µs of CPU for a run", ...cellsOf(columns)]])}`);
}

async function microsecondsOfRun(program: Program): Promise<number> {
  return (
    (1e6 * (await program.cpuSeconds({ load: "steps", count: stepRunsCount }))) / stepRunsCount
  );
}

async function compareMaps(
  { rounds, items }: Setup,
  where: string,
  program: Program,
  others: readonly number[],
): Promise<void> {
  const few = Math.ceil(items / 10);
  const rows = [
    [
      `A map ${where}, ms of CPU`,
      `${grouped(few)} tasks`,
      `${grouped(items)} tasks`,
      "ratio",
      "target",
    ],
  ];
  for (const load of ["plain", "rated"] as const) {
    const side = (count: number) => async () =>
      1_000 * (await program.cpuSeconds({ load, count }, others));
    // Compiling would otherwise count for the small map, and flatter the ratio.
    await side(3 * few)();
    const columns = await inTurns(rounds, side(few), side(items));
    const verdict = spread(columns.ratios).median <= ratioMax ? "met" : "missed";
    rows.push([`a ${load} queue`, ...cellsOf(columns), `${ratioMax}: ${verdict}`]);
  }
  console.log(`\n${markdownTable(rows)}`);
}

async function inTurns(
  rounds: number,
  base: () => Promise<number>,
  compared: () => Promise<number>,
) {
  const [bases, figures]: [number[], number[]] = [[], []];
  for (let round = 0; round < rounds; round++) {
    if (round % 2 === 0) bases.push(await base());
    figures.push(await compared());
    if (round % 2 === 1) bases.push(await base());
  }
  return { bases, figures, ratios: figures.map((each, round) => each / must(bases[round])) };
}

function cellsOf({ bases, figures, ratios }: Awaited<ReturnType<typeof inTurns>>): string[] {
  return [
    ranged(bases, grouped),
    ranged(figures, grouped),
    ranged(ratios, (each) => each.toFixed(2)),
  ];
}

async function startProgram(role: Role) {
  const child = fork(new URL("cpu-process.ts", import.meta.url), [JSON.stringify(role)]);
  const pid = must(child.pid);
  const ended = once(child, "exit");
  const answer = () => {
    const failed = ended.then(() => Promise.reject(new Error("a measured process has ended")));
    return Promise.race([once(child, "message"), failed]);
  };
  await answer();
  return {
    pid,
    /** Includes the time that the `others` use meanwhile. */
    async cpuSeconds(job: Job, others: readonly number[] = []): Promise<number> {
      const used = () => [pid, ...others].reduce((sum, each) => sum + processorSeconds(each), 0);
      const before = used();
      child.send(job);
      await answer();
      return used() - before;
    },
    async [Symbol.asyncDispose]() {
      if (child.connected) child.disconnect();
      await ended;
    },
  };
}
