/** Documents under faults: full disks, stops, lost journals, damaged heads, little memory. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { TrubaError } from "../../src/base/errors.ts";
import { delay } from "../../src/base/time/clock.ts";
import { limits } from "../../src/base/limits.ts";
import { MemoryFileSystem } from "../../src/base/files/memory-file-system.ts";
import { directoryOf } from "../../src/documents/document-name.ts";
import { documentsWalGroup } from "../../src/documents/storage/journal.ts";
import { SimulatedClock } from "../../simulator/simulated-clock.ts";
import { openWorld, add, cluster, makeMember } from "./documents-world.ts";
import { enough, short } from "../node/disk-space.ts";
import { until } from "../support/checks.ts";

suite("documents on a node that is full or stopping", () => {
  test("a full disk rejects patches with DISKFULL until space is freed, and still serves reads", async () => {
    await using node = await openWorld().open();
    await node.documents.patch("notes", add("/a", 1));
    node.setDiskSpace(short);
    await assert.rejects(node.documents.patch("notes", add("/b", 1)), { code: "DISKFULL" });
    const from = { source: "b", kind: "truba" } as const;
    await assert.rejects(node.documents.receive("notes", [], from), { code: "DISKFULL" });
    assert.equal((await node.documents.read("notes")).text, '{"a":1}');
    node.setDiskSpace(enough);
    await node.documents.patch("notes", add("/b", 1));
  });

  test("a draining node completes pending patches and rejects new ones", async () => {
    const node = await openWorld().open();
    await node.documents.patch("notes", add("/a", 1));
    const pending = Array.from({ length: 20 }, (_, n) =>
      node.documents.patch("notes", add(`/k${n}`, n)),
    );
    await Promise.resolve();
    const drained = node.drain();
    await assert.rejects(node.documents.patch("notes", add("/late", 1)), { code: "SHUTTINGDOWN" });
    await drained;
    assert.equal((await Promise.all(pending)).length, 20);
    await node.stop();
    await assert.rejects(node.documents.read("notes"), { code: "STOPPED" });
  });

  test("after a stop without draining, a pending patch is durable or fails with UNKNOWNOUTCOME", async () => {
    const world = openWorld();
    const node = await world.open();
    await node.documents.patch("notes", add("/a", 1));
    const pending = node.documents.patch("notes", add("/b", 1));
    const answer = pending.then(
      () => "durable",
      (error: unknown) => (error instanceof TrubaError ? error.code : "?"),
    );
    await Promise.resolve();
    await node.stop();
    const outcome = await answer;
    assert(["durable", "UNKNOWNOUTCOME"].includes(outcome), outcome);
    await using again = await world.open();
    const { text } = await again.documents.read("notes");
    if (outcome === "durable") assert.equal(text, '{"a":1,"b":1}');
  });

  test("a running checkpoint does not prevent the node from stopping", async () => {
    const node = await openWorld().open();
    for (let n = 0; n < 5; n++) await node.documents.patch(`d${n}`, add("/a", n));
    const round = node.checkpoint();
    await node.stop();
    await round;
  });
});

/** Changes a byte of an acknowledged transaction in the log. */
function damageJournal(files: MemoryFileSystem, text: string): void {
  const path = "data/wal";
  const [segment] = files.listSync(path).filter((name) => name.endsWith(".wal"));
  assert(segment !== undefined, files.listSync(path).join());
  const handle = files.openSync(`${path}/${segment}`, "write");
  const bytes = Buffer.alloc(handle.sizeSync());
  handle.readSync(bytes, 0);
  const at = bytes.indexOf(text);
  assert(at > 0);
  handle.writeSync(Buffer.from("X"), at + 1);
  handle.closeSync();
}

suite("a lost journal (P7)", () => {
  test("with a damaged journal, a standalone node fails to start and a member takes a new name", async () => {
    const files = new MemoryFileSystem();
    const world = openWorld(files);
    const first = await world.open();
    await first.documents.patch("notes", add("/a", 1));
    await first.checkpoint();
    await until(() => first.wal.group(documentsWalGroup).firstIndex > 1, "the journal is trimmed");
    for (let n = 0; n < 5; n++) await first.documents.patch("notes", add(`/k${n}`, n));
    await first.stop();
    damageJournal(files, '"/k0"');
    await assert.rejects(world.open(), { code: "DATADAMAGED" });
    makeMember(first);
    const second = await world.open({ cluster });
    const { source } = second.documents;
    assert.match(source, /^a~[0-9a-f]{8}$/);
    assert.equal((await second.documents.read("notes")).text, '{"a":1}');
    const made = await second.documents.patch("notes", add("/b", 2));
    assert.deepEqual({ source: made.source, id: made.id }, { source, id: 1 });
    assert.equal((await second.documents.patch("new", add("/n", 1))).source, source);
    await second.stop();
    await using third = await world.open({ cluster });
    assert.equal(third.documents.source, source, "the name is kept");
    assert.equal((await third.documents.read("notes")).text, '{"a":1,"b":2}');
    assert.equal((await third.documents.patch("notes", add("/c", 3))).id, 2);
    const again = await third.documents.patch("new", add("/n", 2));
    assert.deepEqual({ source: again.source, id: again.id }, { source, id: 2 });
  });
});

suite("a lost journal without checkpoint files (P7)", () => {
  test("a member with a damaged journal and no checkpoint keeps the intact part under a new name", async () => {
    const files = new MemoryFileSystem();
    const world = openWorld(files);
    const first = await world.open();
    for (let n = 0; n < 5; n++) await first.documents.patch("notes", add(`/k${n}`, n));
    makeMember(first);
    await first.stop();
    damageJournal(files, '"/k2"');
    const second = await world.open({ cluster });
    assert.equal((await second.documents.read("notes")).text, '{"k0":0,"k1":1}');
    const made = await second.documents.patch("notes", add("/b", 2));
    assert.match(made.source ?? "", /^a~/);
    await second.stop();
    await using third = await world.open({ cluster });
    assert.equal((await third.documents.read("notes")).text, '{"b":2,"k0":0,"k1":1}');
  });
});

/**
 * Checkpoints a document three times, then damages the head of the newest checkpoint, or of both
 * retained checkpoints.
 */
async function damagedWorld(alsoOlder: boolean): Promise<ReturnType<typeof openWorld>> {
  const files = new MemoryFileSystem();
  const world = openWorld(files);
  const node = await world.open();
  for (let round = 0; round < 3; round++) {
    for (let n = 0; n < 10; n++) await node.documents.patch("notes", add(`/k${n}`, round));
    await node.checkpoint();
  }
  await node.documents.patch("notes", add("/last", 1));
  await node.stop();
  const directory = `data/documents/${directoryOf("notes")}`;
  const checkpoints = files.listSync(directory).filter((name) => name.startsWith("checkpoint-"));
  assert.equal(checkpoints.length, 2, checkpoints.join());
  for (const name of alsoOlder ? checkpoints : checkpoints.slice(-1)) {
    const handle = files.openSync(`${directory}/${name}`, "write");
    handle.writeSync(Buffer.from("X"), 40);
    handle.closeSync();
  }
  return world;
}

suite("damaged checkpoint heads (P7)", () => {
  test("recovers from the previous checkpoint and history if the newest checkpoint is damaged", async () => {
    const world = await damagedWorld(false);
    const node = await world.open();
    const view = await node.documents.read("notes");
    assert.equal(view.transactions, 31);
    assert.equal(JSON.parse(view.text).k9, 2);
    assert.equal((await node.documents.patch("notes", add("/more", 1))).id, 32);
    assert(await node.checkpoint());
    const page = await node.documents.history("notes", { count: 1_000 });
    assert.equal(page.transactions.length, 32);
    await node.stop();
    await using again = await world.open();
    assert.equal((await again.documents.read("notes")).transactions, 32);
  });

  test("with both checkpoints damaged, rejects the document, rescues its journal and trims the log", async () => {
    const world = await damagedWorld(true);
    await using node = await world.open();
    await assert.rejects(node.documents.read("notes"), { code: "DOCUMENTDAMAGED" });
    await assert.rejects(
      node.documents.patch("notes", add("/x", 1)),
      /checkpoint-3 is damaged at offset/,
    );
    for (let n = 0; n < 5; n++) await node.documents.patch("other", add("/a", n));
    assert(await node.checkpoint());
    await until(() => {
      const { firstIndex, lastIndex } = node.wal.group(documentsWalGroup);
      return lastIndex - firstIndex < 3;
    }, "the journal is trimmed");
    const directory = `data/documents/${directoryOf("notes")}`;
    assert(world.files.listSync(directory).includes("rescued-1"));
    const handle = world.files.openSync(`${directory}/rescued-1`, "read");
    const bytes = Buffer.alloc(handle.sizeSync());
    handle.readSync(bytes, 0);
    handle.closeSync();
    assert(bytes.includes('"/last"'));
  });
});

suite("documents and memory (P8)", () => {
  test("an idle document is unloaded from memory and reloaded unchanged", async () => {
    const clock = new SimulatedClock();
    const world = openWorld(undefined, "a", clock);
    const node = await clock.drive(world.open());
    const { documents } = node;
    for (let n = 0; n < 50; n++) await clock.drive(documents.patch(`d${n}`, add("/n", n)));
    await clock.drive(documents.patch("d7", add("/m", 7)));
    const head = documents.head("d7");
    await clock.advanceSettled(limits.documentIdleMs * 2);
    assert.equal(
      world.files.listSync("data/documents").length,
      50,
      "every document has been written to files",
    );
    assert.deepEqual({ ...documents.head("d7")?.vclock }, { ...head?.vclock });
    const view = await clock.drive(documents.read("d7"));
    assert.equal(view.text, '{"m":7,"n":7}');
    assert.equal((await clock.drive(documents.patch("d7", add("/o", 1)))).id, 3);
    await clock.drive(node.stop());
  });

  test("a history read succeeds even if it takes longer than the idle timeout", async (t) => {
    const clock = new SimulatedClock();
    const world = openWorld(undefined, "a", clock);
    const node = await clock.drive(world.open());
    await clock.drive(node.documents.patch("d", add("/n", 1), { untilFinal: true }));
    await clock.drive(node.documents.checkpoint());
    const open = world.files.openSync.bind(world.files);
    t.mock.method(world.files, "openSync", (...given: Parameters<typeof open>) => {
      const file = open(...given);
      const read = file.read.bind(file);
      file.read = (...range) => delay(clock, limits.documentIdleMs).then(() => read(...range));
      return file;
    });
    const page = node.documents.history("d");
    await clock.advanceSettled(limits.documentIdleMs * 3);
    assert.equal((await page).transactions.length, 1);
    await clock.drive(node.stop());
  });

  test("a null document stays null after a checkpoint and a restart", async (t) => {
    const world = openWorld();
    const before = await world.open();
    await before.documents.put("d", "null", { untilFinal: true });
    await before.documents.checkpoint();
    await before.stop();
    const after = await world.open();
    t.after(() => after.stop());
    assert.equal((await after.documents.read("d")).text, "null");
  });

  test("watchers that end when the node stops are removed from the watcher count", async () => {
    const node = await openWorld().open();
    node.documents.watch("d", { event() {}, ready: () => true, ended() {} });
    await node.documents.put("d", "1");
    assert.equal(node.documents.watchers, 1);
    await node.stop();
    assert.equal(node.documents.watchers, 0);
  });

  test("reading an unknown name does not create a document", async () => {
    await using node = await openWorld().open();
    for (let n = 0; n < 20; n++)
      await assert.rejects(node.documents.read(`none-${n}`), { code: "NODOCUMENT" });
    assert.deepEqual(node.documents.list(), ["default"]);
  });
});
