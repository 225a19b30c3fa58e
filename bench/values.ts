/**
 * Data far beyond memory on one node with `--max-memory 512MiB`. See README.md for the method.
 *
 *     node --import tsx bench/values.ts [--only tasks,stragglers,records] [--gigabytes 5]
 *                                       [--bytes 50000] [--quick] [--dir DIR]
 *
 * Exits with code 1 if a value is wrong, or memory or value files exceed their bounds.
 */
import assert from "node:assert/strict";
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { must } from "../src/base/assert.ts";
import { type Truba, connect } from "../src/index.ts";
import { residentBytes, writtenBytes } from "../test/support/processes/process-usage.ts";
import { numberedValues, times } from "./harness/large-values.ts";
import { describeMachine, processorSeconds } from "./harness/measure.ts";
import { RespClient } from "./harness/resp-client.ts";
import { Arena, type RunningServer } from "./harness/servers.ts";
import { grouped, machineReport, markdownTable, mebibytes } from "./harness/table.ts";

const LIMIT_BYTES = 512 * 2 ** 20;
const SAMPLE_MS = 100;
const REST_MS = 5_000;

const { values: flags } = parseArgs({
  options: {
    only: { type: "string", default: "tasks,stragglers,records" },
    gigabytes: { type: "string", default: "5" },
    bytes: { type: "string", default: "50000" },
    quick: { type: "boolean", default: false },
    dir: { type: "string" },
  },
});
const valueBytes = Number(flags.bytes);
const count = Math.round(((flags.quick ? 0.3 : Number(flags.gigabytes)) * 1e9) / valueBytes);
if (!(valueBytes >= 512 && count >= 1))
  throw new Error(
    `--bytes is ${flags.bytes} and --gigabytes ${flags.gigabytes}; they must be at least 512, and above 0`,
  );
const valueOf = numberedValues(valueBytes);
const rows = [
  [
    "phase",
    "seconds",
    "values/s",
    "CPU",
    "written",
    "peak RSS",
    "peak of files - 2 × live",
    "files at the end",
  ],
];

class Trial {
  readonly #arena: Arena;
  readonly #name: string;
  #running: { server: RunningServer; db: Truba; probe: RespClient } | undefined;

  constructor(arena: Arena, name: string) {
    this.#arena = arena;
    this.#name = name;
  }

  get db(): Truba {
    return must(this.#running).db;
  }

  async start(): Promise<void> {
    const server = await this.#arena.start("truba", this.#running?.server.data, [
      "--max-memory",
      `${LIMIT_BYTES}`,
    ]);
    const db = await connect(`127.0.0.1:${server.port}`);
    this.#running = { server, db, probe: await RespClient.connect(server.port) };
  }

  async restart(): Promise<void> {
    await this.#arena.kill(await this.#disconnect());
    const startedMs = performance.now();
    await this.start();
    rows.push([
      `${this.#name}: start after kill -9`,
      ((performance.now() - startedMs) / 1_000).toFixed(1),
    ]);
  }

  async end(): Promise<void> {
    await this.#arena.remove(await this.#disconnect());
  }

  /** `handled` is the number of values that `work` writes or reads. */
  async phase(name: string, handled: number, work: () => Promise<unknown>): Promise<void> {
    const { pid } = must(this.#running).server;
    const before = { ms: performance.now(), cpu: processorSeconds(pid), bytes: writtenBytes(pid) };
    const working = work().then(() => performance.now());
    let excessBytes = -Infinity;
    let endMs: number | undefined;
    while (endMs === undefined) {
      endMs = await Promise.race([working, sleep(SAMPLE_MS, undefined)]);
      const liveBytes = await this.#liveBytes();
      excessBytes = Math.max(excessBytes, this.fileBytes - 2 * liveBytes);
    }
    const seconds = (endMs - before.ms) / 1_000;
    const { peak } = residentBytes(pid);
    if (Math.max(peak, excessBytes) > LIMIT_BYTES) process.exitCode = 1;
    rows.push([
      `${this.#name}: ${name}`,
      seconds.toFixed(1),
      handled === 0 ? "" : grouped(handled / seconds),
      `${((100 * (processorSeconds(pid) - before.cpu)) / seconds).toFixed(1)} %`,
      handled === 0
        ? ""
        : `${((writtenBytes(pid) - before.bytes) / handled / valueBytes).toFixed(2)} ×`,
      ...[peak, excessBytes, this.fileBytes].map(mebibytes),
    ]);
    process.stderr.write(`${rows.at(-1)?.join("  ")}\n`);
  }

  /** Everything in the log's directory but its segments and spares. */
  get fileBytes(): number {
    const directory = join(must(this.#running).server.data, "wal");
    return readdirSync(directory)
      .filter((name) => !/\.wal$|^spare-/.test(name))
      .reduce(
        (sum, name) =>
          sum + (statSync(join(directory, name), { throwIfNoEntry: false })?.size ?? 0),
        0,
      );
  }

  async #liveBytes(): Promise<number> {
    const info = String(await must(this.#running).probe.ask("INFO"));
    return Number(must(/truba_values_live_bytes:(\d+)/.exec(info))[1]);
  }

  async #disconnect(): Promise<RunningServer> {
    const { server, db, probe } = must(this.#running);
    probe.close();
    await db.close();
    return server;
  }
}

/** Fills a queue and drains it. With `staysEvery`, such tasks go to a queue that is not drained. */
async function tasks(trial: Trial, staysEvery = Infinity): Promise<void> {
  const stayCount = Math.floor(count / staysEvery);
  const seen = new Set<number>();
  const take = async (name: string): Promise<void> => {
    const task = must(await trial.db.queue(name).pop(), "a task is lost");
    const number = Buffer.from(task.value.subarray(0, 4)).readUInt32LE();
    assert.ok(valueOf(number).equals(task.value) && !seen.has(number), `task ${number} is wrong`);
    seen.add(number);
    await task.ack();
  };
  for (const name of ["work", "stays"]) await trial.db.queue(name).create();
  await trial.phase("push", count, () =>
    times(count, (index) =>
      trial.db.queue((index + 1) % staysEvery === 0 ? "stays" : "work").push(valueOf(index)),
    ),
  );
  await trial.restart();
  await trial.phase("pop and check", count - stayCount, () =>
    times(count - stayCount, () => take("work")),
  );
  await trial.phase("rest", 0, () => sleep(REST_MS));
  if (stayCount === 0)
    return assert.ok(trial.fileBytes < valueBytes, "the drained queue keeps files");
  await trial.restart();
  await times(stayCount, () => take("stays"));
}

async function records(trial: Trial): Promise<void> {
  const newest = new Uint32Array(count);
  // One connection applies its writes of a key in order.
  const set = (key: number, number: number) =>
    trial.db.records().set(`key-${key}`, valueOf((newest[key] = number)));
  await trial.phase("fill", count, () => times(count, (key) => set(key, key)));
  for (const round of [1, 2, 3])
    await trial.phase(`overwrite ${round}`, count, () =>
      times(count, (index) => set(Math.floor(Math.random() * count), round * count + index)),
    );
  await trial.restart();
  await trial.phase("get and check", count, () =>
    times(count, async (key) => {
      const { value } = must(await trial.db.records().get(`key-${key}`), `record ${key} is lost`);
      assert.ok(valueOf(must(newest[key])).equals(value), `record ${key} is wrong`);
    }),
  );
  await trial.phase("rest", 0, () => sleep(REST_MS));
}

const scenarios = new Map([
  ["tasks", (trial: Trial) => tasks(trial)],
  ["stragglers", (trial: Trial) => tasks(trial, 1_000)],
  ["records", records],
]);
const chosen = flags.only.split(",").map((name) => {
  const run = scenarios.get(name);
  if (run === undefined)
    throw new Error(`--only has "${name}"; known are ${[...scenarios.keys()].join(", ")}`);
  return { name, run };
});
const arena = new Arena(flags.dir);
try {
  process.stdout.write(`${machineReport(describeMachine(arena.directory))}\n\n`);
  for (const { name, run } of chosen) {
    const trial = new Trial(arena, name);
    await trial.start();
    await run(trial).finally(() => trial.end());
  }
  process.stdout.write(`${markdownTable(rows)}\n`);
} finally {
  await arena.close();
}
