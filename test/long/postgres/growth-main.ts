/**
 * Checks that a log's tables do not grow under load. Three `truba serve` share a PostgreSQL with
 * default settings. Half of the live data is records and half is tasks, and both are replaced all
 * the time. Every 90 s the instances are replaced in turn, with empty disks, a third by SIGKILL.
 *
 *     npm run build && node --import tsx test/long/postgres/growth-main.ts [--minutes 20] [--data 120]
 *
 * `--data` is in MB. It fails if the tables ever exceed 3 × the live data plus 256 MiB.
 */
import assert from "node:assert/strict";
import { randomBytes, randomInt } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { must } from "../../../src/base/assert.ts";
import { type Truba, connect } from "../../../src/index.ts";
import { eventually } from "../../support/checks.ts";
import { PostgresServer, noPostgres } from "../../support/postgres/postgres-server.ts";
import { type RunningProcess, begin } from "../../support/processes/program.ts";
import { TemporaryDirectory } from "../../support/resources.ts";

const valueBytes = 10_000;
/** Each step replaces this many records and this many tasks: 2 MB/s in total. */
const stepCount = 10;
const stepMs = 100;
const redeployEveryMs = 90_000;
const startMaxMs = 300_000;
const queues = ["{a}tasks", "{b}tasks", "{c}tasks", "{d}tasks"];

const { values } = parseArgs({
  options: { minutes: { type: "string", default: "20" }, data: { type: "string", default: "120" } },
});
const minutes = positive("minutes", 0.1, 10_000);
const liveBytes = positive("data", 1, 2_000) * 1e6;
/** The number of records, and also the number of tasks. */
const liveCount = Math.ceil(liveBytes / 2 / valueBytes / stepCount) * stepCount;
const boundBytes = 3 * liveBytes + 256 * 2 ** 20;

interface Instance {
  readonly server: RunningProcess;
  readonly folder: TemporaryDirectory;
  readonly db: Truba;
}

class Deployment implements AsyncDisposable {
  /** The instances that accept requests, oldest first. */
  readonly instances: Instance[] = [];
  replaced = 0;
  readonly #url: string;
  readonly #started: Omit<Instance, "db">[] = [];
  /** The load step in progress. */
  #step: Promise<void> | undefined;

  constructor(url: string) {
    this.#url = url;
  }

  async add(): Promise<void> {
    const folder = new TemporaryDirectory();
    const where = ["--data", folder.path, "--listen", "127.0.0.1:0", "--http", "off"];
    const server = begin(["serve", ...where, "--log", this.#url]);
    this.#started.push({ server, folder });
    const address = (): string | undefined => /ready on ([^,]+),/.exec(server.stdout)?.[1];
    const failure = (): string => `an instance did not start:\n${server.stderr}`;
    await eventually(
      () => address() !== undefined || server.child.exitCode !== null,
      failure,
      startMaxMs,
    );
    const db = await connect(must(address(), failure()), { discover: false, timeout: "2m" });
    this.instances.push({ server, folder, db });
  }

  /** Runs one step of the load on any instance. */
  step(work: (db: Truba) => Promise<void>): Promise<void> {
    return (this.#step = work(must(this.instances[randomInt(this.instances.length)]).db));
  }

  /** The oldest instance stores the checkpoints, so a kill may cut an upload off. */
  async replaceOldest(): Promise<void> {
    const { server, folder, db } = must(this.instances.shift());
    await this.#step;
    await db.close();
    // Kills replacements 0, 4, 8, … of every nine, so each position in a round gets its turn.
    const signal = (this.replaced++ % 9) % 4 === 0 ? "SIGKILL" : "SIGTERM";
    const { code, stderr } = await server.end(signal);
    assert.ok(signal === "SIGKILL" || code === 0, `an instance ended with ${code}:\n${stderr}`);
    folder[Symbol.dispose]();
    await this.add();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const { db } of this.instances) await db.close();
    for (const { server, folder } of this.#started) {
      await server.end("SIGKILL");
      folder[Symbol.dispose]();
    }
  }
}

function positive(name: keyof typeof values, min: number, max: number): number {
  const value = Number(values[name]);
  if (value >= min && value <= max) return value;
  console.error(`--${name} is ${values[name]}; it must be a number from ${min} to ${max}`);
  return process.exit(2);
}

/** The steps go through all records and all queues in turn. */
async function write(db: Truba, step: number, replaces: boolean): Promise<void> {
  const tasks = db.queue(must(queues[step % queues.length]));
  const fresh = (): Buffer[] => Array.from({ length: stepCount }, () => randomBytes(valueBytes));
  const keyOf = (n: number): string => `record ${(step * stepCount + n) % liveCount}`;
  await Promise.all([
    tasks.pushMany(fresh()),
    ...fresh().map((value, n) => db.records().set(keyOf(n), value)),
  ]);
  if (replaces) await Promise.all((await tasks.popMany(stepCount)).map((task) => task.ack()));
}

/** Bytes by table, with indexes and TOAST. */
async function tableBytes(database: PostgresServer): Promise<Record<string, number>> {
  const text =
    await database.sql(`SELECT json_object_agg(relname, pg_total_relation_size(oid))::text
    FROM pg_class WHERE relkind = 'r' AND relnamespace = 'truba'::regnamespace`);
  return JSON.parse(text) as Record<string, number>;
}

function mebibytes(bytes: number): string {
  return `${Math.round(bytes / 2 ** 20)} MiB`;
}

async function play(): Promise<void> {
  await using database = await PostgresServer.create();
  await using deployment = new Deployment(database.url);
  for (let n = 0; n < 3; n++) await deployment.add();
  for (const name of queues) await must(deployment.instances[0]).db.queue(name).create();
  let step = 0;
  for (; step < liveCount / stepCount; step++) {
    await deployment.step((db) => write(db, step, false));
    await sleep(stepMs / 4);
  }
  const firstStep = step;
  const startMs = performance.now();
  let endMs = startMs + minutes * 60_000;
  let maxBytes = 0;
  const every = async (ms: number, work: () => Promise<void>): Promise<void> => {
    for (
      let dueMs = startMs + ms;
      dueMs <= endMs;
      dueMs = Math.max(dueMs + ms, performance.now())
    ) {
      while (performance.now() < Math.min(dueMs, endMs)) await sleep(10);
      if (dueMs > endMs) return;
      await work().catch((error: unknown) => {
        endMs = 0;
        throw error;
      });
    }
  };
  const sample = async (): Promise<string> => {
    const tables = Object.entries(await tableBytes(database));
    const bytes = tables.reduce((sum, [, each]) => sum + each, 0);
    maxBytes = Math.max(maxBytes, bytes);
    return tables.map(([name, each]) => `${name} ${mebibytes(each)}`).join(", ");
  };
  const results = await Promise.allSettled([
    every(stepMs, () => deployment.step((db) => write(db, step++, true))),
    every(1_000, async () => void (await sample())),
    every(60_000, async () => console.log(`${await sample()}; maximum ${mebibytes(maxBytes)}`)),
    every(redeployEveryMs, async () => {
      for (let n = 0; n < 3; n++) await deployment.replaceOldest();
    }),
  ]);
  for (const result of results) if (result.status === "rejected") throw result.reason;
  await sample();
  await checkData(must(deployment.instances.at(-1)).db);
  const written = (step - firstStep) * stepCount * 2 * valueBytes;
  console.log(
    `tables: at most ${mebibytes(maxBytes)}, bound ${mebibytes(boundBytes)}; ${values.data} MB live, ${Math.round(written / 1e6)} MB written, ${deployment.replaced} instances replaced in ${minutes} minutes`,
  );
  assert.ok(maxBytes <= boundBytes, "the tables have exceeded the bound");
}

async function checkData(db: Truba): Promise<void> {
  let waiting = 0;
  for (const name of queues) waiting += (await db.queue(name).count()).waiting;
  assert.equal(waiting, liveCount, "waiting tasks");
  for (let n = 0; n < liveCount; n += 100)
    assert.equal((await db.records().get(`record ${n}`))?.value.length, valueBytes);
}

if (noPostgres === false) await play();
else console.log(`skipped: ${noPostgres}`);
