/** The memory of runs that sleep, in a process that is both their node and their worker. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { limits } from "../../../src/base/limits.ts";
import type { Workflows } from "../../../src/index.ts";
import { openBuilt, value } from "../engines/libraries.ts";
import { grouped, markdownTable, mebibytes } from "../table.ts";

const targetBytes = 1_024;
const inFlight = 64;

const idOf = (number: number): string => `order-${String(number).padStart(8, "0")}`;

export async function sleeping({ folder, runs }: { folder: string; runs: number }): Promise<void> {
  await using db = await openBuilt(join(folder, "sleeping"), "own");
  const reminders = db.workflows("reminder");
  const worker = reminders.work({ concurrency: inFlight }, (ctx) => ctx.sleep("30d"));
  // The first runs compile the code and fill the buffers of the log.
  const first = 2_000;
  await putToSleep(reminders, { from: 0, to: first });
  const before = await memory();
  await putToSleep(reminders, { from: first, to: first + runs });
  const after = await memory();
  assert.equal(worker.inHand, 0, "sleeping runs hold no worker");
  assert.equal(await countWaiting(reminders), first + runs);

  const data = idOf(0).length + JSON.stringify(value(0)).length;
  const grown = (part: keyof typeof before): number => after[part] - before[part];
  const row = (name: string, bytes: number) => [name, mebibytes(bytes), grouped(bytes / runs)];
  const beyond = grown("heapUsed") + grown("external") - data * runs;
  console.log(`\n${grouped(runs)} runs sleep. None is running, and the worker holds none.\n`);
  console.log(
    markdownTable([
      ["Added memory", "in all", "bytes a run"],
      row("JavaScript heap", grown("heapUsed")),
      row("outside the heap: rows and indexes", grown("external")),
      row("their data: id and input", data * runs),
      row("beyond their data", beyond),
      row("resident", grown("rss")),
    ]),
  );
  const verdict = beyond / runs <= targetBytes ? "met" : "missed";
  console.log(`\nTarget, ${grouped(targetBytes)} bytes a run beyond its data: ${verdict}.`);
  console.log(`The process has ${mebibytes(after.rss)} resident.`);
}

async function putToSleep(runs: Workflows, { from, to }: { from: number; to: number }) {
  let next = from;
  const lane = async (): Promise<void> => {
    for (let number = next++; number < to; number = next++)
      await runs.start(value(number), { id: idOf(number) });
  };
  await Promise.all(Array.from({ length: inFlight }, lane));
  while ((await runs.list({ state: "running", count: 1 })).length > 0) await sleep(500);
}

async function countWaiting(runs: Workflows): Promise<number> {
  const options = { state: "waiting", count: limits.listMaxCount } as const;
  let count = 0;
  let page = await runs.list(options);
  for (let last = page.at(-1); last !== undefined; last = page.at(-1)) {
    count += page.length;
    page = await runs.list({ ...options, after: last.cursor });
  }
  return count;
}

/** After a rest for checkpoints, and two collections: buffers are freed after the first. */
async function memory(): Promise<NodeJS.MemoryUsage> {
  setFlagsFromString("--expose-gc");
  const collect = runInNewContext("gc") as () => void;
  for (let times = 0; times < 2; times++) {
    await sleep(1_500);
    collect();
  }
  return process.memoryUsage();
}
