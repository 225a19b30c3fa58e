/** Opens the stored data of a release (scripts/release/store-sample.ts) in this process. */
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { brotliDecompressSync } from "node:zlib";
import { must } from "../../../src/base/assert.ts";
import { firstLevel } from "../../../src/base/feature-level.ts";
import { limits } from "../../../src/base/limits.ts";
import { MemoryFileSystem } from "../../../src/base/files/memory-file-system.ts";
import type { Address, Network } from "../../../src/base/network/network.ts";
import { NodeNetwork } from "../../../src/base/network/node-network.ts";
import { SystemClock } from "../../../src/base/time/system-clock.ts";
import { session } from "../../../src/client/definitions.ts";
import type { SeenRun } from "../../../src/index.ts";
import { restoreBackup } from "../../../src/node/backup/restore.ts";
import { ProcessClock } from "../../../simulator/process-clock.ts";
import { TestNode, type TestNodeOptions } from "../../client/test-node.ts";
import { keepAlive } from "../node-builder.ts";
import { environmentOf } from "../../node/backup/backup-world.ts";
import { eventually } from "../checks.ts";
import { asShownToday } from "./stored-runs.ts";
import { databaseOf } from "../postgres/instances.ts";
import { PostgresServer } from "../postgres/postgres-server.ts";

// @inputs test/stored/

/** Commands that were sent in one pipeline, and the reply to the last one. */
export interface Said {
  readonly send: readonly (readonly string[])[];
  readonly answer: string;
}

export interface Sample {
  readonly name: string;
  /** The feature level of the data. */
  readonly level: number;
  /** When the writer was killed. */
  readonly atMs: number;
  /** Requests with ids, as they were answered. */
  readonly repeats: readonly Said[];
  /** What the writer itself read after a restart. */
  readonly reads: readonly Said[];
  /** The runs of stored-runs.ts, as the writer showed them after a restart. */
  readonly runs: readonly SeenRun[];
  /** Whether the schema has the rows of scripts/release/sample/inbox.ts. */
  readonly hasInbox: boolean;
}

export interface Opened {
  /** The node for requests. */
  readonly node: TestNode;
  /** Set if `node` lacks changes of documents, which these nodes do not exchange. */
  readonly documentsNode?: TestNode;
  readonly nodes: readonly TestNode[];
  readonly database?: PostgresServer;
}

export const shapes = {
  folder: { nodes: 1, partitions: 1 },
  backup: { nodes: 1, partitions: 1 },
  postgres: { nodes: 1, partitions: 1 },
  cluster: { nodes: 3, partitions: 1 },
  spread: { nodes: 4, partitions: 3 },
} as const;

type Kind = keyof typeof shapes;

/** A sample's name ends with its kind, unless it is a folder. */
export function kindOf(name: string): Kind {
  return (Object.keys(shapes) as Kind[]).find((kind) => name.endsWith(`-${kind}`)) ?? "folder";
}

/** Whether the last node of a cluster was down for the second half, which it must replay by the old rules. */
export const isLagging = (name: string): boolean => name.includes("-lagging-");
export const laggingEntriesCount = 2_000;

/** A query that is true once the inbox has only refused rows. */
export const inboxDrained = "SELECT count(*) = count(error) FROM stored.inbox";

const folder = join(import.meta.dirname, "..", "..", "stored");
const tenYears = "3650d";

export function samples(): readonly Sample[] {
  const folders = readdirSync(folder, { withFileTypes: true }).filter((each) => each.isDirectory());
  return folders.map(({ name }) => {
    const said = JSON.parse(
      readFileSync(join(folder, name, "said.json"), "utf8"),
      asShownToday,
    ) as object;
    return { name, level: firstLevel, runs: [], hasInbox: false, ...said } as unknown as Sample;
  });
}

const unpacked = (...path: string[]): Buffer =>
  brotliDecompressSync(readFileSync(join(folder, ...path)));

function storedFiles(name: string): MemoryFileSystem {
  const files = new MemoryFileSystem();
  for (const path of readdirSync(join(folder, name), { recursive: true, encoding: "utf8" })) {
    if (!path.endsWith(".br") || path === "dump.sql.br") continue;
    const target = join("memory", path.slice(0, -".br".length));
    if (!files.existsSync(dirname(target))) files.makeDirectorySync(dirname(target));
    const file = files.openSync(target, "create");
    file.writeSync(unpacked(name, path), 0);
    file.closeSync();
  }
  return files;
}

const payment = session("payment", {
  number: 7,
  delay: tenYears,
  spread: 0,
  repeats: 2,
  silence: tenYears,
});

type Task = (opened: Opened) => Promise<void>;
type Start = (options: TestNodeOptions) => Promise<TestNode>;

/** Opens a sample with the clock set to `laterMs` after the writer was killed. */
export async function withStored(
  sample: Sample,
  { laterMs = 0 }: { laterMs?: number },
  task: Task,
): Promise<void> {
  using _ = keepAlive();
  const { name, atMs } = sample;
  const kind = kindOf(name);
  const { nodes, partitions } = shapes[kind];
  const wallOffsetMs = atMs + laterMs - Date.now();
  const clock = new ProcessClock(new SystemClock(), { wallOffsetMs });
  const start: Start = (options) =>
    TestNode.start({ clock, partitions, sessions: [payment], ...options });
  if (nodes > 1) return await withCluster(name, start, task);
  if (kind === "postgres") return await withSchema(sample, { start, wallOffsetMs }, task);
  const files = kind === "backup" ? await restoredFiles(name, clock) : storedFiles(name);
  await using node = await start({ files });
  await task({ node, nodes: [node] });
}

async function restoredFiles(name: string, clock: ProcessClock): Promise<MemoryFileSystem> {
  const files = new MemoryFileSystem();
  files.makeDirectorySync("memory");
  const chunks = [unpacked(name, "backup.br")];
  await restoreBackup(environmentOf({ clock, files }), { chunks, directory: "memory" });
  return files;
}

/** The nodes keep the addresses in their roster; the network maps those to the current ports. */
async function withCluster(name: string, start: Start, task: Task): Promise<void> {
  const ports = new Map<number, number>();
  const sockets = new NodeNetwork();
  const network: Network = {
    listen: (...given) => sockets.listen(...given),
    connect: ({ host, port }) => sockets.connect({ host, port: must(ports.get(port)) }),
  };
  const credentials = { version: "test", secret: undefined, admits: () => true };
  const cluster = { ...credentials, join: [], deadAfterMs: limits.deadAfterMs, network };
  const nodes: TestNode[] = [];
  try {
    for (let n = 1; n <= shapes[kindOf(name)].nodes; n++)
      nodes.push(await start({ files: storedFiles(join(name, `data-${n}`)), cluster }));
    const last = must(nodes.at(-1));
    const ends = nodes.map((each) => each.node.partitions[0]?.log.status().last ?? 0);
    const lag = Math.max(...ends) - must(ends.at(-1));
    if (isLagging(name)) assert.ok(lag > laggingEntriesCount, `the follower lacks ${lag} entries`);
    for (const each of nodes) ports.set(ownOf(each).port, portOf(each));
    for (const each of nodes) each.node.peers.start({ address: ownOf(each), http: undefined });
    await Promise.all(nodes.map((each) => each.node.peers.settled(30_000)));
    const node = must(nodes[1]);
    await task(isLagging(name) ? { node: last, documentsNode: node, nodes } : { node, nodes });
    // It has applied the entries itself, and has not been sent a checkpoint.
    if (isLagging(name))
      assert.ok(must(last.node.partitions[0]).log.status().first <= must(ends.at(-1)));
    const replicas = nodes.flatMap((each) => each.node.replicas);
    const digests = () => new Set(replicas.map(({ id, state }) => `${id} ${state.digest}`));
    await eventually(() => digests().size === shapes[kindOf(name)].partitions);
  } finally {
    await Promise.all(nodes.map((each) => each.stop()));
  }
}

/** Log time comes from the database, so its clock is shifted too. */
async function withSchema(
  { name, hasInbox }: Sample,
  { start, wallOffsetMs }: { start: Start; wallOffsetMs: number },
  task: Task,
): Promise<void> {
  const beganMs = Date.now();
  await using server = await PostgresServer.create();
  const dump = String(unpacked(name, "dump.sql.br")).replaceAll(/^\\.*$/gm, "");
  await server.sql(dump);
  await server.sql(`CREATE FUNCTION public.clock_timestamp() RETURNS timestamptz LANGUAGE sql
    AS $$ SELECT pg_catalog.clock_timestamp() + interval '${wallOffsetMs} ms' $$;
    ALTER ROLE postgres SET search_path = public, pg_catalog`);
  const states = `SELECT concat_ws(' ', count(*), count(error), count(position)
    FILTER (WHERE error IS NULL)) FROM stored.inbox`;
  if (hasInbox) assert.equal(await server.sql(states), "5 1 1", "rows, refused and claimed");
  const database = databaseOf({ url: server.url, schema: "stored" });
  const log = { database, deadAfterMs: limits.deadAfterMs, keepsDocuments: true };
  await using node = await start({ files: storedFiles(name), log });
  if (hasInbox) await server.until(inboxDrained, "true");
  await task({ node, nodes: [node], database: server });
  const { timestamp } = must(node.node.partitions[0]);
  assert.ok(
    timestamp > beganMs + wallOffsetMs - 1_000 && timestamp < Date.now() + wallOffsetMs + 1_000,
  );
}

function ownOf({ node }: TestNode): Address {
  const { membership, nodeId } = node.identity;
  return must(membership?.roster.members.find((member) => member.node === nodeId)).address;
}

export const portOf = ({ address }: TestNode): number => Number(address.split(":")[1]);
