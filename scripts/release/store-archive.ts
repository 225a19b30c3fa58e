/**
 * Writes a sample of the archive's format: every kind of piece, bases in several parts, the timed
 * backups of a cluster, and a writer's directory. test/stored-archive.test.ts opens it. The bodies of
 * entries and bases have their own samples, so little data is enough.
 *
 *     node scripts/release/store-archive.ts test/stored/archive-VERSION.json.gz
 */
import assert from "node:assert/strict";
import { existsSync, writeFileSync } from "node:fs";
import { gzipSync } from "node:zlib";
import type { SimulatedClock } from "../../simulator/simulated-clock.ts";
import { limits } from "../../src/base/limits.ts";
import { detached } from "../../src/machines/owner.ts";
import type { Node } from "../../src/node/node.ts";
import { add } from "../../test/documents/documents-world.ts";
import { type Machine, Site, down } from "../../test/node/archive/archive-machines.ts";
import { ArchivedMembers } from "../../test/node/archive/archived-members.ts";
import {
  type ArchiveSample,
  type StoredArchive,
  type StoredBytes,
  contentsOf,
  sampleNames,
} from "../../test/support/stored/stored-archive.ts";

const options = { partitions: 2 };
const settings = { restore: true, tuning: { partBytes: 2_048, basePiecesCount: 5 } };

const [target = ""] = process.argv.slice(2);
if (!target.endsWith(".json.gz") || existsSync(target)) {
  console.error("usage: node scripts/release/store-archive.ts NEW_FILE.json.gz");
  process.exit(2);
}
const sample: ArchiveSample = { ...(await continuous()), timed: await timed() };
writeFileSync(target, gzipSync(JSON.stringify(sample), { level: 9 }));

async function continuous(): Promise<Omit<ArchiveSample, "timed">> {
  const site = new Site();
  const step = async ({ node }: Machine, label: string) => {
    const contents = await write(site.clock, node, label);
    return { contents, atMs: await site.moment() };
  };
  const first = await site.machine().start(settings, options);
  const moments = [await step(first, "inside a piece"), await step(first, "at its end")];
  await site.pass(4 * limits.archiveAliveEveryMs);
  assert.equal(site.keys("bases").length, 2);
  moments.push(await step(first, "after the second base"));
  await first.stop();

  await first.start("off", options);
  const { atMs: gapAtMs } = await step(first, "in the gap");
  await first.churn(3);
  await first.call("record.delete", { key: "churn" });
  await first.stop();
  await site.pass(limits.archiveOffMaxMs);
  await first.start("off", options);
  await site.pass(2_000);
  await first.stop();
  await first.start(settings, options);
  await first.archived();
  moments.push(await step(first, "after the gap"));
  await first.archived();
  first.kill();

  const second = await site.machine().start(settings, options);
  moments.push(await step(second, "after the claim"));
  await second.stop();
  second.fateOf = down;
  await second.start(settings, options);
  const unsent = await step(second, "in the outage");
  await site.pass(5_000);
  second.kill();

  const files = encoded(second.files.paths().map((path) => [path, second.files.contents(path)]));
  const objects = encoded(site.objects);
  return { continuous: { objects, moments }, gapAtMs, writer: { ...unsent, files } };
}

async function timed(): Promise<StoredArchive> {
  const world = new ArchivedMembers();
  const first = await world.start(world.machine("a"), options);
  await world.grow(first, "bc", options);
  await world.nextBackup();
  const moments = [];
  for (const label of ["first backup", "second backup"]) {
    const contents = await write(world.time, first.node, label);
    moments.push({ contents, atMs: (await world.nextBackup()).endMs });
  }
  return { objects: encoded(world.store.objects), moments };
}

/** Adds the label to each queue, record and document, and returns the contents after that. */
async function write(clock: SimulatedClock, node: Node, label: string) {
  const { requests, documents } = node;
  const caller = { owner: detached };
  const large = Buffer.from(`${label} `.padEnd(600, "0123456789"));
  for (const name of sampleNames) {
    const payloads = [Buffer.from(label), large];
    await clock.drive(requests.call("queue.create", { queue: name, ifAbsent: true }, caller));
    await clock.drive(requests.call("queue.pushmany", { queue: name, payloads }, caller));
    await clock.drive(requests.call("record.set", { key: name, value: large }, caller));
    await clock.drive(documents.patch(name, add(`/${label}`, 1)));
  }
  return clock.drive(contentsOf(node));
}

function encoded(all: Iterable<readonly [string, Uint8Array]>): StoredBytes {
  return Object.fromEntries(
    [...all].map(([name, bytes]) => [name, Buffer.from(bytes).toString("base64")]),
  );
}
