/** A cluster of real processes that is created by `truba restore --members`. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { must } from "../../../src/base/assert.ts";
import { type Truba, open } from "../../../src/index.ts";
import { eventually } from "../checks.ts";
import { freePort } from "../resources.ts";
import type { ProcessCluster } from "./cluster.ts";
import { ends } from "./command-end.ts";
import { type ServerOptions } from "./program.ts";

const keys = Array.from({ length: 40 }, (_, n) => `${n * 37}k`);

export async function setAll(db: Truba, value: string): Promise<void> {
  await Promise.all(keys.map((key) => db.records().set(key, value)));
}

export async function assertAll(db: Truba, value: string): Promise<void> {
  for (const key of keys) assert.equal((await db.records().get(key))?.text(), value, key);
  assert.equal((await db.queue("default").count()).waiting, 1);
  const notes = db.document("notes");
  const hasDocument = async () => (await notes.get()).value !== undefined;
  await eventually(
    () => hasDocument().catch(() => false),
    () => "the document does not arrive",
  );
  assert.deepEqual((await notes.get()).value, { a: 1 });
}

/**
 * Backs up a database with 2 partitions and the value "old" in every record. Restores it onto one
 * node per name, with two partitions per node. Each data directory is named after its node, and the
 * backup file is `first.backup`. `start` replaces the start of all nodes at once. Returns a function
 * that repeats the restore of one node.
 */
export async function restoreOnto(
  cluster: ProcessCluster,
  names: readonly string[],
  start = async (nodes: ServerOptions[]): Promise<unknown> =>
    Promise.all(nodes.map((node) => cluster.add({ ...node, join: [] }))),
): Promise<(name: string) => Promise<void>> {
  const place = (name: string): string => join(cluster.directory.path, name);
  {
    await using db = await open(place("old"), { partitions: 2 });
    await setAll(db, "old");
    await db.queue("default").push(Buffer.from("task"));
    await db.document("notes").patch([{ op: "add", path: "/a", value: 1 }]);
    await db.backup(place("first.backup"));
  }
  const ports = await Promise.all(names.map(() => freePort()));
  const addresses = ports.map((port) => `127.0.0.1:${port}`);
  const list = names.map((name, at) => `${name}=${addresses[at]}`).join();
  const shape = ["--members", list, "--partitions", `${2 * names.length}`];
  const restore = (name: string): Promise<void> => {
    const words = ["restore", place("first.backup"), "--data", place(name), "--name", name];
    return ends([...words, ...shape], 0, /holds 2 of \d+ partitions/);
  };
  await Promise.all(names.map(restore));
  await start(names.map((name, at) => ({ data: place(name), listen: must(addresses[at]) })));
  await cluster.whole();
  return restore;
}
