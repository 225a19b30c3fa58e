/** An application that embeds Truba, and measures what that costs it. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { monitorEventLoopDelay } from "node:perf_hooks";
import { setTimeout as sleep } from "node:timers/promises";
import { silentLogger } from "../../../src/base/logger.ts";
import type * as truba from "../../../src/index.ts";
import { inFlight } from "../callers.ts";
import { type Job, JobLedger } from "../job-ledger.ts";
import { percentile, spread } from "../measure.ts";
import { fail, serveCalls } from "../serve-calls.ts";
import { Syncs } from "../sync-shim.ts";
import type { Figures } from "../table.ts";

export interface HostSetup {
  /** The URL of a built library. */
  readonly library: string;
  readonly data: string;
}

export type HostCalls = typeof calls;

const jobsPerSecond = 500;

const { library, data } = JSON.parse(process.argv[2] ?? "") as HostSetup;
const { json, open, queue } = (await import(library)) as typeof truba;
const syncs = new Syncs();
const ledger = new JobLedger(1_000);
/** Until `work` is called, jobs bypass Truba. That measures the load generator alone. */
let push = async (job: Job): Promise<unknown> => ledger.handle(job);
let onHandled = (): void => {};

async function openJobs() {
  const db = await open(data, { shared: true, logger: silentLogger });
  return { db, jobs: db.queue(queue("jobs", { schema: json<Job>() })) };
}

async function work(syncMs: number): Promise<void> {
  const { jobs } = await openJobs();
  await jobs.create();
  jobs.work({ concurrency: 32, onError: fail }, ({ value }) => {
    ledger.handle(value);
    onHandled();
  });
  push = (job) => jobs.push(job);
  syncs.slowTo(syncMs);
}

async function steady(seconds: number): Promise<Figures> {
  const before = usage();
  const pushesMs = await pushAtPace(seconds);
  const after = usage();
  const used = (name: keyof typeof after): number => after[name] - before[name];
  return {
    "CPU of the main thread [%]": (100 * used("mainMs")) / used("elapsedMs"),
    "event loop busy or blocked [%]": (100 * used("activeMs")) / used("elapsedMs"),
    "CPU of all threads [%]": (100 * used("cpuMs")) / used("elapsedMs"),
    "syncs per job": used("syncsCount") / pushesMs.length,
    "median of a push [ms]": percentile(pushesMs, 0.5),
    "p99 of a push [ms]": percentile(pushesMs, 0.99),
    "RSS [MiB]": process.memoryUsage.rss() / 2 ** 20,
  };
}

async function lone(count: number): Promise<Figures> {
  const counts: number[] = [];
  const delaysMs: number[] = [];
  while (counts.length < count) {
    // The previous job's acknowledgement reaches the disk, and the worker waits again.
    await sleep(25);
    const [before, startMs] = [syncs.count(), performance.now()];
    onHandled = () => {
      delaysMs.push(performance.now() - startMs);
      counts.push(syncs.count() - before);
    };
    await push(ledger.make());
    await ledger.untilPending(0);
  }
  return {
    "syncs from the push to its handler": spread(counts).median,
    "time from the push to its handler [ms]": spread(delaysMs).median,
  };
}

async function stall(seconds: number): Promise<Figures> {
  const longestBlockMs = await watchEventLoop();
  const stallMs = 1_000 * seconds;
  syncs.stall(stallMs);
  const pushes = pushAtPace(seconds);
  await sleep(stallMs - 50);
  const duringMs = await longestBlockMs();
  assert.ok(percentile(await pushes, 1) > stallMs / 2, "no push waited for the stalled sync");
  return {
    "longest block [ms]": duringMs,
    "longest block until all jobs are done [ms]": await longestBlockMs(),
  };
}

async function fill(count: number, bytes: number, then: "close" | "stay"): Promise<void> {
  const { db, jobs } = await openJobs();
  await jobs.create();
  const made = new JobLedger(bytes);
  while (made.madeCount < count) await jobs.pushMany(made.makeMany(1_000));
  if (then === "close") await db.close();
}

async function reopen(count: number): Promise<Figures> {
  const longestBlockMs = await watchEventLoop();
  const startMs = performance.now();
  const { jobs } = await openJobs();
  assert.equal((await jobs.count()).waiting, count);
  const elapsedMs = performance.now() - startMs;
  return {
    "longest block [ms]": await longestBlockMs(),
    "time until the tasks are counted [ms]": elapsedMs,
    "RSS [MiB]": process.memoryUsage.rss() / 2 ** 20,
  };
}

/** Pushes one job after the other. Resolves with the longest time that a push took. */
async function longestPushMs(seconds: number): Promise<number> {
  let longestMs = 0;
  for (const endMs = performance.now() + 1_000 * seconds; performance.now() < endMs;) {
    const startMs = performance.now();
    await push(ledger.make());
    longestMs = Math.max(longestMs, performance.now() - startMs);
    await sleep(5);
  }
  return longestMs;
}

/** Opens the directory while another process owns it. */
async function share(): Promise<void> {
  const { jobs } = await openJobs();
  push = (job) => jobs.push(job);
}

/** Writes records of 1,000 random bytes to PostgreSQL. */
async function fillLog(log: string, logSchema: string, megabytes: number): Promise<void> {
  await using db = await open(data, { log, logSchema, logger: silentLogger });
  const records = db.records();
  await inFlight(1_000 * megabytes, 1_000, (at) => records.set(`record ${at}`, randomBytes(1_000)));
}

async function coldStart(log: string, logSchema: string): Promise<Figures> {
  const startMs = performance.now();
  await using db = await open(data, { log, logSchema, logger: silentLogger });
  assert.ok(await db.records().get("record 0"), "the records are missing");
  return { "time until a record is read [s]": (performance.now() - startMs) / 1_000 };
}

async function openLog(log: string): Promise<void> {
  await open(data, { log, logger: silentLogger });
}

async function idle(seconds: number): Promise<Figures> {
  const before = usage();
  await sleep(1_000 * seconds);
  return { "CPU [%]": (usage().cpuMs - before.cpuMs) / (10 * seconds) };
}

/** Late jobs are not skipped. Resolves when all are handled, with the sorted times of the pushes. */
async function pushAtPace(seconds: number): Promise<Float64Array> {
  const pushes: Promise<number>[] = [];
  const startMs = performance.now();
  while (pushes.length < seconds * jobsPerSecond) {
    const waitMs = startMs + (1_000 * pushes.length) / jobsPerSecond - performance.now();
    if (waitMs > 0) await sleep(Math.ceil(waitMs));
    const calledMs = performance.now();
    pushes.push(push(ledger.make()).then(() => performance.now() - calledMs));
  }
  await ledger.untilPending(0);
  return Float64Array.from(await Promise.all(pushes)).sort();
}

/** Returns a function that reports the longest block so far, in milliseconds. */
async function watchEventLoop(): Promise<() => Promise<number>> {
  const delays = monitorEventLoopDelay({ resolution: 1 });
  delays.enable();
  // The monitor notices a block only between two of its ticks, hence both waits.
  await sleep(5);
  return () => sleep(5).then(() => delays.max / 1e6);
}

function usage() {
  const { user, system } = process.cpuUsage();
  const [mainNs] = readFileSync("/proc/thread-self/schedstat", "latin1").split(" ");
  return {
    elapsedMs: performance.now(),
    mainMs: Number(mainNs) / 1e6,
    activeMs: performance.eventLoopUtilization().active,
    cpuMs: (user + system) / 1_000,
    syncsCount: syncs.count(),
  };
}

const calls = {
  work,
  steady,
  lone,
  stall,
  fill,
  reopen,
  share,
  longestPushMs,
  fillLog,
  coldStart,
  openLog,
  idle,
};
serveCalls(calls);
