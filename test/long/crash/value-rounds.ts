/**
 * Rounds of kill -9 while values on disk are being compacted. Most kills come when a pack, an index
 * or the catalog is being written. After each, every acknowledged value reads back right (P1).
 */
import assert from "node:assert/strict";
import { watch } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { randomValue } from "../../../simulator/values/value-client.ts";
import { must } from "../../../src/base/assert.ts";
import { NodeFileSystem } from "../../../src/base/files/node-file-system.ts";
import { chance, randomBelow } from "../../../src/base/random.ts";
import { SeededRandom } from "../../../src/base/seeded-random.ts";
import { openCatalog } from "../../../src/values/files/catalog.ts";
import { main } from "../../support/build.ts";
import { Deadline } from "../../support/durations.ts";
import { type Client, Lost, fieldsOf, textOf } from "../../support/processes/client.ts";
import type { CrashOptions } from "./crash-rounds.ts";
import { ServerProcess, run, runServe, fourPartitions } from "../../support/processes/program.ts";
import { valuesEnvironment } from "../../support/value-options.ts";

const workersCount = 8;
const keysCount = 150;
const tasksCount = 50;
const noise = randomValue(new SeededRandom(1), 200_000);
const killPoints = [/\.pack$/, /-\d+\.idx$/, /\.val$/, /\.pack$/, /^catalog/];

export async function runValueRounds({
  rounds,
  seed,
  directory,
  onRound,
}: Omit<CrashOptions, "loadMaxSteps">) {
  const random = new SeededRandom(seed);
  const data = join(directory, "data");
  const environment = valuesEnvironment({ minBytes: 512, cacheBytes: 4_194_304 });
  const options = { data, main, environment, flags: fourPartitions };
  const workers = Array.from({ length: workersCount }, (_, id) => new Worker(id, random.u32()));
  const summary = { packs: 0, interruptedSteps: 0, valuesChecked: 0 };
  for (let round = 1; round <= rounds + 1; round++) {
    if (round % 4 === 0) await runServe(options, 300 + randomBelow(random, 700));
    await using server = await ServerProcess.start(options);
    const counts = await Promise.all(workers.map((worker) => worker.check(server)));
    summary.valuesChecked += counts.reduce((sum, count) => sum + count);
    if (round > rounds) break;
    const point = must(killPoints[(round - 1) % killPoints.length]);
    const afterMs = randomBelow(random, chance(random, 0.7) ? 2 : 200);
    let isReached = false;
    const watcher = watch(join(data, "wal"), (_, name) => {
      if (isReached || !point.test(name ?? "")) return;
      isReached = true;
      if (afterMs === 0) server.signal("SIGKILL");
      else void sleep(afterMs).then(() => server.signal("SIGKILL"));
    });
    using _ = new Deadline(120_000, () => server.signal("SIGKILL"));
    await Promise.all(workers.map((worker) => worker.load(server))).finally(() => watcher.close());
    const { signal, stderr } = await server.ended;
    assert.ok(
      isReached && signal === "SIGKILL",
      `round ${round} never reached ${point}:\n${stderr}`,
    );
    const { nextPack, leftovers, files } = openCatalog(new NodeFileSystem(), join(data, "wal"));
    summary.packs = nextPack - 1;
    if (leftovers.length > 0 || files.some(({ hasLogName }) => hasLogName))
      summary.interruptedSteps++;
    onRound(
      `round ${round}: killed ${afterMs} ms after ${point}, leaving [${leftovers.join(" ")}]`,
    );
  }
  const verified = await run(["verify", "--data", data]);
  assert.equal(verified.code, 0, verified.stdout + verified.stderr);
  return summary;
}

/** Owns some records and a queue, and has one write in flight. Values are known by number. */
class Worker {
  readonly #name: string;
  readonly #random: SeededRandom;
  #state = { records: Array<number>(keysCount).fill(0), tasks: [] as number[] };
  /** The state if the unanswered write was applied. */
  #pending = this.#state;

  constructor(id: number, seed: number) {
    this.#name = `worker-${id}`;
    this.#random = new SeededRandom(seed);
  }

  /** Writes until the connection ends. */
  async load(server: ServerProcess): Promise<void> {
    try {
      using client = await server.connect();
      for (;;) await this.#step(client);
    } catch (error) {
      if (!(error instanceof Lost) && !/ECONNRE/.test(String(error))) throw error;
    }
  }

  /** Returns the number of values. */
  async check(server: ServerProcess): Promise<number> {
    using client = await server.connect();
    await client.call("QUEUE.CREATE", this.#name, "MAXDELIVERIES", "0", "IFABSENT");
    const gets = this.#state.records.map((_, key) => ["GET", `${this.#name}.${key}`]);
    const records = (await Promise.all(client.pipeline(gets))).map(numberOf);
    const listed = tasksOf(await client.call("QUEUE.PEEK", this.#name, "COUNT", "100"));
    const found = { records, tasks: listed.map((task) => numberOf(task.get("payload") ?? null)) };
    if (JSON.stringify(found) !== JSON.stringify(this.#pending))
      assert.deepEqual(found, this.#state);
    this.#state = this.#pending = found;
    return records.filter(Boolean).length + listed.length;
  }

  async #step(client: Client): Promise<void> {
    const { records, tasks } = this.#state;
    const number = 1 + randomBelow(this.#random, 2 ** 30);
    let words: (string | Buffer)[];
    if (chance(this.#random, 0.7)) {
      const key = Math.floor(keysCount * (this.#random.u32() / 2 ** 32) ** 3);
      this.#pending = { records: records.with(key, number), tasks };
      words = ["SET", `${this.#name}.${key}`, valueOf(number)];
    } else if (tasks.length < tasksCount) {
      this.#pending = { records, tasks: [...tasks, number] };
      words = ["QUEUE.PUSH", this.#name, valueOf(number)];
    } else {
      const task = must(tasksOf(await client.call("QUEUE.POP", this.#name))[0]);
      assert.equal(numberOf(must(task.get("payload"))), tasks[0]);
      this.#pending = { records, tasks: tasks.slice(1) };
      words = [
        "QUEUE.ACK",
        this.#name,
        ...["task", "lease"].map((name) => textOf(must(task.get(name)))),
      ];
    }
    assert.doesNotMatch(textOf(await client.call(...words)), /^-/);
    this.#state = this.#pending;
  }
}

type Reply = Awaited<ReturnType<Client["call"]>>;

function valueOf(number: number): Buffer {
  const value = Buffer.from(noise.subarray(number % 100_003).subarray(0, 100 + (number % 80_000)));
  value.writeUInt32LE(number);
  return value;
}

/** Checks every byte. 0 stands for no value. */
function numberOf(reply: Reply): number {
  if (reply === null) return 0;
  if (!Buffer.isBuffer(reply)) assert.fail(textOf(reply));
  assert.ok(valueOf(reply.readUInt32LE()).equals(reply), "a value has wrong bytes");
  return reply.readUInt32LE();
}

function tasksOf(reply: Reply) {
  return (fieldsOf(reply).get("tasks") as Reply[]).map(fieldsOf);
}
