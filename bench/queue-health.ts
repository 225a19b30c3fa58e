/**
 * What the health of queues costs: a scrape with many queues, and the CPU of a job. README.md has
 * the method.
 *
 *     node bench/queue-health.ts [--against CHECKOUT] [--rounds 41] [--quick]
 */
import assert from "node:assert/strict";
import { parseArgs } from "node:util";
import type * as Truba from "../src/index.ts";
import { builtLibrary, libraryBeside } from "../test/support/build.ts";
import { TemporaryDirectory } from "../test/support/resources.ts";
import { inFlight } from "./harness/callers.ts";
import { positive } from "./harness/flags.ts";
import { report } from "./harness/report.ts";
import { inTurns, inWarmTurns } from "./harness/rounds.ts";
import { otherBuild } from "./harness/servers.ts";
import { type Figures, figureRows, grouped } from "./harness/table.ts";

type Library = typeof Truba;

const { values: flags } = parseArgs({
  options: {
    against: { type: "string" },
    rounds: { type: "string" },
    quick: { type: "boolean", default: false },
  },
});
const rounds = positive("rounds", flags.rounds ?? (flags.quick ? "1" : "41"));
const [queuesCount, jobsCount] = flags.quick ? [500, 2_000] : [10_000, 40_000];
const concurrency = 64;
const payload = Buffer.alloc(100, 0x61);
const paths = [builtLibrary];
if (flags.against !== undefined) paths.push(libraryBeside(otherBuild(flags.against)));
const libraries = await Promise.all(paths.map((path) => import(path) as Promise<Library>));

/** The push, delivery and acknowledgement of one task. */
async function job({ open }: Library): Promise<Figures> {
  using folder = new TemporaryDirectory();
  await using db = await open(folder.path);
  const jobs = db.queue("bench");
  await jobs.create();
  const start = process.cpuUsage();
  await inFlight(jobsCount, concurrency, () => jobs.push(payload));
  const stop = new AbortController();
  let doneCount = 0;
  const worker = jobs.work({ concurrency, signal: stop.signal }, () => {
    if (++doneCount === jobsCount) stop.abort();
  });
  await worker.finished();
  const { user, system } = process.cpuUsage(start);
  assert.equal((await jobs.count()).waiting, 0, "tasks are left");
  return { "CPU [µs]": (user + system) / jobsCount };
}

/** The worst case: every queue has done work, holds a lease, and has fallen behind for minutes. */
async function openLateQueues({ open, VirtualClock }: Library): Promise<Truba.EmbeddedTruba> {
  const clock = new VirtualClock(Date.now());
  const db = await open({ memory: true, clock });
  const queues = Array.from({ length: queuesCount }, (_, at) => db.queue(`tenant-${at}`));
  await Promise.all(queues.map((queue) => queue.create()));
  for (let step = 0; step < 30; step++) {
    const work = queues.map(async (queue) => {
      await queue.pushMany([payload, payload, payload]);
      await (await queue.pop())?.ack();
    });
    await Promise.all(work);
    await clock.advance("10s");
  }
  await Promise.all(queues.map((queue) => queue.pop()));
  return db;
}

/** A scrape never yields to the event loop, so its time is the time for which it blocks. */
async function scrape(db: Truba.EmbeddedTruba): Promise<Figures> {
  const startMs = performance.now();
  const text = await db.metrics();
  return { "block [ms]": performance.now() - startMs, lines: text.split("\n").length };
}

const rows = figureRows("a job", await inWarmTurns(libraries, rounds, job));
const databases = (await inTurns(libraries, 1, openLateQueues)).flat();
const title = `a scrape of ${grouped(queuesCount)} late queues`;
rows.push(...figureRows(title, await inWarmTurns(databases, rounds, scrape)));
await Promise.all(databases.map((db) => db.close()));
const others = flags.against === undefined ? [] : ["Other build", "Ratio"];
report({ rounds, tables: [[["Figure", "Truba", ...others], ...rows]] });
