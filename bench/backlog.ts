/**
 * A backlog of 20 GB in tasks of 4 KB, on one node with `--max-memory 512MiB`. See README.md for
 * the method.
 *
 *     node --import tsx bench/backlog.ts [--gigabytes 20] [--quick] [--dir DIR]
 *
 * Fails if a task is wrong, missing or out of order, or if memory exceeds the limit.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { closeSync, openSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { must } from "../src/base/assert.ts";
import { systemErrorCode } from "../src/base/errors.ts";
import { residentBytes, writtenBytes } from "../test/support/processes/process-usage.ts";
import { connectBuilt } from "./harness/engines/libraries.ts";
import { numberedValues, times } from "./harness/large-values.ts";
import { describeMachine, directoryBytes } from "./harness/measure.ts";
import { RespClient } from "./harness/resp-client.ts";
import { Arena, type RunningServer } from "./harness/servers.ts";
import { grouped, machineReport, mebibytes, ranged, spreadText } from "./harness/table.ts";

const limitBytes = 512 * 2 ** 20;
const segmentBytes = 64 * 2 ** 20;
const taskBytes = 4_096;
const restartsCount = 5;
/** The drain alternates between cold and cached stretches of this many tasks. */
const stretchCount = 50_000;

const { values: flags } = parseArgs({
  options: {
    gigabytes: { type: "string", default: "20" },
    quick: { type: "boolean", default: false },
    dir: { type: "string" },
  },
});
const gigabytes = flags.quick ? 1 : Number(flags.gigabytes);
if (!(gigabytes >= 1)) throw new Error(`--gigabytes is ${flags.gigabytes}; it must be 1 or more`);
const count = 2 * stretchCount * Math.ceil((gigabytes * 1e9) / taskBytes / (2 * stretchCount));
const valueOf = numberedValues(taskBytes);
const arena = new Arena(flags.dir);

function start(data?: string): Promise<RunningServer> {
  return arena.start("truba", data, ["--max-memory", `${limitBytes}`]);
}

function peakOf({ pid }: RunningServer): string {
  const { peak } = residentBytes(pid);
  if (peak > limitBytes) process.exitCode = 1;
  return `peak RSS ${mebibytes(peak)}`;
}

/** Returns the data directory of a node that was killed after its last push. */
async function fill(tasksCount: number): Promise<string> {
  const server = await start();
  const db = await connectBuilt(`127.0.0.1:${server.port}`);
  const queue = db.queue("backlog");
  await queue.create();
  const startMs = performance.now();
  await times(tasksCount, (index) => queue.push(valueOf(index)));
  const rate = grouped((1_000 * tasksCount) / (performance.now() - startMs));
  const written = (writtenBytes(server.pid) / tasksCount / taskBytes).toFixed(3);
  if (tasksCount > 0)
    console.log(
      `fill: ${grouped(count)} tasks, ${rate}/s, written ${written} ×, ${peakOf(server)}`,
    );
  await db.close();
  await arena.kill(server);
  return server.data;
}

/** The seconds from the start of a process until it has counted the tasks. */
async function restart(data: string, tasksCount: number): Promise<number> {
  const startMs = performance.now();
  const server = await start(data);
  const client = await RespClient.connect(server.port);
  const counts = await client.ask("QUEUE.COUNT", "backlog");
  const seconds = (performance.now() - startMs) / 1_000;
  assert.deepEqual(Array.isArray(counts) && counts.slice(0, 2), ["waiting", tasksCount]);
  client.close();
  await arena.kill(server);
  return seconds;
}

async function restarts(data: string): Promise<void> {
  const emptyData = await fill(0);
  const full: number[] = [];
  const empty: number[] = [];
  for (let round = 0; round < restartsCount; round++) {
    full.push(await restart(data, count));
    empty.push(await restart(emptyData, 0));
  }
  const added = full.map((seconds, round) => seconds - must(empty[round]));
  console.log(
    `restart: ${spreadText(full, 2)} s; empty ${spreadText(empty, 2)} s; added ${spreadText(added, 2)} s`,
  );
}

/** Reads the files of the next stretch into the page cache, or evicts them from it. */
function prepareCache(data: string, state: "cached" | "cold"): void {
  const names = readdirSync(join(data, "wal")).filter((name) => /\.(val|wal|pack)$/.test(name));
  // The oldest files may be drained already.
  const filesCount = Math.ceil((stretchCount * taskBytes) / segmentBytes) + 3;
  const words = state === "cold" ? ["iflag=nocache", "count=0"] : ["bs=1M"];
  for (const name of names.sort().slice(0, filesCount)) {
    try {
      const file = openSync(join(data, "wal", name), "r");
      execFileSync("dd", words, { stdio: [file, "ignore", "pipe"] });
      closeSync(file);
    } catch (error) {
      if (systemErrorCode(error) !== "ENOENT") throw error;
    }
  }
}

async function drain(data: string): Promise<void> {
  const server = await start(data);
  const db = await connectBuilt(`127.0.0.1:${server.port}`);
  const queue = db.queue("backlog");
  const tasks = queue.consume({ prefetch: 256, lease: "1h" })[Symbol.asyncIterator]();
  const rates = { cold: [] as number[], cached: [] as number[] };
  for (let index = 0; index < count;)
    for (const state of ["cold", "cached"] as const) {
      prepareCache(data, state);
      const startMs = performance.now();
      let acknowledged: Promise<void> | undefined;
      for (const end = index + stretchCount; index < end; index++) {
        const next = await tasks.next();
        if (next.done === true || !valueOf(index).equals(next.value.value))
          assert.fail(`task ${index} is wrong`);
        acknowledged = next.value.ack();
      }
      await acknowledged;
      rates[state].push((1_000 * stretchCount) / (performance.now() - startMs));
    }
  assert.deepEqual(await queue.count(), { waiting: 0, delayed: 0, leased: 0, dead: 0 });
  await db.close();
  // The first pair warms up.
  const ratios = rates.cold.map((rate, round) => rate / must(rates.cached[round])).slice(1);
  console.log(
    `drain: every task is right; cold ${ranged(rates.cold.slice(1), grouped)}/s, ${spreadText(ratios, 2)} × cached, ${peakOf(server)}`,
  );
  await sleep(5_000);
  console.log(`directory 5 s later: ${mebibytes(directoryBytes(data))}`);
}

try {
  console.log(`${machineReport(describeMachine(arena.directory))}\n`);
  const data = await fill(count);
  console.log(`directory: ${mebibytes(directoryBytes(data))}`);
  await restarts(data);
  await drain(data);
} finally {
  await arena.close();
}
