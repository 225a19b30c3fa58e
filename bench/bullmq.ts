/**
 * One BullMQ program on a Truba server and on a durable Redis. See README.md for the method.
 *
 *     node --import tsx bench/bullmq.ts [--rounds 5] [--jobs 20000] [--only REGEX] [--quick]
 *       [--servers truba,bullmq] [--dir DIR]
 *
 * Fails if Truba does less than twice the jobs of BullMQ in an undisturbed cell.
 */
import { fork } from "node:child_process";
import { once } from "node:events";
import { parseArgs } from "node:util";
import type { Workload } from "./harness/bullmq-program.ts";
import { describeMachine } from "./harness/measure.ts";
import { Arena, chooseServers } from "./harness/servers.ts";
import {
  type Cell,
  grouped,
  machineReport,
  markdownTable,
  ranged,
  ratioOf,
  ratioText,
  type Run,
  throughputReport,
} from "./harness/table.ts";

const { values: flags } = parseArgs({
  options: {
    rounds: { type: "string", default: "5" },
    jobs: { type: "string", default: "20000" },
    only: { type: "string", default: "" },
    quick: { type: "boolean", default: false },
    servers: { type: "string" },
    dir: { type: "string" },
  },
});
const rounds = flags.quick ? 1 : Number(flags.rounds);
if (!(rounds >= 1)) throw new Error(`--rounds is ${flags.rounds}; it must be 1 or more`);
const count = flags.quick ? 2_000 : Math.floor(Number(flags.jobs));
if (!(count >= 1_000)) throw new Error(`--jobs is ${flags.jobs}; it must be 1000 or more`);
const workloads = Object.entries<Workload>({
  "add and process, default options": { count, isBacklog: false, isTypical: false },
  "add and process, typical options": { count, isBacklog: false, isTypical: true },
  "drain a backlog, default options": { count, isBacklog: true, isTypical: false },
  "drain a backlog, typical options": { count, isBacklog: true, isTypical: true },
}).filter(([name]) => new RegExp(flags.only).test(name));
const servers = chooseServers(flags.servers, ["truba", "bullmq"], console.log);
const arena = new Arena(flags.dir);

/** Starts a server, and the program that uses it. */
async function startSide(name: "truba" | "bullmq") {
  const server = await arena.start(name);
  const program = new URL("harness/bullmq-program.ts", import.meta.url);
  const child = fork(program, [JSON.stringify(server)]);
  // The program has printed its error, and the arena stops the servers at the exit.
  child.on("exit", (code) => code === 0 || process.exit(1));
  await once(child, "message");
  return { server, child, runs: [] as Run[] };
}

/** The rounds up to 0 warm up. The rate of a new Truba server rises for three of them. */
async function compare(name: string, workload: Workload): Promise<Cell> {
  const sides = await Promise.all(servers.map(startSide));
  for (let round = flags.quick ? 0 : -2; round <= rounds; round++)
    for (const { child, runs } of round % 2 === 0 ? sides : sides.toReversed()) {
      child.send(workload);
      const [run] = await once(child, "message");
      if (round > 0) runs.push(run);
    }
  for (const { child, server } of sides) {
    child.disconnect();
    await once(child, "exit");
    await arena.remove(server);
  }
  return {
    name,
    samples: Object.fromEntries(sides.map(({ server, runs }) => [server.name, runs])),
  };
}

function cpuReport(cells: readonly Cell[]): string {
  const columns = servers.flatMap(
    (name) =>
      [
        [name, "client"],
        [name, "server"],
      ] as const,
  );
  return markdownTable([
    ["µs of CPU per job", ...columns.map((column) => column.join(" "))],
    ...cells.map(({ name, samples }) => [
      name,
      ...columns.map(([server, part]) =>
        ranged(
          samples[server]?.map((run) => (10_000 * run.cpu[part]) / run.perSecond) ?? [],
          grouped,
        ),
      ),
    ]),
  ]);
}

try {
  console.log(`${machineReport(describeMachine(arena.directory))}\n`);
  const cells: Cell[] = [];
  for (const [name, workload] of workloads) cells.push(await compare(name, workload));
  console.log(`${throughputReport(cells, servers, [])}\n\n${cpuReport(cells)}\n`);
  for (const cell of cells) {
    const ratio = ratioOf(cell, "truba", "bullmq");
    if (ratio === undefined) continue;
    const { value, min, max, noisy } = ratio;
    console.log(`${cell.name}: ${ratioText(ratio)} × BullMQ [${min.toFixed(2)}-${max.toFixed(2)}]`);
    if (value < 2 && !noisy && !flags.quick) process.exitCode = 1;
  }
} finally {
  await arena.close();
}
