/**
 * The cost of one embedded instance on PostgreSQL: while it is idle, and when it starts with an
 * empty folder. The database is the benchmark's own. See "An instance on PostgreSQL" in README.md.
 *
 *     npm run build && node --import tsx bench/postgres-instance.ts [--rounds 5] [--data 0,10,100]
 */
import { fork } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { readFileSync, readdirSync, rmSync } from "node:fs";
import { type AddressInfo, connect, createServer } from "node:net";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { must } from "../src/base/assert.ts";
import { silentLogger } from "../src/base/logger.ts";
import { loadLibrary } from "../test/support/build.ts";
import { PostgresServer, sql, urlOf } from "../test/support/postgres/postgres-server.ts";
import { describeMachine, spread } from "./harness/measure.ts";
import { grouped, machineReport, markdownTable } from "./harness/table.ts";

const valueBytes = 1_000;
const idleSeconds = 3;

const { values } = parseArgs({
  options: {
    rounds: { type: "string", default: "5" },
    data: { type: "string", default: "0,10,100" },
    /** Internal: makes a child process run as an idle instance on this address. */
    idle: { type: "string" },
    folder: { type: "string" },
  },
});
const rounds = Number(values.rounds);
const megabytes = values.data.split(",").map(Number);
const { open } = await loadLibrary();

/** Passes connections on to the database, and counts bytes and answered statements. */
async function countingProxy(port: number) {
  const counts = { bytes: 0, statements: 0 };
  // ReadyForQuery, outside a transaction.
  const ready = Buffer.from("Z\0\0\0\x05I", "latin1");
  const server = createServer({ noDelay: true }, (near) => {
    const far = connect({ port, host: "127.0.0.1", noDelay: true });
    near.on("data", (chunk) => (counts.bytes += chunk.length)).on("error", () => far.destroy());
    far.on("error", () => near.destroy());
    far.on("data", (chunk) => {
      counts.bytes += chunk.length;
      if (chunk.includes(ready)) counts.statements++;
    });
    near.pipe(far).pipe(near);
  });
  await once(server.listen(0, "127.0.0.1").unref(), "listening");
  return { counts, url: urlOf([(server.address() as AddressInfo).port]) };
}

/** Processor time of all threads of a process, with the scheduler's resolution. */
function processorMs(pid: number): number {
  return readdirSync(`/proc/${pid}/task`)
    .map((task) => Number.parseInt(readFileSync(`/proc/${pid}/task/${task}/schedstat`, "latin1")))
    .reduce((sum, ns) => sum + ns / 1e6, 0);
}

async function idleCost(database: PostgresServer): Promise<string> {
  const { counts, url } = await countingProxy(database.port);
  const child = fork(import.meta.filename, ["--idle", url, "--folder", database.folder]);
  try {
    await once(child, "message", { signal: AbortSignal.timeout(60_000) });
    await sleep(idleSeconds * 1_000);
    const backends = await database.sql(
      "SELECT string_agg(pid::text, ',') FROM pg_stat_activity WHERE application_name = 'truba'",
    );
    const read = async (): Promise<number[]> => [
      performance.now() / 1_000,
      counts.statements,
      counts.bytes,
      processorMs(must(child.pid)),
      backends.split(",").reduce((sum, pid) => sum + processorMs(Number(pid)), 0),
      Number(await database.sql("SELECT pg_current_wal_insert_lsn() - '0/0'")),
    ];
    const samples: number[][] = [];
    for (let round = 0; round < rounds; round++) {
      const before = await read();
      await sleep(idleSeconds * 1_000);
      const [seconds = 1, ...used] = (await read()).map((value, at) => value - must(before[at]));
      samples.push(used.map((value) => value / seconds));
    }
    const names = [
      "statements",
      "bytes on the wire",
      "ms of the instance's CPU",
      "ms of the database's CPU",
      "bytes of WAL",
    ];
    const rows = names.map((name, at) => [
      name,
      spread(samples.map((sample) => must(sample[at]))).median.toFixed(1),
    ]);
    return markdownTable([["An idle instance", "per second"], ...rows]);
  } finally {
    child.kill("SIGKILL");
  }
}

/** Writes the records, and as many bytes into a plain table, in rows of 1 MB. */
async function fill(database: PostgresServer, schema: string, size: number): Promise<void> {
  const folder = join(database.folder, "filler");
  {
    await using db = await open(folder, {
      log: database.url,
      logSchema: schema,
      logger: silentLogger,
    });
    for (let mb = 0; mb < size; mb++) {
      const keys = Array.from({ length: 1e6 / valueBytes }, (_, n) => `record ${mb} ${n}`);
      await Promise.all(keys.map((key) => db.records().set(key, randomBytes(valueBytes))));
    }
  }
  rmSync(folder, { recursive: true });
  await database.sql(`CREATE TABLE ${schema}_plain (piece bytea);
    ALTER TABLE ${schema}_plain ALTER piece SET STORAGE EXTERNAL;
    INSERT INTO ${schema}_plain SELECT repeat('x', 1000000)::bytea FROM generate_series(1, ${size})`);
}

async function coldStart(database: PostgresServer, size: number): Promise<string[]> {
  const schema = `state_${size}`;
  await fill(database, schema, size);
  const folder = join(database.folder, "cold");
  const start = async (log: string): Promise<number> => {
    const startMs = performance.now();
    const db = await open(folder, { log, logSchema: schema, logger: silentLogger });
    const ms = performance.now() - startMs;
    await db.close();
    rmSync(folder, { recursive: true });
    return ms;
  };
  const copy = async (url: string): Promise<number> => {
    const startMs = performance.now();
    await sql(url, `COPY ${schema}_plain TO STDOUT (FORMAT binary)`);
    return performance.now() - startMs;
  };
  // The first start may store a checkpoint that was still due. The second is counted.
  await start(database.url);
  const { counts, url } = await countingProxy(database.port);
  await start(url);
  const { bytes } = counts;
  await copy(url);
  const copiedBytes = counts.bytes - bytes;
  const [starts, copies]: [number[], number[]] = [[], []];
  for (let round = 0; round < rounds; round++) {
    starts.push(await start(database.url));
    copies.push(await copy(database.url));
  }
  const ratios = starts.map((ms, round) => ms / must(copies[round]));
  const { median, min, max } = spread(starts);
  return [
    `${size} MB`,
    `${grouped(median)} ms (${grouped(min)} to ${grouped(max)})`,
    `${grouped(spread(copies).median)} ms`,
    spread(ratios).median.toFixed(1),
    `${(bytes / 1e6).toFixed(2)} MB`,
    size === 0 ? "" : (bytes / copiedBytes).toFixed(2),
  ];
}

if (values.idle !== undefined) {
  await open(join(must(values.folder), "idle"), { log: values.idle, logger: silentLogger });
  process.once("disconnect", () => process.exit()).send?.("open");
} else if (![rounds - 1, ...megabytes].every((value) => Number.isInteger(value) && value >= 0)) {
  console.error("--rounds must be 1 or more, and --data whole numbers of MB such as 0,10,100");
  process.exitCode = 2;
} else {
  await using database = await PostgresServer.create();
  console.log(machineReport(describeMachine(database.folder)));
  console.log(`\n${await idleCost(database)}\n`);
  const rows = [["Cold start", "open", "COPY", "× COPY", "transferred", "× COPY"]];
  for (const size of new Set(megabytes)) rows.push(await coldStart(database, size));
  console.log(markdownTable(rows));
}
