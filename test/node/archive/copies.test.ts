/** A copy of the files of an archive's writer. Each report is followed by its advice. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Site, down } from "./archive-machines.ts";

const isCopy = /data is a copy of the directory that wrote the archive/;

for (const isOutdated of [false, true])
  test(`a copy ${isOutdated ? "that lacks later writes" : "of a quiet database"} serves, but leaves the archive alone`, async () => {
    const site = new Site();
    const original = await site.running();
    const copy = original.copyFiles();
    if (isOutdated) await original.push(2);
    await original.archived();
    for (let count = 0; count < 2; count++) {
      await copy.start();
      await site.pass(70_000);
      assert.match(copy.log, isCopy);
      assert.doesNotMatch(copy.log, /gap/);
      await assert.rejects(copy.archived(), { code: "BADCONFIG", message: isCopy });
      await copy.churn(4);
      const { state, problem = "", lagMs, lagLimitMs, heldBytes } = copy.report;
      assert.deepEqual([state, lagMs > lagLimitMs, heldBytes], ["refused", true, 0]);
      assert.match(problem, isCopy);
      await copy.stop();
    }
    assert.equal(copy.requestsCount, 0);
    await original.push(3);
    await original.stop();
    await (await original.start()).archived();
    assert.deepEqual(await site.restoredTasks(), isOutdated ? [1, 2, 3] : [1, 3]);
  });

test("a moved directory takes the archive with a claim, although the original has used one", async () => {
  const site = new Site();
  await (await site.running()).stop();
  const original = await (await site.restore()).start({ claim: true });
  await original.stop();
  const moved = await original.copyFiles().start();
  await moved.push(2);
  await moved.stop();
  moved.fateOf = down;
  await assert.rejects(moved.start({ claim: true }), { code: "NOCONNECTION" });
  moved.fateOf = original.fateOf;
  await (await moved.start({ claim: true })).stop();
  assert.doesNotMatch(moved.log, /remove --archive-claim/);
  await (await moved.start({ claim: true })).stop();
  assert.match(moved.log, /remove --archive-claim.*any copy/);
  await moved.start();
  await moved.push(3);
  await moved.archived();
  assert.deepEqual(await site.restoredTasks(), [1, 2, 3]);
  await assert.rejects(original.start({ claim: true }), /another node has claimed/);
});

test("a copy whose claim was interrupted claims again, after the original has gone on", async () => {
  const site = new Site();
  const original = await site.running();
  const copy = original.copyFiles();
  copy.fateOf = ({ verb, key }) => (verb === "create" && key.startsWith("log/") ? down() : {});
  await assert.rejects(copy.start({ claim: true }), { code: "NOCONNECTION" });
  await original.push(2);
  await original.stop();
  copy.fateOf = original.fateOf;
  await copy.start({ claim: true });
  assert.deepEqual(await site.restoredTasks(), [1]);
});

test("a copy needs no claim for an empty archive, but for the original's under another name", async () => {
  const site = new Site();
  const original = await site.running();
  await original.stop();
  const copy = original.copyFiles();
  copy.storeName = "another name";
  await copy.start();
  await assert.rejects(copy.archived(), isCopy);
  await copy.stop();
  site.objects.clear();
  await (await copy.start()).stop();
  await (await copy.start()).archived();
  assert.deepEqual(await site.restoredTasks(), [1]);
});

test("the inode or the birth time tells a copy, where both directories have it", async () => {
  for (const [own, other, state] of [
    [{ number: "2", birthMs: 1 }, { number: "2", birthMs: 2 }, "refused"],
    [{ number: "2", birthMs: 1 }, { number: "3", birthMs: 1 }, "refused"],
    [{ number: "2" }, { number: "3", birthMs: 1 }, "refused"],
    [{ number: "2" }, { number: "2", birthMs: 1 }, "continuous"],
    [{ number: "2", birthMs: 1 }, { birthMs: 1 }, "continuous"],
    [{}, {}, "continuous"],
  ] as const) {
    const site = new Site();
    const original = site.machine();
    original.files.inode = own;
    await (await original.start()).stop();
    const copy = await original.copyFiles(other).start();
    await site.pass(100);
    assert.equal(copy.report.state, state, JSON.stringify([own, other]));
  }
});

test("a copy that was emptied and has restored itself is the archive's writer", async () => {
  const site = new Site();
  const original = await site.running();
  await original.stop();
  const next = site.machine();
  next.files.inode = { number: "3" };
  next.files.makeDirectorySync("data");
  const file = next.files.openSync("data/archive.state", "create");
  file.writeSync(original.files.contents("data/archive.state"), 0);
  file.closeSync();
  await (await next.start({ restore: true })).archived();
  assert.deepEqual(await next.tasks(), [1]);
});
