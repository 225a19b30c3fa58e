/**
 * A worker without options on a backlog in a shared directory. See README.md for the method.
 *
 *     node --import tsx bench/prefetch.ts [--against CHECKOUT] [--rounds 7] [--quick] [--dir DIR]
 *
 * Fails if a round needs more than 50 slow syncs, or more than a second to give its tasks back.
 */
import assert from "node:assert/strict";
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { must } from "../src/base/assert.ts";
import type { Queue } from "../src/index.ts";
import { loadLibrary, main } from "../test/support/build.ts";
import { describeMachine } from "./harness/measure.ts";
import { Arena, earlierBuild } from "./harness/servers.ts";
import { grouped, machineReport, ranged, spreadText } from "./harness/table.ts";

type Jobs = Queue<string, Uint8Array>;

const slowSyncMs = 5;
const batchCount = 1_000;

const { values: flags } = parseArgs({
  options: {
    against: { type: "string" },
    rounds: { type: "string", default: "7" },
    quick: { type: "boolean", default: false },
    dir: { type: "string" },
  },
});
const rounds = flags.quick ? 1 : Number(flags.rounds);
if (!(rounds >= 1)) throw new Error(`--rounds is ${flags.rounds}; it must be 1 or more`);
const backlogCount = flags.quick ? 2_000 : 30_000;
const builds = [{ name: "this build", program: main }];
if (flags.against !== undefined)
  builds.push({ name: "the other build", program: earlierBuild(flags.against) });
const arena = new Arena(flags.dir);
let syncsCount = 0;

/** From now on a sync only takes its time, so that the real disk plays no part. */
function slowDownSyncs(): void {
  const cell = new Int32Array(new SharedArrayBuffer(4));
  Object.assign(fs, {
    fdatasyncSync(): void {
      syncsCount++;
      Atomics.wait(cell, 0, 0, slowSyncMs);
    },
    fdatasync(_file: number, done: (error: null) => void): void {
      syncsCount++;
      setTimeout(done, slowSyncMs, null);
    },
  });
  syncBuiltinESMExports();
}

async function withBacklog(
  program: string,
  count: number,
  measure: (jobs: Jobs) => Promise<number>,
): Promise<number> {
  const { open } = await loadLibrary(program);
  const data = join(arena.directory, "data");
  const db = await open(data, { shared: true });
  try {
    const jobs = db.queue("default");
    const batch = Array.from({ length: batchCount }, () => "x".repeat(100));
    for (let pushed = 0; pushed < count; pushed += batchCount) await jobs.pushMany(batch);
    return await measure(jobs);
  } finally {
    await db.close();
    fs.rmSync(data, { recursive: true });
  }
}

/** Resolves when every task is acknowledged on disk. */
async function drain(jobs: Jobs, count: number): Promise<void> {
  const stop = new AbortController();
  await jobs.work({ signal: stop.signal }, () => --count === 0 && stop.abort()).finished();
  const { waiting, leased } = await jobs.count();
  assert.equal(waiting + leased, 0);
}

async function drainRate(jobs: Jobs): Promise<number> {
  const startMs = performance.now();
  await drain(jobs, backlogCount);
  return (1_000 * backlogCount) / (performance.now() - startMs);
}

async function drainSyncs(jobs: Jobs): Promise<number> {
  const before = syncsCount;
  await drain(jobs, batchCount);
  assert.ok(syncsCount > before, "the syncs were not counted");
  return syncsCount - before;
}

/** From the start of the first slow handler until its task is the only leased one. */
async function returnMs(jobs: Jobs): Promise<number> {
  let started = 0;
  const startMs = await new Promise<number>((resolve) => {
    jobs.work(async (_, { signal }) => {
      if (++started < batchCount / 2) return;
      resolve(performance.now());
      await sleep(60_000, undefined, { signal });
    });
  });
  while ((await jobs.count()).leased > 1) await sleep(2);
  return performance.now() - startMs;
}

/** Returns each build's figures. Round 0 warms up. */
async function compare(
  title: string,
  count: number,
  measure: (jobs: Jobs) => Promise<number>,
  among = builds,
): Promise<number[][]> {
  const cells = among.map((build) => ({ ...build, figures: [] as number[] }));
  for (let round = 0; round <= rounds; round++)
    for (const { program, figures } of round % 2 === 0 ? cells : cells.toReversed()) {
      const figure = await withBacklog(program, count, measure);
      if (round > 0) figures.push(figure);
    }
  for (const { name, figures } of cells)
    console.log(`${title}, ${name}: ${ranged(figures, grouped)}`);
  return cells.map(({ figures }) => figures);
}

try {
  console.log(`${machineReport(describeMachine(arena.directory))}\n`);
  const [own = [], other] = await compare("tasks per second", backlogCount, drainRate);
  const ratios = other?.map((rate, round) => must(own[round]) / rate);
  if (ratios !== undefined) console.log(`ratio: ${spreadText(ratios, 2)}`);
  slowDownSyncs();
  const [syncs = []] = await compare("slow syncs for 1,000 tasks", batchCount, drainSyncs);
  const [times = []] = await compare(
    "ms until the rest is back",
    batchCount,
    returnMs,
    builds.slice(0, 1),
  );
  if (Math.max(...syncs) > 50 || Math.max(...times) > 1_000) process.exitCode = 1;
} finally {
  await arena.close();
}
