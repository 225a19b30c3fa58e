/** Read errors on a single node: items wait, until the error passes or counts as damage. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { withLimits } from "../../simulator/cluster/small-limits.ts";
import { must } from "../../src/base/assert.ts";
import { limits } from "../../src/base/limits.ts";
import { RecordOperation } from "../../src/machines/records/record-request.ts";
import { countDamaged } from "../../src/values/value-block.ts";
import { pluck } from "../support/checks.ts";
import { upTo } from "../support/numbered.ts";
import { ValueWorld, valueOf } from "./value-world.ts";

const all = upTo(70);
const retryable = { code: "NOQUORUM", retryable: true };
const countsOf = ({ status }: ValueWorld) => [status.unreadable, status.damaged];
const get = (world: ValueWorld, key: number) => world.call("record.get", { key: `${key}` });
const pop = async (world: ValueWorld, count = 3, waitMs = 0) =>
  (await world.call("queue.pop", { queue: "q", count, waitMs })).tasks;

async function filled(): Promise<ValueWorld> {
  const world = await ValueWorld.open();
  await world.set(all);
  await world.turnOver();
  return world;
}

/** Reads the value stream, and counts the values that it marks as damaged. */
async function markedCount({ node, clock }: ValueWorld): Promise<number> {
  const exported = await clock.drive(node.replicaChanges.exportCheckpoint(0, 0));
  const count = async (): Promise<number> => {
    let sum = 0;
    for await (const block of exported.values(0)) sum += countDamaged(block);
    return sum;
  };
  return clock.drive(count().finally(() => exported.release()));
}

suite("P7: an unreadable value", () => {
  for (const [title, fault] of [
    ["file", { on: "read", code: "EIO", path: /1\.val$/ }],
    ["file and index", { on: "read", code: "EIO", path: /1\.(val|idx)$/ }],
    ["file that is away", { on: "open", code: "ENOENT", path: /1\.val$/ }],
  ] as const) {
    test(`in a failing ${title} makes reads and the stream retry, until it returns`, async () => {
      const world = await filled();
      world.files.fail({ ...fault, times: Infinity });
      const error = { ...retryable, message: new RegExp(`1\\.(val|idx).*${fault.code}`) };
      await assert.rejects(get(world, 5), error);
      assert.deepEqual(countsOf(world), [1, 0]);
      await assert.rejects(markedCount(world), error);
      world.files.clearFaults();
      await world.rest();
      assert.deepEqual([countsOf(world), await markedCount(world)], [[0, 0], 0]);
    });

    test(`in a failing ${title} is damaged after ten minutes, with all its neighbours`, async () => {
      const world = await filled();
      world.files.fail({ ...fault, times: Infinity });
      await assert.rejects(get(world, 5), retryable);
      await world.after(0.9 * limits.valueUnreadableMaxMs);
      await assert.rejects(get(world, 5), retryable);
      await world.after(0.1 * limits.valueUnreadableMaxMs);
      const counts = countsOf(world);
      assert.deepEqual(counts, [0, await markedCount(world)]);
      assert.deepEqual(await world.damagedOf([5, 6, 69]), [5, 6]);
      world.files.clearFaults();
      await world.after(limits.valueLostRetryMs);
      assert.deepEqual([countsOf(world), await world.damagedOf(all)], [[0, 0], []]);
    });
  }

  test("in a pack whose index fails is not taken for absent", async () => {
    const world = await filled();
    await world.delete(all.filter((number) => number !== 5));
    world.node.values.files.setDiskShort(true);
    await world.rest();
    world.files.fail({ on: "read", code: "EIO", path: /-\d+\.idx$/, times: Infinity });
    await assert.rejects(get(world, 5), { ...retryable, message: /idx: the read failed with EIO/ });
    world.files.clearFaults();
    assert.deepEqual(await world.damagedOf([5]), []);
  });

  test("is not damaged by the time in which no value can be read", async () => {
    const world = await filled();
    world.files.fail({ on: "read", code: "EIO", path: /\.val$/, times: Infinity });
    await assert.rejects(get(world, 5), retryable);
    await world.after(2 * limits.valueUnreadableMaxMs);
    world.files.clearFaults();
    world.breakSector(5);
    await world.rest();
    await assert.rejects(get(world, 5), retryable);
  });

  test("differs from one in a short file, which is damaged at once", async () => {
    const world = await filled();
    const { path, offset } = world.placeOf(5);
    world.files.truncateFile(path, offset);
    assert.deepEqual(await world.damagedOf([4, 5]), [5]);
  });

  test("lets a write apply, and is forgotten once it is deleted", async () => {
    const world = await filled();
    world.breakSector(5);
    const record = new RecordOperation().at(Buffer.from("5"));
    await assert.rejects(world.execute(record.delete(undefined, { answersOld: true })), {
      code: "UNKNOWNOUTCOME",
      message: /^the request was applied.*EIO/,
    });
    await world.rest();
    assert.deepEqual([(await get(world, 5)).value, countsOf(world)], [null, [0, 0]]);
  });

  test("returns its task uncounted", async () => {
    const world = await ValueWorld.open();
    await world.call("queue.alter", { queue: "q", maxDeliveries: 1, leaseMs: 3_600_000 });
    await world.push([1, 2, 3]);
    await world.turnOver();
    world.breakSector(2);
    await assert.rejects(world.call("queue.peek", { queue: "q", count: 3 }), retryable);
    assert.deepEqual(pluck(await pop(world), "payload"), [valueOf(1), valueOf(3)]);
    const { number } = must(world.node.partitions[0]);
    assert.deepEqual(await pop(world, 1, 20_000), []);
    assert.ok(must(world.node.partitions[0]).number < number + 30);
    world.files.clearFaults();
    const [task] = await pop(world, 1, 30_000);
    assert.deepEqual([task?.payload, task?.deliveries], [valueOf(2), 1]);
  });

  test("does not use up the rate limit of its queue", () =>
    withLimits({ unreadableDelayMaxMs: 1_000 }, async () => {
      const world = await ValueWorld.open();
      await world.call("queue.alter", { queue: "q", rate: 1, ratePeriodMs: 1_000 });
      await world.push([1, 2, 3, 4]);
      await world.turnOver();
      for (const number of [1, 2, 3]) world.breakSector(number);
      assert.deepEqual(pluck(await pop(world, 1, 30_000), "payload"), [valueOf(4)]);
    }));

  test("leaves the log quiet if its task is cancelled during the read", async () => {
    const world = await ValueWorld.open();
    const { task } = await world.call("queue.push", { queue: "q", payload: valueOf(1) });
    await world.turnOver();
    world.breakSector(1);
    const popping = world.host.call("queue.pop", { queue: "q" });
    await world.call("queue.cancel", { queue: "q", task });
    await world.clock.drive(popping);
    const { number } = must(world.node.partitions[0]);
    await world.rest();
    assert.ok(must(world.node.partitions[0]).number < number + 5);
  });

  test("returns its session uncounted", async () => {
    const world = await ValueWorld.open();
    for (const data of [valueOf(1), valueOf(2)])
      await world.call("session.new", { kind: "job", data, afterMs: 0 });
    await world.turnOver();
    world.breakSector(1);
    const take = async () =>
      (await world.call("session.take", { kinds: ["job"], waitMs: 10_000 })).sessions[0];
    assert.deepEqual([(await take())?.records, await take()], [[valueOf(2)], undefined]);
    await assert.rejects(world.call("session.list", { steps: true }), retryable);
    world.files.clearFaults();
    const session = await take();
    assert.deepEqual([session?.records, session?.repeats], [[valueOf(1)], 1]);
  });

  test("does not make its event count as missed", async () => {
    const world = await ValueWorld.open();
    await world.call("queue.alter", { queue: "q", keepMs: 3_600_000 });
    await world.push([1]);
    const { task, lease } = must((await pop(world))[0]);
    await world.call("queue.ack", { queue: "q", leases: [{ task, lease }], result: valueOf(10) });
    await world.turnOver();
    world.breakSector(10);
    await assert.rejects(world.call("queue.events", { queue: "q", after: 0 }), retryable);
  });
});
