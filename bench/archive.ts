/**
 * What a continuous backup costs, and how long a backup and a restore take. README.md has the method.
 *
 *     node bench/archive.ts [--only jobs,backlog] [--stores directory,SeaweedFS]
 *         [--rounds 5] [--quick]
 *
 * The parts `busy` and `export` run only if they are named. It fails if a restored value is wrong,
 * if a backlog or an export needs more than 512 MiB, or if a busy pool delays the archive by 2 s.
 */
import assert from "node:assert/strict";
import { randomUUID, scrypt } from "node:crypto";
import { mkdtempSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import { monitorEventLoopDelay } from "node:perf_hooks";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs, promisify } from "node:util";
import { must } from "../src/base/assert.ts";
import type { Truba } from "../src/index.ts";
import { loadLibrary } from "../test/support/build.ts";
import { residentBytes } from "../test/support/processes/process-usage.ts";
import { S3Server } from "../test/support/processes/s3-server.ts";
import { callsPerSecond } from "./harness/callers.ts";
import { command } from "./harness/command.ts";
import { chosen, positive } from "./harness/flags.ts";
import { numberedValues, times } from "./harness/large-values.ts";
import { percentile } from "./harness/measure.ts";
import { progress, report } from "./harness/report.ts";
import { RespClient } from "./harness/resp-client.ts";
import { inWarmTurns, ratiosByRound } from "./harness/rounds.ts";
import { Arena } from "./harness/servers.ts";
import { type Table, ranged } from "./harness/table.ts";

const { values: flags } = parseArgs({
  options: {
    only: { type: "string" },
    stores: { type: "string" },
    rounds: { type: "string" },
    quick: { type: "boolean", default: false },
  },
});
const rounds = positive("rounds", flags.rounds ?? (flags.quick ? "1" : "5"));
const [seconds, backlogCount] = flags.quick ? [0.5, 10_000] : [6, 500_000];
const parts = { jobs: jobsTable, backlog: backlogTable, busy: busyTable, export: exportTable };
const names = chosen("only", flags.only ?? "jobs,backlog", parts);
const stores = chosen("stores", flags.stores, { directory: true, SeaweedFS: true });
const limitBytes = 512 * 2 ** 20;
const { open, connect } = await loadLibrary();
const arena = new Arena();
const s3 = stores.includes("SeaweedFS") ? await S3Server.start() : undefined;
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
  const db = await open(data, { archive: archive ?? false, shared });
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
  return store === "SeaweedFS" ? must(s3).bucket() : join(folder, "archive");
}

/** The clock stops when all jobs are done and archived. */
async function jobsRound(side: Database & { store: string }, valueOf: (index: number) => Buffer) {
  const queue = side.db.queue("jobs");
  await queue.create();
  const jobs = { pushed: 0, done: 0 };
  const lags: Promise<number>[] = [];
  const sampler = setInterval(() => lags.push(side.lagSeconds()), 170);
  const worker = queue.work({ concurrency: 64 }, () => {
    jobs.done++;
  });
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
): Promise<string[]> {
  const folder = mkdtempSync(join(arena.directory, "cell-"));
  const sides = [];
  for (const store of ["none", ...stores]) {
    const database = await start(join(folder, store), await archiveOf(store, folder));
    sides.push({ ...database, store });
  }
  const [alone = [], ...archived] = await inWarmTurns(sides, rounds, (side) =>
    jobsRound(side, valueOf),
  );
  for (const side of sides) await side.close();
  rmSync(folder, { recursive: true });
  const ratesOf = (runs: typeof alone): number[] => runs.map(({ rate }) => rate);
  const lags = archived.map((runs) =>
    percentile(new Float64Array(runs.flatMap((run) => run.lags)).toSorted(), 0.99),
  );
  return [
    ranged(ratesOf(alone), "/s"),
    ...archived.map((runs) => ranged(ratiosByRound(ratesOf(runs), ratesOf(alone)))),
    ranged([Math.max(...lags)], "s"),
  ];
}

async function jobsTable(): Promise<Table> {
  const cells = {
    "embedded, 1 KB of JSON": () => jobsCell(embedded, orderOf),
    "shared, 1 KB of JSON": () =>
      jobsCell((data, archive) => embedded(data, archive, true), orderOf),
    "server, 1 KB of JSON": () => jobsCell(served, orderOf),
    "embedded, 4 KB of random bytes": () => jobsCell(embedded, numberedValues(4_000)),
  };
  const ratios = stores.map((store) => `${store} ÷ none`);
  const table = [["Jobs", "Without an archive", ...ratios, "p99 of the lag, in the worse store"]];
  for (const [name, cell] of Object.entries(cells)) {
    progress(name);
    table.push([name, ...(await cell())]);
  }
  return table;
}

/** Without an archive, `truba backup` writes the file that is restored. */
async function backlog(store: string): Promise<string[]> {
  progress(`a backlog with the archive ${store}`);
  const folder = mkdtempSync(join(arena.directory, "backlog-"));
  const valueOf = numberedValues(4_000);
  const archive = await archiveOf(store, folder);
  const side = await served("", archive, ["--max-memory", `${limitBytes}`]);
  const { server } = side;
  const queue = side.db.queue("default");
  const startMs = performance.now();
  await times(backlogCount, (index) => queue.push(valueOf(index)));
  if (archive !== undefined) await side.archived();
  const fill = {
    seconds: (performance.now() - startMs) / 1_000,
    peakBytes: residentBytes(server.pid).peak,
  };
  const source = archive ?? join(folder, "backup");
  const backup =
    archive === undefined
      ? await command(server, "backup", source, "--address", `127.0.0.1:${server.port}`)
      : undefined;
  await arena.kill(server);
  await side.close();
  const data = join(folder, "restored");
  const restore = await command(server, "restore", source, "--data", data);
  await checkRestored(data, valueOf);
  rmSync(folder, { recursive: true });
  const cells = [fill, backup, restore].flatMap((phase) => {
    if (phase === undefined) return ["", ""];
    assert.ok(phase.peakBytes <= limitBytes, `${phase.peakBytes} bytes exceed the memory limit`);
    return [ranged([phase.seconds], "s"), ranged([phase.peakBytes / 2 ** 20], "MiB")];
  });
  return [store, ...cells];
}

async function checkRestored(data: string, valueOf: (index: number) => Buffer): Promise<void> {
  await using restored = await open(data);
  const copy = restored.queue("default");
  let found = 0;
  for (let after: number | undefined; found < backlogCount;) {
    const tasks = await copy.peek({ state: "waiting", count: 250, ...(after && { after }) });
    for (const task of tasks) assert.ok(valueOf(found++).equals(task.bytes()));
    after = must(tasks.at(-1), `only ${found} tasks were restored`).task;
  }
}

async function backlogTable(): Promise<Table> {
  const phases = ["Pushing 2 GB", "`truba backup`", "`truba restore`"];
  const table = [["Archive", ...phases.flatMap((phase) => [phase, "Its peak RSS"])]];
  for (const store of ["none", ...stores]) table.push(await backlog(store));
  return table;
}

/** 32 jobs at a time keep Node's thread pool busy, while 200 other tasks a second are pushed. */
async function busyRow(store: string): Promise<string[]> {
  progress(`a busy thread pool with the archive ${store}`);
  const folder = mkdtempSync(join(arena.directory, "busy-"));
  const side = await embedded(join(folder, "data"), await archiveOf(store, folder), true);
  const [hashes, mails] = [side.db.queue("hashes"), side.db.queue("mails")];
  await Promise.all([hashes.create(), mails.create()]);
  await hashes.pushMany(Array.from({ length: 1_000 }, () => "password"));
  await side.archived();
  const hash = promisify<string, string, number, object, Buffer>(scrypt);
  const worker = hashes.work({ concurrency: 32 }, async (task) => {
    await hash(task.text(), "salt", 64, { N: 65_536, maxmem: 2 ** 27 });
    await hashes.push("password");
  });
  const delays = monitorEventLoopDelay({ resolution: 1 });
  const lags: number[] = [];
  delays.enable();
  // Once a minute, the node also checks that its base exists.
  for (const endMs = performance.now() + 12_000 * seconds; performance.now() < endMs;) {
    await mails.pushMany(Array.from({ length: 10 }, (_, at) => orderOf(10 * lags.length + at)));
    lags.push(await side.lagSeconds());
    await sleep(50);
  }
  delays.disable();
  await worker.stop();
  await side.close();
  rmSync(folder, { recursive: true });
  const lag = percentile(new Float64Array(lags).toSorted(), 0.99);
  if (lag >= 2) process.exitCode = 1;
  return [
    store,
    ranged([lag], "s"),
    ranged([Math.max(...lags)], "s"),
    ranged([delays.percentile(99) / 1e6], "ms"),
  ];
}

async function busyTable(): Promise<Table> {
  const table = [["Archive", "p99 of the lag", "Greatest lag", "p99 of the event loop's delay"]];
  for (const store of stores) table.push(await busyRow(store));
  return table;
}

/** The backlog goes from a server into a directory, and from there into another server. */
async function exportTable(): Promise<Table> {
  const folder = mkdtempSync(join(arena.directory, "export-"));
  const [file, data] = [join(folder, "export.jsonl"), join(folder, "data")];
  const valueOf = numberedValues(4_000);
  const limited = ["--max-memory", `${limitBytes}`];
  const [source, target] = [
    await served("", undefined, limited),
    await served("", undefined, limited),
  ];
  await times(backlogCount, (index) => source.db.queue("default").push(valueOf(index)));
  const table = [["Command", "Time", "File", "Its peak RSS", "The server's"]];
  for (const [name, side] of [
    ["export", source],
    ["import"],
    ["export"],
    ["import", target],
  ] as const) {
    const place = side ? ["--address", `127.0.0.1:${side.server.port}`] : ["--data", data];
    progress(`${name} ${place[0]}`);
    const { seconds: took, peakBytes } = await command(source.server, name, file, ...place);
    const peaks = [peakBytes, ...(side ? [residentBytes(side.server.pid).peak] : [])];
    if (peaks.some((bytes) => bytes > limitBytes)) process.exitCode = 1;
    const [own = "", servers = ""] = peaks.map((bytes) => ranged([bytes / 2 ** 20], "MiB"));
    const size = ranged([statSync(file).size / 1e9], "GB");
    table.push([`\`${name} ${place[0]}\``, ranged([took], "s"), size, own, servers]);
  }
  await checkRestored(data, valueOf);
  assert.equal((await target.db.queue("default").count()).waiting, backlogCount);
  for (const side of [source, target]) await side.close();
  rmSync(folder, { recursive: true });
  return table;
}

try {
  const tables: Table[] = [];
  for (const name of names) tables.push(await parts[name]());
  report({ rounds, tables });
} finally {
  await s3?.[Symbol.asyncDispose]();
  await arena.close();
}
