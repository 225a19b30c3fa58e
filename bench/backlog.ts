/**
 * A backlog of 20 GB in tasks of 4 KB, on one node with `--max-memory 512MiB`. See README.md for
 * the method.
 *
 *     node bench/backlog.ts [--gigabytes 20] [--quick]
 *
 * Fails if a task is wrong, missing or out of order, or if memory exceeds the limit.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { closeSync, openSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { must } from "../src/base/assert.ts";
import { systemErrorCode } from "../src/base/errors.ts";
import { loadLibrary } from "../test/support/build.ts";
import { residentBytes, writtenBytes } from "../test/support/processes/process-usage.ts";
import { positive } from "./harness/flags.ts";
import { numberedValues, times } from "./harness/large-values.ts";
import { progress, report } from "./harness/report.ts";
import { RespClient } from "./harness/resp-client.ts";
import { Arena, type RunningServer } from "./harness/servers.ts";
import { type Figures, figureRows } from "./harness/table.ts";

const limitBytes = 512 * 2 ** 20;
const segmentBytes = 64 * 2 ** 20;
const taskBytes = 4_096;

const { values: flags } = parseArgs({
  options: {
    gigabytes: { type: "string", default: "20" },
    quick: { type: "boolean", default: false },
  },
});
const rounds = flags.quick ? 1 : 5;
/** The drain alternates between cold and cached stretches of this many tasks. */
const stretchCount = flags.quick ? 10_000 : 50_000;
const wantedCount = flags.quick ? 0 : (positive("gigabytes", flags.gigabytes) * 1e9) / taskBytes;
/** The first pair of stretches warms up. */
const pairsCount = Math.max(2, Math.ceil(wantedCount / (2 * stretchCount)));
const count = 2 * stretchCount * pairsCount;
const valueOf = numberedValues(taskBytes);
const arena = new Arena();
const { connect } = await loadLibrary();

function start(data?: string): Promise<RunningServer> {
  return arena.start("truba", data, ["--max-memory", `${limitBytes}`]);
}

function peakMiB({ pid }: RunningServer): number {
  const { peak } = residentBytes(pid);
  assert.ok(peak <= limitBytes, `the node used ${peak} bytes; its limit is ${limitBytes}`);
  return peak / 2 ** 20;
}

/** `data` is the directory of a node that was killed after its last push. */
async function fill(tasksCount: number): Promise<{ data: string; figures: Figures }> {
  const server = await start();
  const db = await connect(`127.0.0.1:${server.port}`);
  const queue = db.queue("backlog");
  await queue.create();
  const startMs = performance.now();
  await times(tasksCount, (index) => queue.push(valueOf(index)));
  const figures = {
    "rate [/s]": (1_000 * tasksCount) / (performance.now() - startMs),
    "bytes written ÷ the payload": writtenBytes(server.pid) / tasksCount / taskBytes,
    "peak RSS [MiB]": peakMiB(server),
  };
  await db.close();
  await arena.kill(server);
  return { data: server.data, figures };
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

async function restarts(data: string): Promise<Figures[]> {
  const empty = await fill(0);
  const figures: Figures[] = [];
  while (figures.length < rounds) {
    const seconds = await restart(data, count);
    const added = seconds - (await restart(empty.data, 0));
    figures.push({ "time [s]": seconds, "the part beyond an empty node's [s]": added });
  }
  return figures;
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

async function drain(data: string): Promise<Figures[]> {
  const server = await start(data);
  const db = await connect(`127.0.0.1:${server.port}`);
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
        if (next.done === true || !valueOf(index).equals(next.value.bytes()))
          assert.fail(`task ${index} is wrong`);
        acknowledged = next.value.ack();
      }
      await acknowledged;
      rates[state].push((1_000 * stretchCount) / (performance.now() - startMs));
    }
  assert.deepEqual(await queue.count(), { waiting: 0, delayed: 0, leased: 0, dead: 0 });
  await db.close();
  const peak = peakMiB(server);
  const pairs = rates.cold.map((rate, pair) => ({
    "rate with a cold page cache [/s]": rate,
    "that rate ÷ the rate with a warm one": rate / must(rates.cached[pair]),
    "peak RSS [MiB]": peak,
  }));
  return pairs.slice(1);
}

try {
  progress("filling");
  const { data, figures } = await fill(count);
  const table = [["Figure", "Truba"], ...figureRows("fill", [[figures]])];
  progress("restarting");
  table.push(...figureRows("restart after kill -9", [await restarts(data)]));
  progress("draining");
  table.push(...figureRows("drain", [await drain(data)]));
  report({ rounds, tables: [table] });
} finally {
  await arena.close();
}
