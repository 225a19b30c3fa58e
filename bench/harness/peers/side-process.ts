/**
 * The application of one side, which is both caller and worker. Each side has its own process,
 * because a library that uses AsyncLocalStorage slows all promises around it.
 */
import assert from "node:assert/strict";
import { must } from "../../../src/base/assert.ts";
import { callsPerSecond } from "../callers.ts";
import { serveCalls } from "../serve-calls.ts";
import { type ProgramLoad, runProgram } from "./bullmq-program.ts";
import { JobLoads } from "./job-loads.ts";
import type { ItemKind, Place, Tuning, Workflow, WriteKind } from "./library.ts";
import { type Sample, startMeter } from "./meter.ts";
import { type SideName, sides } from "./sides.ts";

export type Subject = "jobs" | "runs" | "program" | "maps" | "writes";
export type SideCalls = typeof calls;

export interface SideSetup {
  readonly name: SideName;
  readonly subject: Subject;
  readonly place: Place;
}

let stepsCount = 0;
let writesCount = 0;

const threeSteps: Workflow = async (step, input) => {
  const charged = await step("charge", () => counted(input + 1));
  const reserved = await step("reserve", () => counted(charged * 2));
  return step("ship", () => counted(reserved + 3));
};

async function counted(result: number): Promise<number> {
  stepsCount++;
  return result;
}

const { name, subject, place } = JSON.parse(process.argv[2] ?? "") as SideSetup;
const { library } = sides[name];
const queue = subject === "jobs" ? await library.openQueue?.(place) : undefined;
const run = subject === "runs" ? await library.openEngine?.(place, threeSteps) : undefined;
const classes = subject === "program" ? await library.openBullMq?.(place) : undefined;
const doubleAll = subject === "maps" ? await library.openMaps?.(place) : undefined;
const write = subject === "writes" ? await library.openWrites?.(place) : undefined;
const jobs = queue && new JobLoads(queue, place.server);

async function runs(load: { seconds: number; inFlight: number }): Promise<Sample> {
  let count = 0;
  stepsCount = 0;
  const read = startMeter(place.server);
  await callsPerSecond(load, async (input) => {
    assert.equal(await must(run)(input), 2 * input + 5);
    count++;
  });
  assert.equal(stepsCount, 3 * count, "each step runs once");
  return read(count);
}

async function items(kind: ItemKind, count: number, width: number): Promise<Sample> {
  const numbers = Array.from({ length: count }, (_, at) => at);
  const read = startMeter(place.server);
  const results = await must(doubleAll)(kind, numbers, width);
  const sample = read(count);
  assert.deepEqual(
    results,
    numbers.map((number) => 2 * number),
  );
  return sample;
}

async function writes(kind: WriteKind, seconds: number): Promise<Sample> {
  const before = writesCount;
  const read = startMeter(place.server);
  await callsPerSecond({ seconds, inFlight: 64 }, () => must(write)(kind, writesCount++));
  return read(writesCount - before);
}

const calls = {
  flow: (load: { bytes: number; seconds: number }) => must(jobs).flow(load),
  single: (seconds: number) => must(jobs).single(seconds),
  backlog: (count: number, tuning: Tuning) => must(jobs).backlog(count, tuning),
  runs,
  program: (load: ProgramLoad) => runProgram(must(classes), place.server, load),
  items,
  writes,
};
serveCalls(calls);
