/** How the memory of nodes becomes the replicated pressure, and what status says about it. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../src/base/assert.ts";
import { limits } from "../../src/base/limits.ts";
import { fullPressure } from "../../src/machines/pressure.ts";
import { Machines } from "../cluster/machines.ts";
import { RequestsWorld, codeOf } from "./requests/requests-world.ts";

const memory = { maxBytes: 4 * 2 ** 20, machineBytes: 2 ** 40 };
const queue = "mails";
const large = Buffer.alloc(50_000);

async function fill(write: (round: number) => Promise<unknown>): Promise<number> {
  for (let round = 0; round < 300; round++)
    if ((await codeOf(write(round))) === "MEMORYFULL") return round;
  return assert.fail("nothing was refused");
}

async function leases(world: RequestsWorld, count: number, name = queue) {
  const { tasks } = await world.call("queue.pop", { queue: name, count });
  return tasks.map(({ task, lease }) => ({ task, lease }));
}

suite("the pressure of a partition", () => {
  test("failures stop before they fill the memory, and the node says so until they end", async () => {
    await using world = await RequestsWorld.open({ memory });
    await world.call("queue.create", { queue });
    const payloads = Array.from({ length: 200 }, () => Buffer.of());
    for (;;) {
      await world.call("queue.pushmany", { queue, payloads });
      const held = await leases(world, payloads.length);
      if (held.length === 0) break;
      await world.call("queue.nack", { queue, leases: held, reason: "down", delayMs: 300_000 });
    }
    await world.clock.advance(2_000);
    const { ratio } = world.node.memory;
    assert.ok(ratio > 0.7 && ratio < 0.85, `${ratio}`);
    assert.match(must(world.node.workWatch.warning), /no room for more failures of queue "mails"/);
    await world.call("queue.ack", { queue, leases: await leases(world, 1) });
    await world.clock.advance(1_000);
    assert.equal(world.node.workWatch.warning, undefined);
  });

  test("when kept results fill the reserve, the purge that status names lets work go on", async () => {
    await using world = await RequestsWorld.open({ memory });
    await world.call("queue.create", { queue });
    const finish = async () => {
      const held = await leases(world, 1);
      await world.call("queue.ack", { queue, leases: held, result: large });
    };
    await world.call("queue.pushmany", { queue, payloads: Array(100).fill(Buffer.of()) });
    await fill(finish);
    await world.clock.advance(2_000);
    assert.match(
      must(world.node.workWatch.warning),
      /queue "mails" expire.*purge NAME --state done/,
    );
    await world.call("queue.purge", { queue, state: "done" });
    await world.clock.advance(3_000);
    await finish();
    assert.equal(world.node.workWatch.warning, undefined);
  });

  test("a node that starts above its limit stores results that are smaller than their tasks", async () => {
    const before = await RequestsWorld.open();
    await before.call("queue.create", { queue });
    for (let task = 0; task < 100; task++)
      await before.call("queue.push", { queue, payload: large });
    await before.stop();
    await using world = await RequestsWorld.open({ memory, files: before.files });
    await world.clock.advance(1_000);
    assert.ok(world.node.memory.ratio > 1.5);
    for (let task = 0; task < 100; task++)
      await world.call("queue.ack", {
        queue,
        leases: await leases(world, 1),
        result: Buffer.of(1),
      });
  });

  test("when other data fills the reserve, a queue still stores a few small results", async () => {
    await using world = await RequestsWorld.open({ memory });
    for (const name of [queue, "other"]) {
      await world.call("queue.create", { queue: name });
      await world.call("queue.pushmany", { queue: name, payloads: Array(300).fill(Buffer.of()) });
    }
    await fill(async () => {
      const held = await leases(world, 1, "other");
      await world.call("queue.ack", { queue: "other", leases: held, result: large });
    });
    const storedCount = await fill(async () =>
      world.call("queue.ack", { queue, leases: await leases(world, 1), result: Buffer.of(1) }),
    );
    assert.equal(storedCount, limits.keptEventsWhenFullCount);
  });

  test("a full follower sets it on all replicas, until that follower is gone", async () => {
    const world = new Machines();
    const options = { values: { minBytes: Infinity }, walSegmentBytes: 1_048_576 };
    const a = await world.machine("a").start(options);
    await world.join("b", options);
    const small = await world.join("c", { ...options, memory });
    await world.pass(1_000);
    await fill((round) => a.set(`key ${round}`, large.toString()));
    await world.pass(1_500);
    for (const each of world.all)
      assert.equal(each.partition().stack.pressure.flags & fullPressure, fullPressure);
    small.kill();
    await world.within(10_000, () => a.partition().stack.pressure.flags === 0);
  });
});
