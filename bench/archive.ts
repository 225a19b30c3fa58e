/**
 * What a continuous backup costs. See README.md for the method. With `weed` on the PATH, SeaweedFS
 * is a third side.
 *
 *     node --import tsx bench/archive.ts [--only REGEX] [--rounds 5] [--seconds 6] [--quick]
 *       [--stores directory,s3] [--dir DIR]
 *
 * Fails if jobs keep less than 0.85 of their rate with a directory, if the p99 of a lag reaches 2 s,
 * or if the backlog needs more than 512 MiB.
 */
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { mkdtempSync, rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { must } from "../src/base/assert.ts";
import type { Truba } from "../src/index.ts";
import { loadLibrary } from "../test/support/build.ts";
import { residentBytes } from "../test/support/processes/process-usage.ts";
import { S3Server, noS3 } from "../test/support/processes/s3-server.ts";
import { callsPerSecond } from "./harness/callers.ts";
import { command } from "./harness/command.ts";
import { numberedValues, times } from "./harness/large-values.ts";
import { describeMachine, percentile, spread } from "./harness/measure.ts";
import { RespClient } from "./harness/resp-client.ts";
import { Arena } from "./harness/servers.ts";
import { grouped, machineReport, markdownTable, mebibytes, ranged } from "./harness/table.ts";

const { values: flags } = parseArgs({
  options: {
    only: { type: "string", default: "" },
    rounds: { type: "string", default: "5" },
    seconds: { type: "string", default: "6" },
    quick: { type: "boolean", default: false },
    stores: { type: "string", default: noS3 ? "directory" : "directory,s3" },
    dir: { type: "string" },
  },
});
const [rounds, seconds] = flags.quick ? [1, 1] : [Number(flags.rounds), Number(flags.seconds)];
if (!(rounds >= 1 && seconds > 0)) throw new Error("--rounds and --seconds must be above 0");
const stores = flags.stores.split(",");
const limitBytes = 512 * 2 ** 20;
const { open, connect } = await loadLibrary();
const arena = new Arena(flags.dir);
const s3 = stores.includes("s3") ? await S3Server.start() : undefined;
Object.assign(process.env, s3 && { ...s3.variables, AWS_ENDPOINT_URL_S3: s3.directEndpoint });

interface Database {
  readonly db: Truba;
  lagSeconds(): Promise<number>;
  archived(): Promise<unknown>;
  close(): Promise<void>;
}

/** Orders of about 1 KB with random ids. */
const orders = Array.from({ length: 4_096 }, (_, order) => {
  const items = Array.from({ length: 9 }, (_item, at) => ({
    product: randomUUID(),
    title: `Product ${(order * at) % 997}`,
    quantity: 1 + (at % 3),
    cents: Math.floor(Math.random() * 10_000),
  }));
  return Buffer.from(JSON.stringify({ order, email: `customer${order}@example.com`, items }));
});
const orderOf = (index: number): Buffer => must(orders[index % orders.length]);

async function embedded(data: string, archive: string | undefined, shared = false) {
  const db = await open(data, { archive, shared });
  return {
    db,
    lagSeconds: async () => numberAfter(/^truba_archive_lag_seconds\S* (.+)$/m, await db.metrics()),
    archived: () => db.archived({ timeout: "10m" }),
    close: () => db.close(),
  };
}

async function served(_data: string, archive: string | undefined, more: string[] = []) {
  const server = await arena.startWith("truba", [
    ...(archive ? ["--archive", archive] : []),
    ...more,
  ]);
  const db = await connect(`127.0.0.1:${server.port}`);
  const probe = await RespClient.connect(server.port);
  return {
    db,
    server,
    lagSeconds: async () =>
      numberAfter(/^truba_archive_lag_ms:(\d+)/m, String(await probe.ask("INFO"))) / 1_000,
    archived: async () => assert.equal(await probe.ask("TRUBA.ARCHIVED", "WAIT", "300"), "OK"),
    async close() {
      probe.close();
      await db.close();
      await arena.remove(server);
    },
  };
}

function numberAfter(pattern: RegExp, text: string): number {
  return Number(pattern.exec(text)?.[1]);
}

async function archiveOf(store: string, folder: string): Promise<string | undefined> {
  if (store === "none") return undefined;
  return store === "s3" ? must(s3).bucket() : join(folder, "archive");
}

/** The clock stops when all jobs are done and archived. */
async function jobsRound(side: Database & { store: string }, valueOf: (index: number) => Buffer) {
  const queue = side.db.queue("jobs");
  await queue.create();
  const jobs = { pushed: 0, done: 0 };
  const lags: Promise<number>[] = [];
  const sampler = setInterval(() => lags.push(side.lagSeconds()), 170);
  const worker = queue.work({ concurrency: 64 }, () => void jobs.done++);
  const startMs = performance.now();
  await callsPerSecond({ seconds, inFlight: 64 }, () => queue.push(valueOf(jobs.pushed++)));
  while (jobs.done < jobs.pushed) await sleep(1);
  await worker.stop();
  clearInterval(sampler);
  const samples = await Promise.all(lags);
  if (side.store !== "none") await side.archived();
  return { rate: (1_000 * jobs.done) / (performance.now() - startMs), lags: samples };
}

async function jobsCell(
  start: (data: string, archive: string | undefined) => Promise<Database>,
  valueOf: (index: number) => Buffer,
): Promise<string[][]> {
  const folder = mkdtempSync(join(arena.directory, "cell-"));
  const sides = [];
  for (const store of ["none", ...stores]) {
    const database = await start(join(folder, store), await archiveOf(store, folder));
    sides.push({ ...database, store, runs: [] as { rate: number; lags: number[] }[] });
  }
  for (let round = 0; round <= rounds; round++)
    for (const side of round % 2 === 0 ? sides : sides.toReversed()) {
      const run = await jobsRound(side, valueOf);
      if (round > 0) side.runs.push(run);
    }
  for (const side of sides) await side.close();
  rmSync(folder, { recursive: true });
  const alone = must(sides.shift()).runs.map(({ rate }) => rate);
  return sides.map(({ store, runs }) => {
    const ratios = runs.map(({ rate }, round) => rate / must(alone[round]));
    const lag = percentile(new Float64Array(runs.flatMap(({ lags }) => lags)).toSorted(), 0.99);
    judge(lag < 2 && (store === "s3" || spread(ratios).median >= 0.85));
    const ratio = ranged(ratios, (each) => each.toFixed(2));
    return [store, ranged(alone, grouped), ratio, `${lag.toFixed(2)} s`];
  });
}

async function backlog(store: string): Promise<string[]> {
  const folder = mkdtempSync(join(arena.directory, "backlog-"));
  const [count, valueOf] = [flags.quick ? 20_000 : 500_000, numberedValues(4_000)];
  const archive = await archiveOf(store, folder);
  const side = await served("", archive, ["--max-memory", `${limitBytes}`]);
  const queue = side.db.queue("default");
  const startMs = performance.now();
  await times(count, (index) => queue.push(valueOf(index)));
  if (archive !== undefined) await side.archived();
  const fill = {
    seconds: (performance.now() - startMs) / 1_000,
    peakBytes: residentBytes(side.server.pid).peak,
  };
  await arena.kill(side.server);
  await side.close();
  const phases = [fill];
  if (archive !== undefined) {
    const data = join(folder, "restored");
    phases.push(await command(side.server, "restore", archive, "--data", data));
    await using restored = await open(data);
    const copy = restored.queue("default");
    let found = 0;
    for (let after: number | undefined; found < count;) {
      const tasks = await copy.peek({ state: "waiting", count: 250, ...(after && { after }) });
      for (const { value } of tasks) assert.ok(valueOf(found++).equals(value));
      after = must(tasks.at(-1), `only ${found} tasks were restored`).task;
    }
  }
  rmSync(folder, { recursive: true });
  judge(phases.every(({ peakBytes }) => peakBytes <= limitBytes));
  return [
    store,
    ...phases.map((each) => `${each.seconds.toFixed(0)} s, ${mebibytes(each.peakBytes)}`),
  ];
}

function judge(isMet: boolean): void {
  if (!isMet && !flags.quick) process.exitCode = 1;
}

const cells = {
  "embedded, 1 KB of JSON": () => jobsCell(embedded, orderOf),
  "shared, 1 KB of JSON": () => jobsCell((data, archive) => embedded(data, archive, true), orderOf),
  "server, 1 KB of JSON": () => jobsCell(served, orderOf),
  "embedded, 4 KB of random bytes": () => jobsCell(embedded, numberedValues(4_000)),
};
const only = new RegExp(flags.only);
try {
  console.log(`${machineReport(describeMachine(arena.directory))}\n`);
  const table = [["Jobs", "Archive", "Jobs/s without", "Ratio with", "p99 of the lag"]];
  for (const [name, cell] of Object.entries(cells))
    if (only.test(name)) table.push(...(await cell()).map((row) => [name, ...row]));
  if (table.length > 1) console.log(`${markdownTable(table)}\n`);
  if (only.test("backlog")) {
    const rows = [["Backlog of 2 GB", "pushed and archived", "restored"]];
    for (const store of ["none", ...stores]) rows.push(await backlog(store));
    console.log(markdownTable(rows));
  }
} finally {
  await s3?.[Symbol.asyncDispose]();
  await arena.close();
}
