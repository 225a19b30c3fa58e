import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { must } from "../../../../src/base/assert.ts";
import { limits } from "../../../../src/base/limits.ts";
import { documentsWalGroup } from "../../../../src/documents/storage/journal.ts";
import {
  JournalBatch,
  type JournalRecord,
  decodeBatch,
  sealedAtMs,
} from "../../../../src/documents/storage/journal-batch.ts";
import { encodeObject, pieceKey } from "../../../../src/node/archive/archive-format.ts";
import { fetchPieces } from "../../../../src/node/archive/reading/object-fetching.ts";
import { add } from "../../../documents/documents-world.ts";
import { textOf } from "../../../support/checks.ts";
import { type Machine, Site } from "../archive-machines.ts";
import {
  advisedTasks,
  archiveTasks,
  basesOf,
  forgeLast,
  frequentBases,
  restore,
  storeOf,
} from "./archived-data.ts";

function patch(site: Site, { node }: Machine, name: string, key: string) {
  return site.clock.drive(node.documents.patch(name, add(`/${key}`, 1)));
}

async function documentsOf(site: Site, { node: { documents } }: Machine) {
  const texts: Record<string, string> = {};
  for (const { name } of documents.stored)
    texts[name] = (await site.clock.drive(documents.read(name))).text;
  return texts;
}

async function reopened(site: Site, atMs?: number): Promise<Machine> {
  return (await site.restore(atMs)).start("off");
}

function forgeJournal(site: Site, change: (record: JournalRecord) => JournalRecord): void {
  forgeLast(site, {}, (entry) => {
    if (entry.group !== documentsWalGroup) return [entry];
    const batch = new JournalBatch();
    for (const record of decodeBatch(entry.body, "")) batch.add(change(record));
    return [{ ...entry, body: batch.seal(sealedAtMs(entry.body)) }];
  });
}

describe("the replay of an archive", () => {
  it("stops inside a piece, across partitions and documents", async () => {
    const site = new Site();
    const machine = await site.running();
    await machine.push(2);
    await patch(site, machine, "notes", "a");
    const atMs = await site.moment();
    await patch(site, machine, "notes", "b");
    await machine.push(3);
    await machine.archived();
    const earlier = await reopened(site, atMs);
    assert.deepEqual(await earlier.tasks(), [1, 2]);
    assert.deepEqual(await documentsOf(site, earlier), { notes: '{"a":1}' });
    assert.deepEqual(await site.restoredTasks(), [1, 2, 3]);
  });

  it("includes a whole piece whose entries are ahead of the wall clock", async () => {
    const site = new Site();
    const machine = await site.running();
    site.clock.jumpWall(900);
    await machine.push(2);
    site.clock.jumpWall(-900);
    await archiveTasks(site, machine, [3]);
    assert.deepEqual(await site.restoredTasks(must(site.pieces.at(-1)).timeMs), [1, 2, 3]);
  });

  it("keeps the large values of the base and of later entries", async () => {
    const site = new Site();
    const options = { walSegmentBytes: 524_288 };
    const machine = await site.machine().start("off", options);
    const wanted = new Map<string, Buffer>();
    const set = async (key: string, bytes: number): Promise<void> => {
      const value = Buffer.alloc(bytes, key);
      await machine.call("record.set", { key, value });
      wanted.set(key, value);
    };
    await site.pass(2_000);
    for (let n = 0; n < 12; n++) await set(`base ${n}`, 9_000 * (n + 1));
    await machine.stop();
    await machine.start({}, options);
    await machine.archived();
    for (let n = 0; n < 12; n++) await set(`later ${n}`, 9_000 * (12 - n));
    for (const key of ["base 3", "later 0", "later 11"]) await set(key, 5_000);
    await machine.archived();
    const copy = await reopened(site);
    assert.ok(copy.node.values.status.liveBytes > 1_000_000);
    for (const [key, value] of wanted)
      assert.ok(
        textOf(must((await copy.call("record.get", { key })).value)) === textOf(value),
        key,
      );
  });

  it("continues documents over checkpoints, and after a restore", async () => {
    const site = new Site();
    const first = await site.running(frequentBases);
    await patch(site, first, "old", "a");
    await archiveTasks(site, first, [2, 3, 4, 5]);
    await patch(site, first, "old", "b");
    await first.stop();
    const second = await site.machine().start({ restore: true });
    await patch(site, second, "old", "c");
    await site.clock.drive(second.node.checkpoint());
    await patch(site, second, "new", "d");
    await second.archived();
    await site.pass(1_000);
    const copy = await reopened(site);
    assert.deepEqual(await documentsOf(site, copy), { old: '{"a":1,"b":1,"c":1}', new: '{"d":1}' });
    const arrivals = ({ node }: Machine) =>
      site.clock.drive(
        must(node.documents.stored.find(({ name }) => name === "new")).store.from(1, 0),
      );
    await site.clock.drive(second.node.checkpoint());
    assert.deepEqual(await arrivals(copy), await arrivals(second));
    await site.clock.drive(copy.node.documents.patch("new", add("/e", 1), { untilFinal: true }));
  });

  it("continues a document whose history was trimmed", async () => {
    const site = new Site();
    const machine = await site.machine().start("off", { documents: { historyDays: 1 } });
    for (const key of "abcdefg") {
      await patch(site, machine, "notes", key);
      await site.pass(100);
      await site.clock.drive(machine.node.checkpoint());
      site.clock.elapse(86_400_000);
    }
    assert.ok(must(machine.node.documents.stored[0]).store.history.first > 1, "trimmed");
    await machine.stop();
    await (await machine.start()).archived();
    await patch(site, machine, "notes", "z");
    await machine.archived();
    assert.deepEqual(
      await documentsOf(site, await reopened(site)),
      await documentsOf(site, machine),
    );
  });

  it("discards a document that was given up after the base", async () => {
    const site = new Site();
    const machine = await site.machine().start("off");
    for (const name of ["kept", "lost"]) await patch(site, machine, name, "a");
    await machine.stop();
    await machine.start();
    await machine.archived();
    await patch(site, machine, "lost", "b");
    await machine.archived();
    forgeJournal(site, (record) =>
      record.kind === "transaction" ? { kind: "files", document: "lost", checkpoint: 0 } : record,
    );
    assert.deepEqual(await documentsOf(site, await reopened(site)), { kept: '{"a":1}' });
  });

  it("reports a hole in a document, unless documents are left out", async () => {
    const site = new Site();
    const machine = await site.running();
    await archiveTasks(site, machine, [2]);
    await patch(site, machine, "notes", "a");
    await machine.archived();
    forgeJournal(site, (record) =>
      record.kind === "transaction"
        ? { ...record, transaction: { ...record.transaction, id: 2 } }
        : record,
    );
    assert.equal(
      (await advisedTasks(site, restore(site), "DATADAMAGED", /notes lacks transaction 1/)).length,
      1,
    );
    assert.equal((await restore(site, { withoutDocuments: true })).contents?.tasks, 2);
  });

  it("derives one cluster id on members exactly if their data is equal", async () => {
    const site = new Site();
    const machine = await site.running(frequentBases);
    await archiveTasks(site, machine, [2, 3, 4]);
    const moments = [await site.moment(), await site.moment()];
    await patch(site, machine, "notes", "a");
    await machine.archived();
    const list = ["a", "b"].map((name) => ({ name, address: { host: name, port: 1 } }));
    const idOf = async (name: string, atMs?: number) =>
      (await restore(site, { members: { list, name }, atMs })).identity.clusterId;
    const id = await idOf("a", moments[0]);
    assert.ok(basesOf(site).length > 1);
    for (const key of site.keys("bases").slice(1)) site.objects.delete(key);
    assert.equal(await idOf("b", moments[1]), id);
    assert.notEqual(await idOf("b"), id);
  });

  it("fetches 16 small or 4 large pieces at once, repeats failed calls, and writes nothing", async () => {
    const site = new Site();
    await archiveTasks(
      site,
      await site.running(),
      Array.from({ length: 40 }, (_, n) => n),
    );
    const store = storeOf(site);
    const begun = new Map<number, number>();
    store.fateOf = () => {
      const nowMs = site.clock.wallMs();
      begun.set(nowMs, (begun.get(nowMs) ?? 0) + 1);
      return store.counts.get === 30 ? { error: "NOCONNECTION" } : {};
    };
    assert.equal((await restore(site, { store })).contents?.tasks, 41);
    assert.equal(Math.max(...begun.values()), limits.archiveFetchesCount);
    assert.deepEqual([store.counts.create, store.counts.delete], [0, 0]);

    for (const header of site.pieces) {
      const totalBytes = header.number * limits.archivePieceBytes;
      site.objects.set(pieceKey(header.number), encodeObject({ ...header, totalBytes }));
    }
    begun.clear();
    const fetchLarge = async (): Promise<void> => {
      for await (const piece of fetchPieces(store, { number: 2, totalBytes: 0 }, 40))
        assert.ok("header" in piece);
    };
    await site.clock.drive(fetchLarge());
    assert.equal(Math.max(...begun.values()), 4);
  });
});
