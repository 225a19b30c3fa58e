import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { pieceKey } from "../../../../src/node/archive/archive-format.ts";
import { restoreAtStart } from "../../../../src/node/archive/reading/start-restore.ts";
import { readOrMakeIdentity } from "../../../../src/node/identity/identity.ts";
import { add } from "../../../documents/documents-world.ts";
import { byRound } from "../../../support/round.ts";
import { type Machine, Site } from "../archive-machines.ts";
import { advisedTasks, archiveTasks, restore, storeOf } from "./archived-data.ts";

const foreign = ["data/README", "data/documents/letter.txt"];

/** A directory with the user's files, and with those of an interrupted first start. */
async function withLeftovers(site: Site): Promise<Machine> {
  const machine = site.machine();
  const { files, environment } = machine;
  for (const name of ["documents", "wal"]) {
    files.makeDirectorySync(`data/${name}`);
    await site.clock.drive(readOrMakeIdentity(environment, "data", {}));
  }
  for (const path of [...foreign, "data/wal/catalog"]) files.openSync(path, "create").closeSync();
  for (const path of [".", "data", "data/documents", "data/wal"]) files.syncDirectorySync(path);
  return machine;
}

describe("a restore at the start", () => {
  it("is repeated after a power cut, and keeps the user's files", async () => {
    const site = new Site();
    const writer = await site.running();
    await site.clock.drive(writer.node.documents.patch("notes", add("/a", 1)));
    await writer.stop();
    const objects = new Map(site.objects);
    for (let count = 0, isDone = false; !isDone; count += byRound({ short: 23, long: 1 })) {
      site.objects.clear();
      for (const [key, bytes] of objects) site.objects.set(key, bytes);
      const cut = await withLeftovers(site);
      cut.files.failAfter(count);
      await assert.rejects(cut.start({ restore: true }).then(() => cut.stop()));
      cut.files.crash(site.random);
      const machine = cut.copy();
      cut.kill();
      isDone = machine.files.existsSync("data/node.json");
      if (machine.files.existsSync("data/restore.scratch"))
        await assert.rejects(machine.copy().start("off"), /was interrupted/);
      await machine.start({ restore: true });
      assert.deepEqual(await machine.tasks(), [1]);
      assert.equal((await site.clock.drive(machine.node.documents.read("notes"))).text, '{"a":1}');
      assert.ok(foreign.every((path) => machine.files.existsSync(path)));
      assert.ok(!machine.files.existsSync("data/restore.scratch"));
      machine.kill();
    }
  });

  it("warns of repeated work and new keys, unless the last writer closed the archive", async () => {
    const site = new Site();
    await (await site.running()).stop();
    const [second, third] = [site.machine(), site.machine()];
    await second.start({ restore: true });
    assert.equal(second.log, "");
    second.kill();
    await third.start({ restore: true }, { waitForDataMs: 60_000 });
    assert.match(third.log, /writes after 2\S+ may be lost.*will run again.*new idempotency keys/);
    third.kill();
  });

  it("leaves only its claim after damage, and names the command that works", async () => {
    const site = new Site();
    const writer = await site.running();
    const [lost = 0] = await archiveTasks(site, writer, [2]);
    await writer.stop();
    site.objects.delete(pieceKey(lost));
    const machine = site.machine();
    const advice = /truba restore s3:\S+ --data data --at/;
    assert.deepEqual(
      await advisedTasks(site, machine.start({ restore: true }), "DATADAMAGED", advice),
      [[1]],
    );
    assert.deepEqual(machine.files.listSync("data"), ["archive.state"]);
  });

  it("rejects, and removes its files, if the disk fails", async () => {
    const site = new Site();
    await site.running();
    for (const [path, code, wanted] of [
      [/scratch.*run/, "ENOSPC", "DISKFULL"],
      [/scratch/, "EIO", "EIO"],
      [/wal/, "EIO", "EIO"],
    ] as const) {
      const { files, environment } = site.machine();
      files.makeDirectorySync("data");
      files.fail({ on: "write", path, code, times: Infinity });
      const restoring = restoreAtStart(environment, { store: storeOf(site), directory: "data" });
      await assert.rejects(site.clock.drive(restoring), { code: wanted });
      assert.deepEqual(files.listSync("data"), []);
    }
  });

  it("checks the free space before it fetches the base", async () => {
    const site = new Site();
    await site.running();
    const [machine, store] = [site.machine(), storeOf(site)];
    machine.files.capacityBytes = 1_000;
    store.fateOf = ({ key }) => (key.startsWith("parts/") ? { error: "BADCONFIG" } : {});
    await assert.rejects(restore(site, { store }, machine), {
      code: "DISKFULL",
      message: /at least \d.* only \d/,
    });
  });
});
