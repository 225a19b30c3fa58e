/** Backups and restores in memory. */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { must } from "../../../src/base/assert.ts";
import type { Environment } from "../../../src/base/environment.ts";
import { silentLogger } from "../../../src/base/logger.ts";
import { MemoryFileSystem } from "../../../src/base/files/memory-file-system.ts";
import { NodeNetwork } from "../../../src/base/network/node-network.ts";
import { SeededRandom } from "../../../src/base/seeded-random.ts";
import { VirtualClock } from "../../../src/base/time/virtual-clock.ts";
import {
  encodeRecord,
  recordHeaderBytes,
  recordKinds,
  startBytes,
} from "../../../src/node/backup/backup-format.ts";
import { type RestoreOptions, restoreBackup } from "../../../src/node/backup/restore.ts";
import { add } from "../../documents/documents-world.ts";
import { textOf } from "../../support/checks.ts";
import type { NodeSetup } from "../../support/node-builder.ts";
import { RequestsWorld, payloadsOf } from "../requests/requests-world.ts";

export function environmentOf(parts: Partial<Environment> = {}): Environment {
  return {
    clock: new VirtualClock(),
    random: new SeededRandom(99),
    files: new MemoryFileSystem(),
    network: new NodeNetwork(),
    logger: silentLogger,
    ...parts,
  };
}

export async function bytesOf(chunks: AsyncIterable<Uint8Array>): Promise<Buffer> {
  const all: Uint8Array[] = [];
  for await (const chunk of chunks) all.push(chunk);
  return Buffer.concat(all);
}

/** Opens a node with a record, two tasks and two documents. Some data is only in the log. */
export async function filledWorld(setup: NodeSetup = {}): Promise<RequestsWorld> {
  const world = await RequestsWorld.open({ partitions: 2, name: "old", ...setup });
  await world.call("queue.create", { queue: "q", maxDeliveries: 1 });
  await world.call("record.set", { key: "key", value: Buffer.from("first") });
  await world.node.documents.patch("notes", add("/a", 1));
  await world.node.checkpoint();
  await world.call("record.set", { key: "key", value: Buffer.from("second") });
  for (const payload of ["one", "two"])
    await world.call("queue.push", { queue: "q", payload: Buffer.from(payload) });
  await world.node.documents.patch("notes", add("/b", 2));
  await world.node.documents.patch("other", add("/c", 3));
  return world;
}

export async function assertFilled(world: RequestsWorld): Promise<void> {
  assert.equal(textOf(must((await world.call("record.get", { key: "key" })).value)), "second");
  const { tasks } = await world.call("queue.peek", { queue: "q" });
  assert.deepEqual(payloadsOf(tasks), ["one", "two"]);
  assert.equal((await world.node.documents.read("notes")).text, '{"a":1,"b":2}');
  assert.equal((await world.node.documents.read("other")).text, '{"c":3}');
}

/** Restores into the directory `data` of an empty disk, and starts a node there. */
export async function restored(
  backup: Buffer,
  { bump, withoutDocuments, ...setup }: NodeSetup & Partial<RestoreOptions> = {},
): Promise<RequestsWorld> {
  const world = new RequestsWorld({ partitions: undefined, ...setup });
  const { clock, files } = world;
  files.makeDirectorySync("data");
  const { partitions } = setup;
  const options = { chunks: [backup], directory: "data", bump, partitions, withoutDocuments };
  // The virtual clock begins where the restored numbers do, which would make them random.
  const later = new VirtualClock(clock.wallMs() + 60_000);
  await restoreBackup(environmentOf({ clock: later, files }), options);
  await world.start();
  return world;
}

export interface PlainRecord {
  kind: number;
  body: Buffer;
}

/** Returns the backup with changed records, and with checksums and a trailer that match them. */
export function forged(backup: Buffer, change: (records: PlainRecord[]) => void): Buffer {
  const records: PlainRecord[] = [];
  for (let at = startBytes; at < backup.length;) {
    const end = at + recordHeaderBytes + backup.readUInt32LE(at);
    const body = Buffer.from(backup.subarray(at + recordHeaderBytes, end));
    records.push({ kind: backup.readUInt8(at + 8), body });
    at = end;
  }
  records.pop();
  change(records);
  const encoded = records.map(({ kind, body }) => encodeRecord(kind, body));
  const before = Buffer.concat([backup.subarray(0, startBytes), ...encoded]);
  const documents = records.filter(({ kind }) => kind === recordKinds.document).length;
  const hashed = [backup.subarray(0, startBytes), ...encoded.map((each) => each.subarray(0, 9))];
  const isFirstFormat = backup.readUInt32LE(8) === 1;
  const sha256 = createHash("sha256")
    .update(isFirstFormat ? before : Buffer.concat(hashed))
    .digest("hex");
  const trailer = encodeRecord(recordKinds.trailer, JSON.stringify({ documents, sha256 }));
  return Buffer.concat([before, trailer]);
}
