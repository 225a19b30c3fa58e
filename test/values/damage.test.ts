/** Damage to value files: what is lost, what is reported, and what prevents a start. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { withLimits } from "../../simulator/cluster/small-limits.ts";
import { must } from "../../src/base/assert.ts";
import { limits } from "../../src/base/limits.ts";
import { RecordOperation } from "../../src/machines/records/record-request.ts";
import { encodeCheckedJson } from "../../src/state/checked-json.ts";
import { pluck } from "../support/checks.ts";
import { upTo } from "../support/numbered.ts";
import { ValueWorld, valueOf } from "./value-world.ts";

const all = upTo(150);
const fifths = all.filter((number) => number % 5 === 0);
const others = all.filter((number) => number % 5 !== 0);
const catalog = "/data/wal/catalog";

async function filled(): Promise<ValueWorld> {
  const world = await ValueWorld.open();
  await world.set(all);
  await world.turnOver();
  return world;
}

suite("P7: a damaged value", () => {
  test("fails only its own reads, which name the item, the file and the offset", async () => {
    const world = await filled();
    const { path, offset } = world.flip(5);
    world.flip(40);
    assert.deepEqual(await world.damagedOf(all), [5, 40]);
    await assert.rejects(world.call("record.get", { key: "5" }), {
      message: `a value of record "5" is damaged: ${path} at offset ${offset}: checksum mismatch`,
    });
    assert.deepEqual([world.status.damaged, world.errors.length], [2, 2]);
    await world.set([5, 40]);
    assert.deepEqual([await world.damagedOf(all), world.status.damaged], [[], 0]);
  });

  test("does not stop a write that returns it, and the error says so", async () => {
    const world = await filled();
    world.flip(5);
    const deletion = new RecordOperation()
      .at(Buffer.from("5"))
      .delete(undefined, { answersOld: true });
    await assert.rejects(world.execute(deletion), {
      code: "DATADAMAGED",
      message: /^the request was applied/,
    });
    assert.equal((await world.call("record.get", { key: "5" })).value, null);
  });

  test("makes its task dead in its own queue, from where it can be revived", async () => {
    const world = await ValueWorld.open();
    await world.call("queue.alter", { queue: "q", deadLetter: "{q}.dead", leaseMs: 3_600_000 });
    await world.push([1, 2, 3]);
    await world.turnOver();
    world.breakSector(2);
    const pop = async () =>
      pluck((await world.call("queue.pop", { queue: "q", count: 3 })).tasks, "payload");
    assert.deepEqual(await pop(), [valueOf(1), valueOf(3)]);
    await world.after(limits.valueUnreadableMaxMs);
    assert.deepEqual(await pop(), []);
    await world.rest();
    assert.equal((await world.call("queue.count", { queue: "q" })).dead, 1);
    const dead = must((await world.call("queue.peek", { queue: "q", match: "EIO" })).tasks[0]);
    assert.deepEqual([dead.payload, dead.failures?.[0]?.reason], [undefined, dead.damaged]);
    world.files.clearFaults();
    await world.call("queue.revive", { queue: "q" });
    assert.deepEqual([await pop(), world.status.damaged], [[valueOf(2)], 0]);
  });

  test("does not stop the events of its queue", async () => {
    const world = await ValueWorld.open();
    await world.call("queue.alter", { queue: "q", keepMs: 3_600_000 });
    await world.push([1, 2]);
    const { tasks } = await world.call("queue.pop", { queue: "q", count: 2 });
    for (const [at, { task, lease }] of tasks.entries())
      await world.call("queue.ack", {
        queue: "q",
        leases: [{ task, lease }],
        result: valueOf(10 + at),
      });
    await world.turnOver();
    world.flip(10);
    const { events, missed } = await world.call("queue.events", { queue: "q", after: 0, count: 2 });
    assert.deepEqual([pluck(events, "result"), missed], [[valueOf(11)], 1]);
    await assert.rejects(world.call("queue.task", { queue: "q", task: must(tasks[0]).task }), {
      code: "DATADAMAGED",
    });
  });

  test("is copied unchanged by a pass", async () => {
    const world = await filled();
    for (const number of [5, 30, 55]) world.flip(number);
    await world.delete(others);
    world.node.values.files.setDiskShort(true);
    await world.rest();
    assert.deepEqual([world.paths(/\.val$/), world.status.damaged], [[], 3]);
    await world.restart();
    assert.deepEqual(await world.damagedOf(fifths), [5, 30, 55]);
  });

  test("keeps its file while it is unreadable, so that a passing error loses nothing", async () => {
    const world = await filled();
    world.breakSector(30);
    await world.delete(others);
    world.node.values.files.setDiskShort(true);
    await world.after(limits.valueUnreadableMaxMs);
    assert.deepEqual(world.paths(/\.val$/), [world.placeOf(30).path]);
    world.files.clearFaults();
    world.clock.elapse(limits.valueLostRetryMs);
    await world.rest();
    assert.deepEqual([world.paths(/\.val$/), await world.damagedOf(fifths)], [[], []]);
  });

  test("is not assumed after one failed read, or for a lack of descriptors", async () => {
    const world = await filled();
    world.files.fail({ on: "read", code: "EIO", path: /\.val$/ });
    world.files.fail({ on: "read", code: "EIO", path: /\.idx$/ });
    world.files.fail({ on: "open", code: "EMFILE", times: 20 });
    assert.deepEqual(await world.damagedOf(all), []);
  });

  test("is the only loss of a flipped bit in a pack's index", async () => {
    const world = await filled();
    await world.delete(others);
    world.node.values.files.setDiskShort(true);
    await world.rest();
    world.files.flipBit(must(world.paths(/\.idx$/)[0]), 16 * 3 + 5, 6);
    assert.equal((await world.damagedOf(fifths)).length, 1);
  });

  test("in a truncated or deleted file does not harm the log when that file is freed", async () => {
    const world = await filled();
    world.files.truncateFile(world.placeOf(5).path, 100);
    world.files.loseFile(world.placeOf(60).path);
    await world.delete(all);
    await world.rest();
    for (const path of world.paths(/spare/))
      assert.equal(world.files.contents(path).length, world.node.wal.segmentBytes);
    await world.set(all);
    assert.deepEqual(await world.damagedOf(all), []);
  });
});

suite("P7: the scrub", () => {
  test("reads every live value once a week, at its pace, although the node restarts", () =>
    withLimits({ valueScrubBytesPerSecond: 10_000 }, async () => {
      const world = await filled();
      world.flip(70);
      const after = async (days: number, seconds = 20) => {
        await world.crash();
        world.clock.elapse(days * 86_400_000);
        await world.start();
        await world.clock.advanceSettled(seconds * 1_000);
        return world.status.scrubbedBytes;
      };
      assert.equal(await after(6), 0);
      const early = await after(2, 2);
      assert.ok(early > 0 && early < 75_000, `${early} bytes`);
      await world.clock.advanceSettled(20_000);
      assert.deepEqual([world.status.scrubbedBytes, world.status.damaged], [150_000, 1]);
      assert.equal(await after(6), 0);
    }));

  test("also reads the values that are still in the log", async () => {
    const world = await ValueWorld.open();
    await world.set([1, 2]);
    world.host.process.jumpWall(limits.valueScrubEveryMs);
    await world.rest();
    assert.equal(world.status.scrubbedBytes, 2_000);
  });
});

const replace = ({ files }: ValueWorld, content: object): void => {
  const bytes = encodeCheckedJson(JSON.stringify(content));
  files.overwrite(catalog, 0, bytes);
  files.truncateFile(catalog, bytes.length);
};

suite("P7: a node refuses to start, and deletes nothing,", () => {
  const cases: [string, (world: ValueWorld) => void, RegExp][] = [
    [
      "a value file is missing",
      (world) => world.files.loseFile(world.placeOf(5).path),
      /1\.val: the file is listed/,
    ],
    ["the catalog has a later format", (world) => replace(world, { format: 2 }), /has format 2/],
  ];
  for (const [title, damage, message] of cases)
    test(`if ${title}`, async () => {
      const world = await filled();
      await world.crash();
      damage(world);
      const before = world.paths(/\.(val|idx|wal)$/);
      await assert.rejects(world.start(), {
        code: title.includes("later") ? "DATAVERSION" : "DATADAMAGED",
        message,
      });
      assert.deepEqual(world.paths(/\.(val|idx|wal)$/), before);
    });
});
