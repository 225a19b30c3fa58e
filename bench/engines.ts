/**
 * The embedded library on both engines, beside pg-boss 10 and graphile-worker 0.16 on the same
 * database. All take turns in one run, on one disk. The PostgreSQL is the benchmark's own, with its
 * default settings; each of the two queues has a pool of ten connections, its default.
 *
 *     npm run build && npm install --prefix ../peers pg-boss@10 graphile-worker@0.16
 *     node --import tsx bench/engines.ts --peers ../peers [--rounds 5] [--seconds 1]
 */
import { createRequire } from "node:module";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { must } from "../src/base/assert.ts";
import { silentLogger } from "../src/base/logger.ts";
import type * as library from "../src/index.ts";
import { PostgresServer } from "../test/postgres/postgres-server.ts";
import { describeMachine, spread } from "./measure.ts";
import { machineReport } from "./table.ts";

type Step = (number: number) => Promise<unknown>;
const steps = ["push", "set", "get"] as const;

/** A write resolves once it is durable. */
interface Contender extends Partial<Record<(typeof steps)[number], Step>> {
  readonly name: string;
  close(): Promise<unknown>;
}

interface Boss {
  start(): Promise<unknown>;
  createQueue(name: string): Promise<unknown>;
  send(name: string, data: object): Promise<unknown>;
  stop(): Promise<unknown>;
}

interface Graphile {
  makeWorkerUtils(options: object): Promise<{
    migrate(): Promise<unknown>;
    addJob(name: string, payload: object): Promise<unknown>;
    release(): Promise<unknown>;
  }>;
}

const keys = 10_000;
const key = (number: number) =>
  `00000000-0000-4000-8000-${String(number % keys).padStart(12, "0")}`;
const value = (number: number) => String(number).padStart(128, "x");

async function openTruba(name: string, { folder, url }: PostgresServer): Promise<Contender> {
  const { open } = (await import(
    new URL("../dist/index.js", import.meta.url).href
  )) as typeof library;
  const db = await open(join(folder, name), {
    log: name === "own" ? name : url,
    logger: silentLogger,
  });
  const records = db.records();
  const tasks = db.queue("default");
  const set: Step = (number) => records.set(key(number), value(number));
  await Promise.all(Array.from({ length: keys }, (_, number) => set(number)));
  return {
    name,
    set,
    push: (number) => tasks.push(value(number)),
    get: (number) => records.get(key(number)),
    close: () => db.close(),
  };
}

async function openPeers(folder: string, { url }: PostgresServer): Promise<Contender[]> {
  const require = createRequire(resolve(folder, "package.json"));
  const boss = new (require("pg-boss") as new (url: string) => Boss)(url);
  await boss.start();
  await boss.createQueue("tasks");
  const graphile = await (require("graphile-worker") as Graphile).makeWorkerUtils({
    connectionString: url,
  });
  await graphile.migrate();
  return [
    {
      name: "pg-boss",
      push: (number) => boss.send("tasks", { value: value(number) }),
      close: () => boss.stop(),
    },
    {
      name: "graphile-worker",
      push: (number) => graphile.addJob("tasks", { value: value(number) }),
      close: () => graphile.release(),
    },
  ];
}

async function rate(
  step: Step,
  { seconds, inFlight }: { seconds: number; inFlight: number },
): Promise<number> {
  const start = performance.now();
  let done = 0;
  const lane = async (): Promise<void> => {
    while (performance.now() - start < seconds * 1_000) await step(done++);
  };
  await Promise.all(Array.from({ length: inFlight }, lane));
  return (done * 1_000) / (performance.now() - start);
}

/** The median rate, and the median of the rounds' ratios of `ours` to it. */
function cell(rates: readonly number[], ours: readonly number[]): string {
  if (rates.length === 0) return "";
  const ratio = spread(rates.map((each, round) => must(ours[round]) / each)).median;
  const text = Math.round(spread(rates).median).toLocaleString("en");
  return rates === ours ? text : `${text} (${ratio.toFixed(2)} ×)`;
}

const { values } = parseArgs({
  options: {
    rounds: { type: "string", default: "5" },
    seconds: { type: "string", default: "1" },
    peers: { type: "string" },
  },
});

async function main(): Promise<void> {
  await using server = await PostgresServer.create();
  console.log(machineReport(describeMachine(server.folder)));
  console.log(`PostgreSQL ${await server.sql("SHOW server_version")}`);
  const all = [await openTruba("postgres", server), await openTruba("own", server)];
  if (values.peers === undefined)
    console.log("pg-boss and graphile-worker are left out: see --peers");
  else all.push(...(await openPeers(values.peers, server)));
  console.log("\nOperations a second; in brackets, Truba on PostgreSQL divided by that column.\n");
  console.log(`| | in flight | ${all.map(({ name }) => name).join(" | ")} |`);
  console.log(`| --- |${" ---: |".repeat(all.length + 1)}`);
  for (const name of steps) {
    for (const inFlight of [1, 64, 1_024]) {
      const columns = all.map((contender) => ({ step: contender[name], rates: [] as number[] }));
      // Round 0 warms up.
      for (let round = 0; round <= Number(values.rounds); round++) {
        for (const { step, rates } of round % 2 === 0 ? columns : columns.toReversed()) {
          const measured =
            step && (await rate(step, { seconds: Number(values.seconds), inFlight }));
          if (measured !== undefined && round > 0) rates.push(measured);
        }
      }
      const cells = columns.map(({ rates }) => cell(rates, must(columns[0]).rates));
      console.log(`| ${name} | ${inFlight} | ${cells.join(" | ")} |`);
    }
  }
  for (const contender of all) await contender.close();
}

await main();
