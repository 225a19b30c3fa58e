/** Value files follow the live values, also on a full disk and across power cuts. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { keepAll, loseAll } from "../../simulator/crash-chooser.ts";
import { PowerLossError } from "../../simulator/disk-error.ts";
import type { SimulatedFileSystem } from "../../simulator/simulated-file-system.ts";
import { valueFileBytes } from "../../simulator/values/value-host.ts";
import { valueRun } from "../../simulator/values/value-run.ts";
import { SeededRandom } from "../../src/base/seeded-random.ts";
import { refusal } from "../support/checks.ts";
import { upTo } from "../support/numbered.ts";
import { byRound } from "../support/round.ts";
import { playUntil } from "../support/seed-search.ts";
import { ValueWorld, segmentBytes, valueOf } from "./value-world.ts";

const fifths = upTo(100).filter((number) => number % 5 === 0);
const others = upTo(100).filter((number) => number % 5 !== 0);

/** Pops and acknowledges these tasks, a few each second. */
async function drain(world: ValueWorld, numbers: readonly number[]): Promise<void> {
  for (let at = 0; at < numbers.length; at += 10) {
    const { tasks } = await world.call("queue.pop", { queue: "q", count: 10 });
    assert.deepEqual(
      tasks.map(({ payload }) => payload),
      numbers.slice(at, at + 10).map((number) => valueOf(number)),
    );
    await world.call("queue.ack", {
      queue: "q",
      leases: tasks.map(({ task, lease }) => ({ task, lease })),
    });
    await world.clock.advanceSettled(300);
  }
}

suite("P8: compaction of value files", () => {
  test("a drained queue gives its files back without further writes, and the node then rests", async () => {
    const world = await ValueWorld.open();
    await world.push(upTo(300));
    assert.ok(world.status.files > 8);
    await drain(world, upTo(300));
    await world.rest();
    assert.deepEqual([world.paths(/\.(val|pack|idx)$/), world.status.copiedBytes], [[], 0]);
    const { operations } = world.files;
    await world.clock.advanceSettled(60_000);
    assert.equal(world.files.operations, operations);
  });

  test("a few old values keep neither their segments nor a file each", async () => {
    const world = await ValueWorld.open();
    for (const round of upTo(40)) {
      await world.set([round]);
      await world.push(upTo(30));
      await drain(world, upTo(30));
    }
    await world.rest();
    assert.ok(valueFileBytes(world.files) <= 2 * 40_000 + 2 * segmentBytes);
    assert.ok(world.status.files <= 12, `${world.status.files} files`);
    await world.restart();
    assert.deepEqual(await world.damagedOf(upTo(40)), []);
  });

  for (const [load, fillerBytes, isPaused] of [
    ["an idle node", 0, false],
    ["light writes", 1, true],
    ["writes that fill segments", 8_000, false],
  ] as const)
    test(`a pass ${isPaused ? "pauses" : "does not pause"} for ${load}`, async () => {
      const world = await ValueWorld.open();
      await world.set(upTo(200));
      await world.turnOver();
      world.readMs = 100;
      world.reads.length = 0;
      await world.delete(upTo(200).filter((number) => number % 5 !== 0));
      await world.clock.drive(world.node.checkpoint());
      for (const _ of upTo(70)) {
        if (fillerBytes > 0)
          await world.call("record.set", { key: "filler", value: valueOf(0, fillerBytes) });
        await world.clock.advanceSettled(5);
      }
      assert.equal(world.reads.length, isPaused ? 2 : 4);
    });

  test("a pass goes on although a second row has come to refer to one of its values", async () => {
    const world = await ValueWorld.open();
    for (const round of upTo(10)) {
      await world.set(upTo(20).map((at) => 20 * round + at));
      await world.push([round]);
    }
    await world.call("queue.alter", { queue: "q", deadLetter: "{q}.dead", onDead: true });
    await world.turnOver();
    const { tasks } = await world.call("queue.pop", { queue: "q", count: 10 });
    world.readMs = 100;
    await world.delete(upTo(200));
    await world.clock.drive(world.node.checkpoint());
    // Both the dead letter and the death for the hook have the payload.
    const leases = tasks.map(({ task, lease }) => ({ task, lease }));
    await world.call("queue.nack", { queue: "q", leases, dead: true });
    await world.rest();
    assert.equal(world.host.fatal, undefined);
    assert.ok(world.status.copiedBytes > 0);
    await world.restart();
    const letters = await world.call("queue.pop", { queue: "{q}.dead", count: 10 });
    assert.deepEqual(
      letters.tasks.map(({ payload }) => payload),
      upTo(10).map((number) => valueOf(number)),
    );
  });

  for (const segments of [4, 1, 0.5])
    test(`a full disk with a reserve of ${segments} × a segment can be drained, although every file has a value that stays`, async () => {
      const world = await ValueWorld.open({ diskReserveBytes: segments * segmentBytes });
      world.files.capacityBytes = 32 * segmentBytes;
      const pushed: number[] = [];
      const kept: number[] = [];
      const full = await refusal(async () => {
        for (const number of upTo(2_000)) {
          await (number % 10 === 0 ? world.set([number]) : world.push([number]));
          (number % 10 === 0 ? kept : pushed).push(number);
        }
      });
      assert.equal(full.code, "DISKFULL");
      await world.restart();
      await drain(world, pushed);
      await world.rest();
      await world.push(upTo(300));
      assert.deepEqual(await world.damagedOf(kept), []);
    });

  test("a failing check of the free space throws from no timer, and the log stops the node", async (t) => {
    const world = await ValueWorld.open();
    await world.set(upTo(100));
    await world.turnOver();
    await world.delete(others.slice(0, 20));
    world.node.values.files.setDiskShort(true);
    const check = t.mock.method(world.files, "freeBytesSync", () => {
      throw new PowerLossError("statfs");
    });
    world.node.values.tick();
    assert.equal(check.mock.callCount(), 1);
    await world.rest();
    assert.match(String(world.host.fatal), /statfs/);
  });

  test("a start reads no value file, and keeps references on without the option", async () => {
    const world = await ValueWorld.open();
    await world.set(upTo(100));
    await world.turnOver();
    world.reads.length = 0;
    await world.restart({ values: undefined });
    assert.deepEqual(
      world.reads.filter(({ path }) => !path.endsWith(".wal")),
      [],
    );
    await world.set([100]);
    assert.equal(world.status.liveBytes, 101_000);
  });

  test("rows from before the threshold stay in memory", async () => {
    const world = await ValueWorld.open({ values: { minBytes: Infinity } });
    await world.set([1]);
    await world.turnOver();
    assert.deepEqual(world.paths(/catalog|\.val$/), []);
    await world.restart({ values: undefined });
    await world.set([2]);
    assert.deepEqual([await world.damagedOf([1, 2]), world.status.liveBytes], [[], 1_000]);
  });

  test("a pass that meets a damaged checkpoint has it rewritten, and goes on", async () => {
    const world = await ValueWorld.open();
    await world.set(upTo(100));
    await world.turnOver();
    for (const path of world.paths(/\.run$/)) world.files.flipBit(path, 200, 1);
    await world.delete(others);
    await world.rest();
    assert.ok(world.status.copiedBytes > 0 && world.errors.length > 0);
    await world.restart();
    assert.deepEqual(await world.damagedOf(fifths), []);
  });
});

suite("P1: power cuts with values on disk", () => {
  test("a cut at each step of keeping, copying and deleting loses no value and leaves no file", async () => {
    const world = await ValueWorld.open({ partitions: 2 });
    const cuts: { disk: SimulatedFileSystem; stored: number[]; step: string }[] = [];
    const stored: number[] = [];
    let hasFailed = false;
    let previous = "";
    world.files.onOperation = ({ kind, path }) => {
      if (
        /\/wal$|catalog|\.(val|pack|idx)$|spare-\d+$/.test(path) &&
        !/spare/.test(kind === "rename" ? "" : path)
      )
        cuts.push({ disk: world.files.clone(), stored: [...stored], step: `${kind} ${path}` });
      // Once, the catalog that lists a pack is renamed, but its sync fails.
      if (
        kind === "rename" &&
        path.endsWith("catalog") &&
        previous.endsWith(".pack") &&
        !hasFailed
      ) {
        hasFailed = true;
        world.files.fail({ on: "syncDirectory", path: /wal$/, code: "EIO" });
      }
      if (path.endsWith(".pack")) previous = path;
    };
    for (const number of upTo(100)) {
      await world.set([number]);
      if (number % 5 === 0) stored.push(number);
    }
    await world.turnOver();
    await world.delete(others);
    await world.rest();
    assert.ok(hasFailed && world.status.copiedBytes > 0 && cuts.length > 60, `${cuts.length} cuts`);
    world.host.kill();
    for (const [at, cut] of cuts.entries()) {
      const choosers = [
        loseAll,
        keepAll,
        { keep: () => false, keepName: () => true },
        new SeededRandom(at),
      ];
      for (const chooser of choosers) {
        world.files = cut.disk.clone();
        world.files.crash(chooser);
        world.files.restart();
        await world.start();
        assert.deepEqual(await world.damagedOf(cut.stored), [], cut.step);
        await world.rest();
        assert.deepEqual(await world.damagedOf(cut.stored), [], cut.step);
        assert.equal(world.paths(/\.(val|pack|idx)$/).length, 2 * world.status.files, cut.step);
        world.host.kill();
      }
    }
  });

  test("random loads keep every value across random cuts, and a seed repeats its run", async () => {
    const seeds = byRound({ short: 3, long: 60 });
    const [first] = await playUntil({ cutsWithPacks: 1 }, seeds, async (seed) => {
      const run = await valueRun(seed);
      return { run, cutsWithPacks: run.packs > 0 ? run.aimedCuts : 0 };
    });
    assert.deepEqual(await valueRun(1), first?.run);
  });
});
