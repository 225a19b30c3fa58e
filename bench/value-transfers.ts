/**
 * Data far beyond memory on three nodes with `--max-memory 512MiB`: the rebuild of a wiped node,
 * then a backup into PostgreSQL and back. See README.md for the method.
 *
 *     node --import tsx bench/value-transfers.ts [--gigabytes 5] [--bytes 50000] [--rounds 5]
 *
 * Exits with code 1 if a value is wrong, or a node exceeds its memory limit.
 */
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { must } from "../src/base/assert.ts";
import { type Truba, connect } from "../src/index.ts";
import type { NodeStatus } from "../src/protocol/node-status.ts";
import { PostgresServer } from "../test/support/postgres/postgres-server.ts";
import { ProcessCluster } from "../test/support/processes/cluster.ts";
import { residentBytes } from "../test/support/processes/process-usage.ts";
import { ServerProcess, anyPort, begin } from "../test/support/processes/program.ts";
import { TemporaryDirectory } from "../test/support/resources.ts";
import { copyAndSync, numberedValues, times } from "./harness/large-values.ts";
import { spread } from "./harness/measure.ts";
import { mebibytes } from "./harness/table.ts";

const LIMIT_BYTES = 512 * 2 ** 20;
const WRITERS = 4;

const { values: given } = parseArgs({
  options: {
    gigabytes: { type: "string", default: "5" },
    bytes: { type: "string", default: "50000" },
    rounds: { type: "string", default: "5" },
  },
});
const totalBytes = Number(given.gigabytes) * 1e9;
const count = Math.round(totalBytes / Number(given.bytes));
const valueOf = numberedValues(Number(given.bytes));
const flags = ["--max-memory", `${LIMIT_BYTES}`, "--wal-segment-bytes", "64MiB"];
/** The number of the value that each record must have. */
const numbers = Array.from({ length: count }, (_, key) => key);

const clientOf = ({ address }: ServerProcess) =>
  connect(address, { discover: false, timeout: "2m" });
const write = (db: Truba, key: number) => db.records().set(`k${key}`, valueOf(must(numbers[key])));

async function timed(title: string, work: () => Promise<unknown>): Promise<number> {
  const startMs = performance.now();
  await work();
  const seconds = (performance.now() - startMs) / 1_000;
  console.log(`${title}: ${seconds.toFixed(1)} s`);
  return seconds;
}

/** Without the time limit of the tests, which a restore of gigabytes can exceed. */
async function command(...words: string[]): Promise<void> {
  const { code, stderr } = await begin(words, { input: "" }).ended;
  assert.deepEqual([code, stderr], [0, ""]);
}

async function statusOf({ url }: ServerProcess): Promise<NodeStatus> {
  return (await (await fetch(`${url}/v1/status`)).json()) as NodeStatus;
}

function checkMemory(nodes: readonly ServerProcess[]): void {
  const peaks = nodes.map(({ pid }) => residentBytes(pid).peak);
  console.log(`  peak memory: ${peaks.map(mebibytes).join(", ")}`);
  if (peaks.some((bytes) => bytes > LIMIT_BYTES)) process.exitCode = 1;
}

/** Resolves with the rate at which random records were overwritten during `work`. */
async function underLoad(db: Truba, work: () => Promise<unknown>): Promise<number> {
  const load = { isOver: false, writes: 0 };
  const writers = Array.from({ length: WRITERS }, async (_, writer) => {
    for (; !load.isOver; load.writes++) {
      const key = writer + WRITERS * Math.floor(Math.random() * Math.floor(count / WRITERS));
      numbers[key] = must(numbers[key]) + count;
      await write(db, key);
    }
  });
  const startMs = performance.now();
  await Promise.all([work().finally(() => (load.isOver = true)), ...writers]);
  const rate = (1_000 * load.writes) / (performance.now() - startMs);
  console.log(`  ${Math.round(rate)} writes a second`);
  return rate;
}

/** Reads every value from this node's own storage. */
async function checkValues(node: ServerProcess): Promise<void> {
  await using db = await clientOf(node);
  await timed("  reading every value", () =>
    times(count, async (key) => {
      const { value } = must(await db.records().get(`k${key}`));
      assert.ok(valueOf(must(numbers[key])).equals(value), `record ${key} is wrong`);
    }),
  );
  const { hits, misses, damaged, repaired } = must((await statusOf(node)).values);
  assert.deepEqual([hits + misses >= count, damaged, repaired], [true, 0, 0]);
}

/** Kills the node twice, each time when it has received a quarter of the data. */
async function rebuild(node: ServerProcess): Promise<void> {
  await node.kill();
  rmSync(node.data, { recursive: true });
  let receivedBytes = 0;
  for (const endBytes of [totalBytes / 4, totalBytes / 4, Infinity]) {
    await node.start();
    let status = await statusOf(node);
    for (; !status.ready && (status.values?.receivedBytes ?? 0) < endBytes; await sleep(200))
      status = await statusOf(node);
    receivedBytes += must(status.values).receivedBytes;
    if (endBytes === Infinity) break;
    assert.ok(!status.ready, "the transfer has ended before the kill");
    checkMemory([node]);
    await node.kill();
  }
  console.log(`  received ${(receivedBytes / totalBytes).toFixed(2)} × the data`);
}

function backUp({ address }: ServerProcess, file: string): Promise<number> {
  rmSync(file, { force: true });
  return timed("a backup", () => command("backup", file, "--address", address));
}

async function compareWithCopies(node: ServerProcess, file: string): Promise<void> {
  const ratios: number[] = [];
  for (let round = 0; round < Number(given.rounds); round++)
    ratios.push((await backUp(node, file)) / (await copyAndSync(file)));
  const { median, min, max } = spread(ratios);
  console.log(
    `backup / copy and sync: ${median.toFixed(2)} (${min.toFixed(2)} to ${max.toFixed(2)})`,
  );
}

async function onCluster(file: string): Promise<void> {
  await using cluster = await ProcessCluster.start({ flags });
  await using db = await clientOf(cluster.node(0));
  const wiped = cluster.node(2);
  await timed("filling three nodes", () => times(count, (key) => write(db, key)));
  await underLoad(db, () => timed("rebuilding one, with two kills", () => rebuild(wiped)));
  await checkValues(wiped);
  const alone = () => underLoad(db, () => timed("writes alone", () => sleep(15_000)));
  const rates = [
    await alone(),
    await underLoad(db, () => backUp(cluster.node(0), file)),
    await alone(),
  ] as const;
  console.log(
    `writes beside a backup / alone: ${((2 * rates[1]) / (rates[0] + rates[2])).toFixed(2)}`,
  );
  await compareWithCopies(cluster.node(0), file);
  checkMemory(cluster.nodes);
}

async function throughDatabase(file: string, data: string): Promise<void> {
  await using database = await PostgresServer.create();
  const log = ["--log", database.url];
  await timed("restoring into PostgreSQL", () => command("restore", file, "--data", data, ...log));
  for (const path of [file, data]) rmSync(path, { recursive: true });
  await using node = new ServerProcess({ flags: [...flags, ...log], http: anyPort });
  await timed("starting with an empty folder", () => node.start());
  await checkValues(node);
  await backUp(node, file);
  checkMemory([node]);
}

async function intoFolder(file: string, data: string): Promise<void> {
  await timed("restoring into a folder", () => command("restore", file, "--data", data));
  await using node = await ServerProcess.start({ data, flags, http: anyPort });
  await checkValues(node);
  checkMemory([node]);
}

using directory = new TemporaryDirectory();
for (const step of [onCluster, throughDatabase, intoFolder])
  await step(join(directory.path, "backup"), join(directory.path, "data"));
