/**
 * Six spread nodes under a steady load lose one node, and replace its replicas without help. The
 * time is compared with that of copying the lost bytes: from a file, over TCP, to a synced file.
 *
 *     node --import tsx bench/rebuild.ts [--quick] [--rounds N] [--gigabytes N] [--dir DIR]
 *       [--load MB_PER_SECOND]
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
import { CpuWatch, describeMachine, directoryBytes } from "./harness/measure.ts";
import { Arena, type RunningServer } from "./harness/servers.ts";
import { SpreadCluster } from "./harness/spread-cluster.ts";
import { machineReport, markdownTable, mebibytes, spreadText } from "./harness/table.ts";

const VALUE_BYTES = 20_000;
const REBUILD_AFTER_S = 10;
const REBUILD_MAX_S = 600;
/** The load sends its writes in this many steps a second. */
const STEPS = 10;

const { values } = parseArgs({
  options: {
    quick: { type: "boolean", default: false },
    rounds: { type: "string" },
    gigabytes: { type: "string" },
    load: { type: "string", default: "4" },
    dir: { type: "string" },
  },
});
const count = (Number(values.gigabytes ?? (values.quick ? 0.05 : 2)) * 1e9) / VALUE_BYTES;
const roundsCount = Number(values.rounds ?? (values.quick ? 1 : 5));
if (!(roundsCount >= 1)) throw new Error(`--rounds must be 1 or more, not "${values.rounds}"`);

interface Rebuild {
  readonly lostBytes: number;
  readonly seconds: number;
  /** Megabytes a second. */
  readonly loadRate: number;
  readonly busyPercent: number;
  /** The largest data directory afterwards. */
  readonly diskBytes: number;
}

interface Round extends Rebuild {
  readonly copySeconds: number;
}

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

async function copySecondsOf(directory: string, bytes: number): Promise<number> {
  const [source, target] = [join(directory, "source"), join(directory, "target")];
  const pieces = Array.from({ length: Math.ceil(bytes / VALUE_BYTES) }).fill(valueOf(0));
  await pipeline(pieces, createWriteStream(source, { flush: true }));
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
  for (const file of [source, target]) rmSync(file);
  return seconds;
}

/** Fills a new cluster, kills one node, and removes the cluster after its rebuild. */
async function rebuild(arena: Arena): Promise<Rebuild> {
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
  for (const { data } of cluster.servers) rmSync(data, { recursive: true });
  return { lostBytes, seconds, loadRate, busyPercent, diskBytes };
}

function report(rounds: readonly Round[]): string {
  const text = (figure: (round: Round) => number, digits = 1): string =>
    spreadText(rounds.map(figure), digits);
  return markdownTable([
    [`${mebibytes(count * VALUE_BYTES)} of data`, "median [min-max]"],
    ["on the lost node, MiB", text(({ lostBytes }) => lostBytes / 2 ** 20, 0)],
    ["rebuild, s", text(({ seconds }) => seconds)],
    ["copy of the lost bytes, s", text(({ copySeconds }) => copySeconds)],
    ["rebuild ÷ copy", text(({ seconds, copySeconds }) => seconds / copySeconds)],
    ["writes during the rebuild, MB/s", text(({ loadRate }) => loadRate)],
    ["CPU during the rebuild, % of a core", text(({ busyPercent }) => busyPercent, 0)],
    ["largest directory afterwards, MiB", text(({ diskBytes }) => diskBytes / 2 ** 20, 0)],
  ]);
}

const arena = new Arena(values.dir);
try {
  console.log(`${machineReport(describeMachine(arena.directory))}\n`);
  const rounds: Round[] = [];
  while (rounds.length < roundsCount) {
    console.error(`round ${rounds.length + 1} of ${roundsCount}`);
    const rebuilt = await rebuild(arena);
    const copySeconds = await copySecondsOf(arena.directory, rebuilt.lostBytes);
    rounds.push({ ...rebuilt, copySeconds });
  }
  console.log(report(rounds));
} finally {
  await arena.close();
}
