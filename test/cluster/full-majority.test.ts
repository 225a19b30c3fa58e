/** P8: a majority of each partition's voters keeps the disk space to commit deletions. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { tagsOf } from "../../simulator/cluster/workloads/state-book.ts";
import type { MemberHost } from "../../simulator/members/member-host.ts";
import { must } from "../../src/base/assert.ts";
import { growthRanks } from "../../src/machines/growth.ts";
import { type Scene, leaveFree, nodeOf, queue, reserveBytes, withCluster } from "./full-world.ts";

const holds = (host: MemberHost, id: number) => nodeOf(host).raftGroups[id] !== undefined;
const termsOf = (host: MemberHost) => nodeOf(host).raftGroups.map((group) => group?.raft.term);

async function shrink(world: Scene["world"], hosts: readonly MemberHost[], bytes = 400_000) {
  // A short node frees some space at first.
  for (let passedMs = 0; passedMs < 2_200; passedMs += 10) {
    for (const host of hosts) leaveFree(host, bytes);
    await world.pass(10);
  }
}

suite("P8: a majority with small disks", () => {
  for (const placement of ["full", "spread"] as const)
    test(`two small disks stop new data, and a purge frees them (${placement})`, () =>
      withCluster(
        async ({ world, a, b, c }) => {
          await shrink(world, [b, c]);
          assert.match(
            await world.push(a, 200),
            new RegExp(`^DISKFULL .* on ${b.name}, ${c.name},`),
          );
          await world.call(a, "queue.purge", { queue });
          await world.expectWhole(c);
        },
        { placement },
      ));

  test("the estimate protects the reserve while no report arrives", () =>
    withCluster(async ({ world, a, b, c }) => {
      await shrink(world, [b, c]);
      nodeOf(a).peers.disks.heardFrom = () => {};
      for (const { disks } of [b, c].map((host) => nodeOf(host).peers))
        Object.defineProperty(disks, "report", { value: disks.report });
      assert.match(await world.push(a, 200), /^DISKFULL/);
      assert.ok(nodeOf(b).wal.spareBytes > -reserveBytes / 2);
    }));

  test("a fast load that leaves nothing behind is not refused", () =>
    withCluster(async ({ world, a }) => {
      await shrink(world, world.hosts, 250_000);
      for (let count = 0; count < 120; count++)
        await world.call(a, "record.set", { key: "key", value: Buffer.alloc(6_000) });
    }));

  test("one short member counts only while another is down", () =>
    withCluster(async ({ world, a, b, c }) => {
      await shrink(world, [c], reserveBytes - 1);
      assert.deepEqual([await world.push(a, 1), c.isReady], ["accepted", false]);
      b.end("kill");
      await world.pass(200);
      assert.match(await world.push(a, 1), new RegExp(`^DISKFULL .* on ${c.name},`));
    }));

  test("a leader with space follows the lower steps of the majority", () =>
    withCluster(async ({ world, a, b, c }) => {
      const refusal = () => must(nodeOf(a).partitions[0]?.admission.refusal);
      await shrink(world, [c], 9_000);
      await shrink(world, [b], reserveBytes - 1);
      assert.equal(refusal().admits, growthRanks.finishing);
      await shrink(world, [b], 9_000);
      assert.equal(refusal().admits, growthRanks.settings);
      assert.ok(refusal().disk);
    }));

  test("three short members keep their leader, stay ready, and drain after a kill", () =>
    withCluster(async ({ world, a, b }) => {
      await world.push(a, 40);
      await world.checkpoint();
      await shrink(world, world.hosts, reserveBytes - 8_000);
      const terms = termsOf(a);
      await world.pass(4_000);
      assert.deepEqual(termsOf(a), terms);
      await world.restart(a);
      await world.until("it serves", () => nodeOf(a).partitions.every(({ serves }) => serves));
      await world.pass(1_000);
      assert.ok(world.hosts.filter(({ isReady }) => isReady).length >= 2);
      assert.ok(!world.isHealthy);
      for (const host of world.hosts) {
        assert.match(await world.push(host, 1), /^DISKFULL/);
        const { tasks } = await world.call(host, "queue.pop", { queue });
        await world.call(host, "queue.ack", {
          queue,
          leases: tasks.map(({ task, lease }) => ({ task, lease })),
        });
      }
      await world.call(a, "queue.purge", { queue });
      await world.expectWhole(b);
    }));

  test("a leader whose log ends hands over to a member that is only short", () =>
    withCluster(async ({ world, a, b, c }) => {
      await shrink(world, [b, c], reserveBytes - 1);
      a.files.fail({ on: "write", code: "ENOSPC", times: Infinity });
      await world.call(b, "queue.purge", { queue });
      await world.pass(2_000);
      assert.ok(nodeOf(a).raftGroups.every((group) => group?.raft.leader !== group?.replica));
      assert.deepEqual([a.isReady, b.isReady, c.isReady], [false, true, true]);
    }));

  test("other partitions of a spread cluster do not fill a member that one partition needs", () =>
    withCluster(
      async ({ world }) => {
        const holders = (id: number) => world.hosts.filter((host) => holds(host, id));
        await world.until(
          "it is balanced",
          () =>
            world.hosts.every((host) => nodeOf(host).replicas.length > 0) &&
            holders(0).length + holders(1).length === 6,
        );
        const shared = must(holders(0).find((host) => holds(host, 1)));
        const other = must(holders(0).find((host) => !holds(host, 1)));
        const client = must(holders(1).find((host) => host !== shared));
        await world.pass(1_000);
        const second = must(tagsOf(2)[1]);
        await world.call(client, "queue.create", { queue: second });
        await shrink(world, [shared], reserveBytes - 1);
        assert.equal(await world.push(client, 1, second), "accepted");
        await shrink(world, [other], 9_000);
        assert.match(await world.push(client, 1, second), /^DISKFULL/);
      },
      { hosts: 5, placement: "spread", replicationFactor: 3 },
    ));
});
