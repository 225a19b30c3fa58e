/**
 * The application of a soak run, as a process of its own. It opens or connects to the database, and
 * runs the loads at a fixed pace. It exits with an error if an operation fails or stalls.
 *
 * Its argument is an {@link Assignment} in JSON. It reads commands from standard input, and answers
 * each with a line that begins with the command:
 *
 *     report   a {@link Report} in JSON
 *     load     uses the loads of `once`, and starts the steady ones
 *     rest     ends the steady loads
 */
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import type * as library from "../../../src/index.ts";
import { loadLibrary, programIn } from "../../support/build.ts";
import { type Lane, type LoadContext, loads, operationBytes } from "./loads.ts";
import type { LoadName, Scenario } from "./scenarios.ts";

export interface Assignment {
  readonly build: string;
  readonly scenario: Scenario;
  /** What the steady loads write together. */
  readonly bytesPerSecond: number;
  readonly database:
    | { addresses: string[] }
    | { directory: string; segmentBytes: number; archive?: string };
}

export interface Report {
  /** The metrics of an embedded database. */
  readonly metrics: string;
  readonly operations: number;
}

type LanePlan = { readonly name: LoadName } & Pick<LoadContext, "tag" | "lane">;

const stallMs = 30_000;
/** Work that takes this long shows that the machine is too busy to judge a stall. */
const slowMs = 5_000;
/** As on the servers of `targets.ts`. */
const partitionsCount = 4;
const lanesPerPartition = 2;

const { build, scenario, bytesPerSecond, database } = JSON.parse(
  process.argv[2] ?? "",
) as Assignment;
const truba = await loadLibrary(programIn(build));
const db = await openDatabase();
const rested = new AbortController();
const steadyLanes: Promise<void>[] = [];
let operations = 0;
/** When slow work last completed. */
let busyAtMs = -Infinity;

for await (const command of createInterface({ input: process.stdin })) {
  if (command === "load") await startLoads();
  if (command === "rest") {
    rested.abort();
    await Promise.all(steadyLanes);
  }
  const metrics = "metrics" in db ? await db.metrics() : "";
  console.log(command, JSON.stringify({ metrics, operations } satisfies Report));
}
// The input ends only if the soak itself has ended.
process.exit(1);

function openDatabase(): Promise<library.Truba | library.EmbeddedTruba> {
  if ("addresses" in database) return truba.connect(database.addresses);
  const logger = { debug() {}, info: logLine, warn: logLine, error: logLine };
  const { directory, ...options } = database;
  return truba.open(directory, { ...options, logger, partitions: partitionsCount });
}

function logLine(fields: object, message: string): void {
  console.error(JSON.stringify({ ...fields, message }));
}

async function startLoads(): Promise<void> {
  const tags = await tagsOfPartitions();
  const lanesOf = (names: readonly LoadName[]): LanePlan[] =>
    names.flatMap((name) => tags.map((tag, lane) => ({ name, tag, lane })));
  await Promise.all(
    lanesOf(scenario.once).map(async (plan) => useOnce(plan.name, await createLane(plan))),
  );
  const steady = lanesOf(scenario.steady);
  const everyMs = (1_000 * operationBytes * steady.length) / bytesPerSecond;
  for (const plan of steady) steadyLanes.push(pace(plan.name, await createLane(plan), everyMs));
}

function createLane({ name, tag, lane }: LanePlan): Promise<Lane> {
  return checked(
    name,
    loads[name]({ build, truba, db, tag, lane, onError: (error) => fail(name, error) }),
  );
}

async function tagsOfPartitions(): Promise<string[]> {
  const tags = Array.from({ length: partitionsCount }, (): string[] => []);
  for (let n = 0; tags.some(({ length }) => length < lanesPerPartition); n++)
    tags[(await db.where(`{t${n}}`)).partition]?.push(`{t${n}}`);
  return tags.flatMap((some) => some.slice(0, lanesPerPartition));
}

async function useOnce(name: LoadName, lane: Lane): Promise<void> {
  await checked(name, lane.operate());
  await checked(`${name}, coming to rest,`, lane.rest?.());
  await checked(`${name}, stopping its worker,`, lane.stop?.());
}

/** A late lane catches up by one operation at most, because a burst would raise the live data. */
async function pace(name: LoadName, lane: Lane, everyMs: number): Promise<void> {
  // Lanes that start together would stay in step, and write in bursts.
  await sleep(Math.random() * everyMs);
  let dueMs = performance.now();
  do {
    await checked(name, lane.operate());
    operations++;
    dueMs = Math.max(dueMs + everyMs, performance.now() - everyMs);
    await sleep(Math.max(0, dueMs - performance.now()));
  } while (!rested.signal.aborted);
  await checked(`${name}, coming to rest,`, lane.rest?.());
}

/** Fails if the work stalls while other work is quick. Slowness of all work fails the pace. */
async function checked<Result>(name: string, work: Result): Promise<Awaited<Result>> {
  const startMs = performance.now();
  const timer = setInterval(() => {
    if (performance.now() - busyAtMs > stallMs) fail(name, `no progress for ${stallMs} ms`);
  }, stallMs);
  try {
    return await work;
  } catch (error) {
    return fail(name, error);
  } finally {
    clearInterval(timer);
    if (performance.now() - startMs > slowMs) busyAtMs = performance.now();
  }
}

function fail(name: string, error: unknown): never {
  console.error(`the load ${name} has failed: ${String(error)}`);
  return process.exit(1);
}
