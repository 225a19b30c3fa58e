/**
 * Stores data as a built Truba writes it, for test/stored/: a data directory, a cluster's, a
 * PostgreSQL schema or a backup. A released version's data must open intact in every later one.
 *
 *     BUILT_MAIN=/path/of/that/version/dist/cli/main.js node scripts/release/store-sample.ts test/stored/0.5.0-spread
 *
 * The end of the folder's name selects the kind: `-cluster`, `-spread`, `-postgres`, `-backup`, or
 * else a standalone node. In `-lagging-cluster` a follower misses the second half.
 * Runs and inbox rows are written by the library of the same build.
 *
 * The node is killed while it serves. After its checkpoint the log has enough operations for two
 * digests, so that a replay is checked against the writer's state. `said.json` beside the files has
 * each request with an id and its response, and the same version's reads after a restart.
 */
import assert from "node:assert/strict";
import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { pathToFileURL } from "node:url";
import { brotliCompressSync, constants } from "node:zlib";
import { must } from "../../src/base/assert.ts";
import { limits } from "../../src/base/limits.ts";
import type { Truba } from "../../src/index.ts";
import type { NodeStatus } from "../../src/protocol/node-status.ts";
import { eventually } from "../../test/support/checks.ts";
import { PostgresServer } from "../../test/support/postgres/postgres-server.ts";
import { ProcessCluster } from "../../test/support/processes/cluster.ts";
import { type ServerProcess, run } from "../../test/support/processes/program.ts";
import { TemporaryDirectory } from "../../test/support/resources.ts";
import type { Library } from "../../test/support/stored/stored-runs.ts";
import {
  inboxDrained,
  isLagging,
  kindOf,
  laggingEntriesCount,
  shapes,
} from "../../test/support/stored/stored-samples.ts";
import { writeInbox } from "./sample/inbox.ts";
import { writeLevel3 } from "./sample/level-3.ts";
import { offloadRuns, writeLevel4 } from "./sample/level-4.ts";
import { writeLevel5 } from "./sample/level-5.ts";
import { readRuns, writeRuns } from "./sample/runs.ts";
import { Writer, kinds, readBack } from "./sample/writer.ts";

function pack(from: string, to: string): void {
  for (const entry of readdirSync(from, { recursive: true, withFileTypes: true })) {
    if (!entry.isFile()) continue;
    const path = join(entry.parentPath, entry.name);
    const target = join(to, `${path.slice(from.length)}.br`);
    mkdirSync(dirname(target), { recursive: true });
    // The highest quality would take minutes for the repeated operations of the log.
    const params = {
      [constants.BROTLI_PARAM_LGWIN]: constants.BROTLI_MAX_WINDOW_BITS,
      [constants.BROTLI_PARAM_QUALITY]: 9,
    };
    writeFileSync(target, brotliCompressSync(readFileSync(path), { params }));
  }
}

async function statusOf({ url }: ServerProcess): Promise<NodeStatus> {
  return (await (await fetch(`${url}/v1/status`)).json()) as NodeStatus;
}

/** Returns an unused key of each partition. */
async function spareKeys(db: Truba, partitions: number): Promise<readonly string[]> {
  const keys = new Map<number, string>();
  for (let n = 0; keys.size < partitions; n++)
    keys.set((await db.where(`spare ${n}`)).partition, `spare ${n}`);
  return [...keys.values()];
}

/** Waits until every node has replicas, and each partition has exactly three. */
async function balanced({ nodes }: ProcessCluster, partitions: number): Promise<void> {
  await eventually(async () => {
    const statuses = await Promise.all(nodes.map(statusOf));
    const counts = statuses.map((status) => status.partitions.length);
    const sum = counts.reduce((a, b) => a + b);
    return sum === 3 * partitions && Math.max(...counts) - Math.min(...counts) <= 1;
  });
}

const [target = ""] = process.argv.slice(2);
const builtMain = process.env["BUILT_MAIN"];
if (target === "" || builtMain === undefined || existsSync(target)) {
  const script = "scripts/release/store-sample.ts NEW_FOLDER[-cluster|-spread|-postgres|-backup]";
  console.error(`usage: BUILT_MAIN=…/dist/cli/main.js node ${script}`);
  process.exit(2);
}
// Stack frames would store the paths of this checkout.
Error.stackTraceLimit = 0;
const library = (await import(new URL("../index.js", pathToFileURL(builtMain)).href)) as Library;
const kind = kindOf(target);
const { nodes, partitions } = shapes[kind];
using directory = new TemporaryDirectory();
await using database = kind === "postgres" ? await PostgresServer.create() : undefined;
const config = join(directory.path, "truba.yaml");
writeFileSync(config, kinds + (database ? "documents: {keep: disk}\n" : ""));
const flags = ["--config", config, "--partitions", String(partitions)];
flags.push("--wal-segment-bytes", String(limits.walSegmentMinBytes));
if (database) flags.push("--log", database.url, "--log-schema", "stored");
if (kind === "spread") flags.push("--placement", "spread", "--rebalance-after", "1s");

await using cluster = new ProcessCluster({ flags });
const whole = async (): Promise<void> => {
  if (nodes > 1) await cluster.whole();
  if (kind === "spread") await balanced(cluster, partitions);
};
for (let n = 1; n <= nodes; n++)
  await cluster.add({ flags: ["--name", nodes > 1 ? `n${n}` : "stored"] });
await whole();
const first = cluster.node(0);
const { level } = await statusOf(first);
const writer = new Writer(await first.connect(), first.url);
const db = await library.connect(first.address, { discover: false });
const release = { db, library, level };
const keys = await spareKeys(db, partitions);
const writePart = async (part: string): Promise<void> => {
  await writer.everything(part);
  if (level >= 3) await writeLevel3(writer, part);
  await writeRuns(release, part);
  if (level < 4) return;
  await writeLevel4(writer, part);
  if (level >= 5) await writeLevel5(writer, part);
  await offloadRuns(release, keys);
};
// The first half is read from a checkpoint, and the second from the log.
await writePart("first");
await writer.checkpoint(keys, async () =>
  database === undefined
    ? cluster.nodes.every(({ data }) => !existsSync(join(data, "wal", "0000000000000001.wal")))
    : (await database.sql("SELECT position > 0 FROM stored.checkpoints")) === "true",
);
const lagging = isLagging(target) ? cluster.node(nodes - 1) : undefined;
await lagging?.kill();
await writePart("second");
if (lagging)
  for (let n = 0; n < laggingEntriesCount; n++) await db.records().set(must(keys[0]), "");
for (const key of keys) await writer.digests(key, 2);
const kill = () => Promise.all(cluster.nodes.map((node) => node.kill()));
await (database ? writeInbox(release, database, kill) : kill());
const atMs = Date.now();
await db.close();

const sample = join(directory.path, "sample");
if (kind === "backup") {
  const file = join(sample, "backup");
  mkdirSync(sample);
  assert.equal((await run(["backup", file, "--data", first.data])).code, 0);
  rmSync(first.data, { recursive: true });
  assert.equal((await run(["restore", file, "--data", first.data])).code, 0);
} else cpSync(nodes > 1 ? cluster.directory.path : first.data, sample, { recursive: true });
await database?.tool("pg_dump", `-d ${database.url} -n stored -O --inserts -f dump.sql`);
if (database) cpSync(join(database.folder, "dump.sql"), join(sample, "dump.sql"));

await Promise.all(cluster.nodes.map((node) => node.start()));
await whole();
await database?.until(inboxDrained, "true");
await using reader = await library.connect(first.address, { discover: false });
const runs = await readRuns({ ...release, db: reader }, ["first", "second"]);
const reads = await readBack(await first.connect(), writer);
pack(sample, target);
const { repeats } = writer;
const said = { atMs, level, ...(database && { hasInbox: true }), repeats, reads, runs };
writeFileSync(join(target, "said.json"), `${JSON.stringify(said)}\n`);
console.log(
  `${target}: ${repeats.length} requests with ids, ${reads.length} reads, ${runs.length} runs`,
);
