/** P10: the stored data of each release (scripts/store-sample.ts) opens complete and unchanged. */
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { suite, test } from "node:test";
import { brotliDecompressSync } from "node:zlib";
import { must } from "../src/base/assert.ts";
import { limits } from "../src/base/limits.ts";
import { MemoryFileSystem } from "../src/base/files/memory-file-system.ts";
import type { Address, Network } from "../src/base/network/network.ts";
import { NodeNetwork } from "../src/base/network/node-network.ts";
import { SystemClock } from "../src/base/time/system-clock.ts";
import { session } from "../src/client/definitions.ts";
import { restoreBackup } from "../src/node/backup/restore.ts";
import { ProcessClock } from "../simulator/process-clock.ts";
import { pluck, until } from "./checks.ts";
import { TestNode, type TestNodeOptions } from "./client/test-node.ts";
import { keepAlive } from "./node-builder.ts";
import { environmentOf } from "./node/backup/backup-world.ts";
import { storeOf } from "./postgres/instances.ts";
import { PostgresServer, noPostgres } from "./postgres/postgres-server.ts";
import { Client, textOf } from "./processes/fixtures/client.ts";

/** Commands that were sent in one pipeline, and the reply to the last one. */
interface Said {
  readonly send: readonly (readonly string[])[];
  readonly answer: string;
}

interface Sample {
  /** When the writer was killed. */
  readonly atMs: number;
  /** Requests with ids, as they were answered. */
  readonly repeats: readonly Said[];
  /** What the writer itself read after a restart. */
  readonly reads: readonly Said[];
}

const folder = join(import.meta.dirname, "stored");
const tenYears = "3650d";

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

type Task = (node: TestNode) => Promise<void>;
type Start = (options: TestNodeOptions) => Promise<TestNode>;

/** Opens a sample with the clock set to a given time. The sample's name ends with its kind. */
async function withStored(name: string, atMs: number, task: Task): Promise<void> {
  using _ = keepAlive();
  const wallOffsetMs = atMs - Date.now();
  const clock = new ProcessClock(new SystemClock(), { wallOffsetMs });
  const start: Start = (options) =>
    TestNode.start({ clock, partitions: 1, sessions: [payment], ...options });
  if (name.endsWith("-cluster")) return await withCluster(name, start, task);
  if (name.endsWith("-postgres")) return await withSchema(name, { start, wallOffsetMs }, task);
  const files = name.endsWith("-backup") ? await restoredFiles(name, clock) : storedFiles(name);
  await using node = await start({ files });
  await task(node);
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
    for (const data of ["data-1", "data-2", "data-3"])
      nodes.push(await start({ files: storedFiles(join(name, data)), cluster }));
    for (const each of nodes) ports.set(ownOf(each).port, portOf(each));
    for (const each of nodes) each.node.peers.start({ address: ownOf(each), http: undefined });
    await Promise.all(nodes.map(({ node }) => node.peers.settled(30_000)));
    await task(must(nodes[1]));
    const states = nodes.map(({ node }) => must(node.partitions[0]));
    await until(() => new Set(states.map(({ state }) => state.digest)).size === 1);
    assert.deepEqual(pluck(states, "level"), [1, 1, 1]);
  } finally {
    await Promise.all(nodes.map((node) => node.stop()));
  }
}

/** Log time comes from the database, so its clock is shifted too. */
async function withSchema(
  name: string,
  { start, wallOffsetMs }: { start: Start; wallOffsetMs: number },
  task: Task,
): Promise<void> {
  await using server = await PostgresServer.create();
  const dump = String(unpacked(name, "dump.sql.br")).replaceAll(/^\\.*$/gm, "");
  await server.sql(dump);
  await server.sql(`CREATE FUNCTION public.clock_timestamp() RETURNS timestamptz LANGUAGE sql
    AS $$ SELECT pg_catalog.clock_timestamp() + interval '${wallOffsetMs} ms' $$;
    ALTER ROLE postgres SET search_path = public, pg_catalog`);
  const store = storeOf({ url: server.url, schema: "stored" });
  const log = { store, deadAfterMs: limits.deadAfterMs, keepsDocuments: true };
  await using node = await start({ files: storedFiles(name), log });
  await task(node);
  const { level, timestamp } = must(node.node.partitions[0]);
  assert.equal(level, 1);
  assert.ok(Math.abs(Date.now() + wallOffsetMs - timestamp) < 60_000);
}

function ownOf({ node }: TestNode): Address {
  const { membership, nodeId } = node.identity;
  return must(membership?.roster.members.find((member) => member.node === nodeId)).address;
}

const portOf = ({ address }: TestNode): number => Number(address.split(":")[1]);

/** A taken session's epoch is an operation number, which depends on the reader's own operations. */
const withoutEpoch = (text: string): string => text.replaceAll(/ epoch \d+ kind/g, " kind");

/** The RESP port appends this remedy to the stored error, so its wording is not stored data. */
const asToday = (answer: string): string =>
  answer.replace(
    /^(-NOQUEUE there is no queue "[^"]*")(; QUEUE\.CREATE makes one)?$/,
    "$1; create it with QUEUE.CREATE",
  );

async function expectSaid(node: TestNode, said: readonly Said[]): Promise<void> {
  using client = await Client.connect(portOf(node));
  for (const { send, answer } of said) {
    const replies = await Promise.all(client.pipeline(send));
    const actual = textOf(replies.at(-1) ?? null);
    assert.equal(withoutEpoch(actual), withoutEpoch(asToday(answer)), JSON.stringify(send));
  }
}

for (const name of readdirSync(folder).filter((each) => !each.endsWith(".json"))) {
  const text = readFileSync(join(folder, name, "said.json"), "utf8");
  const { atMs, repeats, reads } = JSON.parse(text) as Sample;

  const skip = name.endsWith("-postgres") && noPostgres;

  suite(`the stored data of ${name} (P10)`, { skip }, () => {
    test("contains all stored data, with digests that match the log", () =>
      withStored(name, atMs, async (node) => {
        await expectSaid(node, reads);
        const notes = `${await node.httpUrl()}/v1/documents/notes`;
        assert.deepEqual(await (await fetch(notes)).json(), { first: 3, second: 3 });
        await until(async () => {
          const { final, transactions } = await node.node.documents.read("notes");
          return final === transactions;
        });
        assert.deepEqual(await (await fetch(`${notes}?at=2`)).json(), { first: 2 });
      }));

    test("remembers its request ids and their responses for ten minutes", () =>
      withStored(name, atMs + limits.onceWindowMs / 2, async (node) => {
        await expectSaid(node, repeats);
        await expectSaid(node, reads);
      }));
  });
}
