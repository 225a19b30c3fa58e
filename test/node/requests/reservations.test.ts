/** The node reserves the work of clients that reclaim, and releases what they do not reclaim. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { limits } from "../../../src/base/limits.ts";
import { silentLogger } from "../../../src/base/logger.ts";
import { NodeNetwork } from "../../../src/base/network/node-network.ts";
import { SeededRandom } from "../../../src/base/seeded-random.ts";
import { restoreBackup } from "../../../src/node/backup/restore.ts";
import { pluck } from "../../support/checks.ts";
import { RequestsWorld, turn, worldWithQueue } from "./requests-world.ts";

const queue = "q";

/** A reclaiming client takes `count` tasks. */
async function hold(world: RequestsWorld, count: number, leaseMs = 3_600_000) {
  const owner = world.node.requests.openOwner({ reclaims: true, cutOff() {} });
  await Promise.all(Array.from({ length: count }, () => world.push(queue, "x", owner)));
  const leases = [];
  while (leases.length < count) {
    const request = { queue, count: limits.takeMaxCount, leaseMs };
    leases.push(...(await world.call("queue.pop", request, owner)).tasks);
  }
  return { owner, leases };
}

async function pass(world: RequestsWorld, seconds: number): Promise<void> {
  for (let left = seconds; left > 0; left--) {
    await world.clock.advance(1_000);
    await turn();
  }
}

async function leasedCount(world: RequestsWorld): Promise<number> {
  await turn();
  return (await world.call("queue.count", { queue })).leased;
}

suite("Q28: reservations", () => {
  for (const [how, deliveries] of [
    ["stop", 0],
    ["die", 1],
  ] as const)
    test(`after "${how}" the grace period begins at the restart; then deliveries is ${deliveries}`, async () => {
      await using world = await worldWithQueue();
      const count = 2 * limits.sweepMaxRows + 5;
      await hold(world, count);
      await world[how]();
      await world.start();
      // Reservations are ordinary rows, so they survive a checkpoint and a second restart.
      await world.node.checkpoint();
      await world.die();
      await world.clock.advance(60_000);
      await world.start();
      await pass(world, 10);
      assert.equal(await leasedCount(world), count);
      await pass(world, 1);
      assert.equal(await leasedCount(world), 0);
      const { tasks } = await world.call("queue.peek", { queue, count: 1 });
      assert.deepEqual(pluck(tasks, "deliveries"), [deliveries]);
    });

  test("S7: a reservation ends with the lease or the silence timeout", async () => {
    await using world = await worldWithQueue();
    const { owner } = await hold(world, 1, 5_000);
    const held = await world.call("session.new", { kind: "job" }, owner);
    await world.die();
    await world.start();
    await pass(world, 4);
    assert.equal((await world.call("session.get", { session: held.session })).state, "active");
    await pass(world, 2);
    assert.equal(await leasedCount(world), 0);
    assert.equal((await world.call("session.get", { session: held.session })).state, "stored");
  });

  test("a reclaim changes only the holder, and reports the tasks that have moved on", async () => {
    await using world = await worldWithQueue();
    const { owner, leases } = await hold(world, 2);
    const { task } = must(leases[0]);
    await world.call("queue.cancel", { queue, task });
    const before = await world.call("queue.peek", { queue, state: "leased" });
    const next = world.owner();
    const response = await world.call("queue.reclaim", { queue, leases }, next);
    assert.deepEqual(response, { settled: 1, lost: [task] });
    world.node.requests.closeOwner(owner);
    await pass(world, 12);
    assert.deepEqual(await world.call("queue.peek", { queue, state: "leased" }), before);
    world.node.requests.closeOwner(next);
    assert.equal(await leasedCount(world), 0);
  });

  test("a restore ends every reservation", async () => {
    await using world = await worldWithQueue();
    await hold(world, 1);
    await world.die();
    await world.start();
    const { clock, files } = world;
    const parts = { random: new SeededRandom(1), network: new NodeNetwork(), logger: silentLogger };
    const options = { directory: "restored", chunks: world.node.backups.stream() };
    files.makeDirectorySync("restored");
    await restoreBackup({ ...parts, clock, files }, options);
    await using restored = await RequestsWorld.open({ files, dataDirectory: "restored" });
    assert.deepEqual([await leasedCount(world), await leasedCount(restored)], [1, 0]);
  });

  test("a worker that dies while its node waits for work to finish gets no reservation", async () => {
    await using world = await worldWithQueue();
    const { owner } = await hold(world, 1);
    const finished = world.node.finishWork(1_000);
    world.node.requests.closeOwner(owner);
    assert.equal(await leasedCount(world), 0);
    await Promise.all([finished, pass(world, 1)]);
  });
});
