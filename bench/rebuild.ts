/**
 * Six spread nodes under a steady load lose one node, and replace its replicas without help. The
 * time is compared with that of copying the lost bytes: from a file, over TCP, to a synced file.
 *
 *     node --import tsx bench/rebuild.ts [--quick] [--gigabytes N] [--load MB_PER_SECOND] [--dir DIR]
 *
 * The time counts from the end of `--rebuild-after`, which is shortened. Exits with code 1 if the
 * cluster is not healthy after ten minutes, or has lost a record.
 */
import { once } from "node:events";
import { createReadStream, createWriteStream, rmSync } from "node:fs";
import { type AddressInfo, type Socket, connect as dial, createServer } from "node:net";
import { join } from "node:path";
import { pipeline } from "node:stream/promises";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { must } from "../src/base/assert.ts";
import { connect, type Truba } from "../src/index.ts";
import { CpuWatch, describeMachine, directoryBytes, spread } from "./measure.ts";
import { Arena, type RunningServer } from "./servers.ts";
import { SpreadCluster } from "./spread-cluster.ts";
import { machineReport, markdownTable, mebibytes } from "./table.ts";

const VALUE_BYTES = 20_000;
const REBUILD_AFTER_S = 10;
const REBUILD_MAX_S = 600;
const COPY_ROUNDS = 5;
/** The load sends its writes in this many steps a second. */
const STEPS = 10;

const { values } = parseArgs({
  options: {
    quick: { type: "boolean", default: false },
    gigabytes: { type: "string" },
    load: { type: "string", default: "4" },
    dir: { type: "string" },
  },
});
const count = (Number(values.gigabytes ?? (values.quick ? 0.05 : 2)) * 1e9) / VALUE_BYTES;

/** Records that are overwritten in turn, each with the number of its last write. */
class Load {
  readonly #db: Truba;
  #written = 0;

  constructor(db: Truba) {
    this.#db = db;
  }

  get writtenBytes(): number {
    return this.#written * VALUE_BYTES;
  }

  async write(length: number): Promise<void> {
    const records = this.#db.records();
    const numbers = Array.from({ length }, () => this.#written++);
    await Promise.all(numbers.map((at) => records.set(`k${at % count}`, valueOf(at))));
  }

  async keepWriting(bytesPerSecond: number, signal: AbortSignal): Promise<void> {
    const length = Math.ceil(bytesPerSecond / VALUE_BYTES / STEPS);
    while (!signal.aborted) await Promise.all([this.write(length), sleep(1_000 / STEPS)]);
  }

  /** Reads every hundredth record. Throws if one lacks its last write. */
  async verify(): Promise<void> {
    for (let at = this.#written - count; at < this.#written; at += 100) {
      const record = await this.#db.records().get(`k${at % count}`);
      if (record === undefined || !valueOf(at).equals(record.value))
        throw new Error(`record k${at % count} has lost write ${at}`);
    }
  }
}

function valueOf(number: number): Buffer {
  return Buffer.alloc(VALUE_BYTES, `${number} `);
}

async function secondsUntilHealthy(cluster: SpreadCluster, lost: RunningServer): Promise<number> {
  const startMs = performance.now();
  const seconds = (): number => (performance.now() - startMs) / 1_000;
  while (!(await cluster.isWholeWithout(lost))) {
    if (seconds() > REBUILD_MAX_S) throw new Error(`not healthy after ${REBUILD_MAX_S} s`);
    await sleep(250);
  }
  return seconds();
}

async function copySeconds(source: string, target: string): Promise<number> {
  const server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  const startMs = performance.now();
  const accepted = once(server, "connection") as Promise<[Socket]>;
  await Promise.all([
    pipeline(createReadStream(source, { highWaterMark: 1_048_576 }), dial(port, "127.0.0.1")),
    accepted.then(([socket]) => pipeline(socket, createWriteStream(target, { flush: true }))),
  ]);
  const seconds = (performance.now() - startMs) / 1_000;
  server.close();
  rmSync(target);
  return seconds;
}

async function medianCopySeconds(directory: string, bytes: number): Promise<string> {
  const source = join(directory, "source");
  const pieces = Array.from({ length: Math.ceil(bytes / VALUE_BYTES) }).fill(valueOf(0));
  await pipeline(pieces, createWriteStream(source, { flush: true }));
  const times: number[] = [];
  for (let round = 0; round < COPY_ROUNDS; round++)
    times.push(await copySeconds(source, join(directory, "target")));
  const { median, min, max } = spread(times);
  return `${median.toFixed(1)} s [${min.toFixed(1)}-${max.toFixed(1)}]`;
}

const arena = new Arena(values.dir);
try {
  console.log(`${machineReport(describeMachine(arena.directory))}\n`);
  const noRecords = { seed: 0, count: 0, valueBytes: 0 };
  const flags = ["--rebuild-after", `${REBUILD_AFTER_S}s`];
  const cluster = await SpreadCluster.grow(arena, 6, noRecords, flags);
  const [first, ...others] = cluster.servers;
  const lost = must(others.pop());
  const survivors = [must(first), ...others];
  await using db = await connect(`127.0.0.1:${must(first).port}`, { timeout: "2m" });
  const load = new Load(db);
  while (load.writtenBytes < count * VALUE_BYTES) await load.write(250);
  const lostBytes = must((await cluster.heldBytes()).at(-1));
  const stop = new AbortController();
  const writing = load.keepWriting(Number(values.load) * 1e6, stop.signal);
  await arena.kill(lost);
  await sleep(REBUILD_AFTER_S * 1_000);
  const cpu = new CpuWatch(undefined);
  const writtenBefore = load.writtenBytes;
  const seconds = await secondsUntilHealthy(cluster, lost);
  const loadRate = (load.writtenBytes - writtenBefore) / seconds / 1e6;
  const busyPercent = cpu.read().other;
  stop.abort();
  await writing;
  await load.verify();
  const diskBytes = Math.max(...survivors.map(({ data }) => directoryBytes(data)));
  await cluster.remove(arena);
  const rows = [
    ["figure", "value"],
    ["data; of it on the lost node", `${mebibytes(count * VALUE_BYTES)}; ${mebibytes(lostBytes)}`],
    ["rebuild", `${seconds.toFixed(1)} s`],
    ["copy of the lost bytes", await medianCopySeconds(arena.directory, lostBytes)],
    ["writes during the rebuild", `${loadRate.toFixed(1)} MB/s`],
    ["CPU during the rebuild", `${busyPercent.toFixed(0)} % of one core`],
    ["largest directory afterwards", mebibytes(diskBytes)],
  ];
  console.log(markdownTable(rows));
} finally {
  await arena.close();
}
