/**
 * The process of one library, which starts runs, works on them and awaits their results. Each has
 * its own, because a library that uses AsyncLocalStorage slows all promises of its process.
 */
import assert from "node:assert/strict";
import { createRequire } from "node:module";
import { resolve } from "node:path";
import { openBuilt } from "../engines/libraries.ts";
import { openTemporal } from "./temporal.ts";

/** The argument of the process, as JSON. */
export type Library =
  | { readonly folder: string; readonly log: string; readonly checkout?: string }
  | { readonly peers: string; readonly url: string; readonly pool: number }
  | { readonly peers: string; readonly folder: string };

/** A message to the process. Its answer is the number of runs a second. */
export interface Load {
  readonly inFlight: number;
  readonly seconds: number;
}

interface Runner {
  /** Starts a run, and resolves with its result once that is durable. */
  run(input: number): Promise<unknown>;
  close(): Promise<unknown>;
}

interface Dbos {
  setConfig(config: object): void;
  registerWorkflow<Code>(code: Code, options: { name: string }): Code;
  runStep(work: () => Promise<number>, options: { name: string }): Promise<number>;
  launch(): Promise<void>;
  shutdown(): Promise<void>;
}

type Step = (name: string, work: () => Promise<number>) => Promise<number>;

let steps = 0;

const activities = {
  charge: async (input: number) => (steps++, input + 1),
  reserve: async (charged: number) => (steps++, charged * 2),
  ship: async (reserved: number) => (steps++, reserved + 3),
};

async function threeSteps(step: Step, input: number): Promise<number> {
  const charged = await step("charge", () => activities.charge(input));
  const reserved = await step("reserve", () => activities.reserve(charged));
  return step("ship", () => activities.ship(reserved));
}

function open(library: Library): Promise<Runner> {
  if ("log" in library) return openTruba(library.folder, library.log, library.checkout);
  if ("url" in library) return openDbos(library.peers, library.url, library.pool);
  return openTemporal(library, activities);
}

async function openTruba(folder: string, log: string, checkout?: string): Promise<Runner> {
  const db = await openBuilt(folder, log, checkout);
  const orders = db.workflows("order");
  orders.work({ concurrency: 64 }, (ctx, input: number) =>
    threeSteps((name, work) => ctx.step(name, work), input),
  );
  return {
    run: async (input) => orders.result((await orders.start(input)).id),
    close: () => db.close(),
  };
}

async function openDbos(peers: string, url: string, pool: number): Promise<Runner> {
  // DBOS connects to its vendor only with a key, or if this variable says that it is hosted there.
  delete process.env["DBOS__CLOUD"];
  const require = createRequire(resolve(peers, "package.json"));
  const { DBOS } = require("@dbos-inc/dbos-sdk") as { DBOS: Dbos };
  DBOS.setConfig({
    name: "bench",
    systemDatabaseUrl: url,
    systemDatabasePoolSize: pool,
    runAdminServer: false,
    enableOTLP: false,
    tracingEnabled: false,
    logLevel: "error",
  });
  const order = DBOS.registerWorkflow(
    (input: number) => threeSteps((name, work) => DBOS.runStep(work, { name }), input),
    { name: "order" },
  );
  await DBOS.launch();
  return { run: (input) => order(input), close: () => DBOS.shutdown() };
}

async function rate(runner: Runner, { inFlight, seconds }: Load): Promise<number> {
  const start = performance.now();
  let runs = 0;
  steps = 0;
  const lane = async (): Promise<void> => {
    while (performance.now() - start < seconds * 1_000) {
      const input = runs++;
      assert.equal(await runner.run(input), 2 * input + 5);
    }
  };
  await Promise.all(Array.from({ length: inFlight }, lane));
  assert.equal(steps, 3 * runs, "each step runs once");
  return (runs * 1_000) / (performance.now() - start);
}

const runner = await open(JSON.parse(process.argv[2] ?? "") as Library);
process.on("message", (load: Load) => void rate(runner, load).then((each) => process.send?.(each)));
process.on("disconnect", () => void runner.close().then(() => process.exit()));
process.send?.(0);
