/** When an archive gets a base, and what is deleted afterwards. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { SimulatedStore } from "../../../simulator/simulated-store.ts";
import { must } from "../../../src/base/assert.ts";
import { limits } from "../../../src/base/limits.ts";
import { numberOfKey } from "../../../src/node/archive/archive-format.ts";
import { bytesOf } from "../backup/backup-world.ts";
import {
  type Machine,
  Site,
  denied,
  down,
  hanging,
  healthy,
  segmentBytes,
} from "./archive-machines.ts";

const often = { basePiecesCount: 4, partBytes: 1_000 };

suite("the bases of an archive", () => {
  test("a base is due when the entries exceed both the minimum and the last base", async () => {
    const site = new Site();
    const machine = await site.running({ tuning: { baseMinBytes: 2 * segmentBytes } });
    await machine.churn(1);
    await machine.archived();
    assert.equal(site.keys("bases").length, 1);
    for (let key = 0; key < 50; key++)
      await machine.call("record.set", { key: `${key}`, value: Buffer.alloc(20_000) });
    await machine.churn(20);
    const count = site.keys("bases").length;
    await machine.churn(20);
    assert.ok([1, 2].includes(site.keys("bases").length - count), "the data is 15 segments");
  });

  test("a database without writes keeps no object much older than keep", async () => {
    const site = new Site();
    const keepMs = 100_000;
    const machine = await site.running({ keepMs });
    const firstMs = await site.moment();
    await site.pass(keepMs / 2 - 2_000);
    assert.equal(site.keys("bases").length, 1);
    for (let count = 0; count < 40; count++) {
      await site.pass(keepMs / 10);
      assert.ok(site.clock.wallMs() - must(site.pieces[0]).timeMs < 1.6 * keepMs);
      assert.ok(site.keys("bases").length <= 4);
    }
    await assert.rejects(site.restore(firstMs), { code: "BADVALUE" });
    assert.deepEqual(await site.restoredTasks(site.clock.wallMs() - keepMs), [1]);
    assert.equal(machine.log, "");
  });

  test("a short script makes the base that is due by its age", async () => {
    const site = new Site();
    const machine = await site.running();
    await machine.stop();
    await site.pass(limits.archiveKeepMs);
    machine.fateOf = () => ({ answerMs: 100 });
    await (await machine.start()).stop();
    assert.deepEqual([site.keys("bases").length, machine.log], [2, ""]);
  });

  test("a slow base is not cancelled, pieces pass it, and a manual backup waits for it", async () => {
    const site = new Site();
    const machine = await site.running({ tuning: often });
    const answerMs = limits.backupStallMaxMs + 1_000;
    machine.fateOf = ({ key }) => (key.startsWith("parts/") ? { answerMs } : {});
    await machine.churn(3);
    await site.pass(answerMs - 1_000);
    machine.fateOf = ({ key }) => (key.startsWith("parts/") ? { answerMs: 5_000 } : {});
    await site.pass(2_000);
    const backup = bytesOf(machine.node.backups.stream());
    await machine.push(2);
    await machine.archived();
    assert.equal(site.keys("bases").length, 1);
    machine.fateOf = healthy;
    assert.ok((await site.clock.drive(backup)).length > 12_000);
    await site.pass(100);
    assert.deepEqual([site.keys("bases").length, machine.log], [2, ""]);
  });

  test("a manual backup does not wait for a base whose store hangs", async () => {
    const site = new Site();
    const machine = await site.running({ tuning: often });
    machine.fateOf = ({ key }) => (key.startsWith("parts/") ? hanging() : {});
    await machine.churn(3);
    const maxMs = limits.storeSilenceMaxMs + 2_000;
    assert.ok(
      (await site.clock.drive(bytesOf(machine.node.backups.stream()), { maxMs })).length > 0,
    );
  });

  test("processes that are too short for a base are told so, and the advice works", async () => {
    const site = new Site();
    const machine = await site.machine().start("off");
    await machine.push(1);
    await machine.stop();
    machine.fateOf = ({ key }) => (key.startsWith("parts/") ? { answerMs: 4_000 } : {});
    await (await machine.start()).stop();
    assert.match(machine.log, /has no base, so keep it open once until db\.archived\(\)/);
    await (await machine.start()).archived();
    await machine.stop();
    assert.deepEqual(await site.restoredTasks(), [1]);
    for (let count = 0; count < 4; count++) await (await machine.start({ tuning: often })).stop();
    assert.match(machine.log, /a new base is overdue/);
  });

  test("a slow base is abandoned before the files that it keeps fill the disk", async () => {
    const site = new Site();
    const machine = await site.running();
    const overwrite = async (): Promise<void> => {
      for (let key = 0; key < 100; key++) {
        await machine.call("record.set", { key: `${key}`, value: Buffer.alloc(20_000) });
        await site.pass(20);
      }
    };
    await overwrite();
    await machine.stop();
    machine.fateOf = ({ key }) => (key.startsWith("parts/") ? { answerMs: 25_000 } : {});
    await machine.start({ tuning: often });
    machine.files.capacityBytes -= machine.node.wal.spareBytes - 16 * segmentBytes;
    await site.pass(limits.diskCheckEveryMs);
    await overwrite();
    assert.match(must(machine.report.problem), /base has failed: the disk was running short/);
    assert.deepEqual(site.gaps, []);
  });

  test("a base appears only after the pieces up to its end", async () => {
    const site = new Site();
    const machine = await site.running({ tuning: often });
    machine.fateOf = ({ key }) => (key.startsWith("parts/") ? { answerMs: 1_000 } : {});
    await machine.churn(3);
    machine.fateOf = ({ key }) => (key.startsWith("log/") ? down() : {});
    await machine.push(2);
    await site.pass(30_000);
    assert.equal(site.keys("bases").length, 1);
    machine.fateOf = healthy;
    await site.pass(5_000);
    assert.equal(site.keys("bases").length, 2);
  });

  test("failed bases are reported and repeated, and their parts do not pile up", async () => {
    const site = new Site();
    const machine = await site.running({ tuning: often });
    const uploads = () => new Set(site.keys("parts").map(numberOfKey)).size;
    machine.fateOf = ({ key }) => (key.endsWith("-00000002") ? denied() : {});
    await machine.churn(3);
    await site.pass(200_000);
    assert.match(must(machine.report.problem), /the last base has failed/);
    assert.equal(uploads(), 3);
    machine.fateOf = healthy;
    await site.pass(200_000);
    assert.deepEqual(
      [site.keys("bases").length, uploads(), machine.report.problem],
      [2, 2, undefined],
    );
  });

  test("retention keeps the promised moments, and the objects of others", async () => {
    const site = new Site();
    site.objects.set("log/0-notes", Buffer.from("not a piece"));
    const machine = await site.running({ keepMs: 60_000, tuning: often });
    const moments: number[] = [];
    for (let task = 2; task <= 30; task++) {
      moments.push(await site.moment());
      await site.pass(9_980);
      await machine.push(task);
      await machine.archived();
    }
    assert.equal((await site.restoredTasks(moments.at(-6))).at(-1), 24);
    await assert.rejects(site.restore(moments.at(-16)), { code: "BADVALUE" });
    assert.ok(site.objects.delete("log/0-notes"));
    const firsts = ["log", "parts", "bases"].map((each) => numberOfKey(must(site.keys(each)[0])));
    assert.equal(new Set(firsts).size, 1);
  });

  test("retention keeps the last whole base while the newer ones lack a value", async () => {
    const site = new Site();
    const machine = await site.running();
    const value = Buffer.alloc(9_000, "pixel");
    await site.pass(2_000);
    await machine.call("record.set", { key: "photo", value });
    await machine.churn(3);
    await machine.stop();
    for (const path of machine.files.paths()) {
      const at = Buffer.from(machine.files.contents(path)).indexOf("pixel");
      if (at >= 0) machine.files.flipBit(path, at + 100, 0);
    }
    await machine.start({ keepMs: 1, tuning: often });
    for (let count = 0; count < 3; count++) await machine.churn(5).then(() => site.pass(30_000));
    assert.equal(machine.report.damagedValues, 1);
    const copy = await (await site.restore()).start("off");
    assert.ok(value.equals(must((await copy.call("record.get", { key: "photo" })).value)));
    await machine.call("record.set", { key: "photo", value });
    await machine.churn(10);
    assert.ok(site.keys("bases").length <= 2);
  });

  test("keys that may not delete still archive, and the status says so", async () => {
    const site = new Site();
    const machine = await site.running({ keepMs: 1, tuning: often });
    machine.fateOf = ({ verb }) => (verb === "delete" ? denied() : {});
    await machine.churn(10);
    assert.match(must(machine.report.problem), /old objects are not deleted/);
    assert.ok(site.keys("bases").length >= 3);
  });

  test("a document that a peer sends without its history gets a new base", async () => {
    const site = new Site();
    const machine = await site.running();
    await receiveNotes(site, machine);
    await assertNotesArchived(site, machine);
  });

  test("it also gets one if it arrived while the directory had another archive", async () => {
    const site = new Site();
    const machine = await site.running();
    await machine.stop();
    const store = new SimulatedStore(site.clock, { objects: new Map() });
    await machine.start({ store: Object.assign(store, { name: "other" }) });
    await receiveNotes(site, machine);
    await machine.archived();
    await machine.stop();
    await assertNotesArchived(site, await machine.start());
  });
});

async function receiveNotes(site: Site, machine: Machine): Promise<void> {
  const { documents } = (await site.machine().start("off")).node;
  await site.clock.drive(documents.put("notes", '{"a":1}'));
  await site.pass(5_000);
  const base = JSON.stringify(must(documents.stored[0]).replica.base());
  assert.ok(await site.clock.drive(machine.node.documents.installBase("notes", base)));
}

async function assertNotesArchived(site: Site, machine: Machine): Promise<void> {
  await machine.archived();
  const copy = await (await site.restore()).start("off");
  assert.equal((await site.clock.drive(copy.node.documents.read("notes"))).text, '{"a":1}');
}
