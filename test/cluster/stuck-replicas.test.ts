/** A member that is too full to receive deletions replaces its replicas, but never the last copy. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { fileKinds, imageOf } from "../../simulator/damage/damaged-files.ts";
import { MemberLoad } from "../../simulator/members/member-load.ts";
import { must } from "../../src/base/assert.ts";
import { byRound } from "../support/round.ts";
import { type Scene, leaveFree, nodeOf, queue, replicasOf, withCluster } from "./full-world.ts";

/** Fills the hosts with a backlog, and then takes their last free byte. */
async function overfill({ world, a, c }: Scene, hosts = [c]): Promise<void> {
  for (const host of hosts) leaveFree(host, 400_000);
  await world.pass(1_000);
  assert.equal(await world.push(a, 100), "accepted");
  const waits = () => hosts.every((host) => world.problemOf(host).includes("the live data fits"));
  await world.until("they wait for space", waits);
  for (const host of hosts) leaveFree(host, 0);
}

/** As if the follower had not left room, which 0.6.0 and a copy-on-write disk do not. */
function blockLog({ c }: Scene): void {
  const { wal } = nodeOf(c);
  wal.takes = () => !wal.statistics.waits;
}

suite("P7: a member that is too full to catch up", () => {
  for (const way of ["running", "restarted", "spread", "blocked"])
    test(`replaces its replicas once the live data fits (${way})`, () =>
      withCluster(
        async (scene) => {
          const { world, a, c } = scene;
          const before = replicasOf(c);
          if (way === "blocked") blockLog(scene);
          await overfill(scene);
          if (way === "running") await world.pass(6_000);
          assert.deepEqual(replicasOf(c), before);
          await world.call(a, "queue.purge", { queue });
          if (way === "restarted") await world.restart(c);
          await world.expectWhole(c);
          assert.ok(replicasOf(c).every((id) => !before.includes(id)));
        },
        {
          placement: way === "spread" ? way : undefined,
        },
      ));

  test("keeps its replicas while another voter is down", () =>
    withCluster(async (scene) => {
      const { world, a, b, c } = scene;
      const before = replicasOf(c);
      await overfill(scene);
      await world.call(a, "queue.purge", { queue });
      await world.until("it is due", () => world.problemOf(c).includes("its last entries"));
      b.end("powerLoss");
      await world.pass(8_000);
      assert.match(world.problemOf(c), /once the other voters of partitions 0, 1 are healthy/);
      assert.deepEqual(replicasOf(c), before);
      world.start([b]);
      await world.expectWhole(c);
    }));

  test("takes turns with another such member", () =>
    withCluster(
      async (scene) => {
        const { world, a, b, c } = scene;
        await overfill(scene, [b, c]);
        world.checks.push(() => {
          for (const id of [0, 1])
            assert.ok(
              [b, c].some(({ node }) => node === undefined || node.raftGroups[id]?.raft.isVoter),
            );
        });
        await world.call(a, "queue.purge", { queue });
        await world.expectWhole(c);
      },
      { hosts: 5, replicationFactor: 5 },
    ));

  test("replaces them if a checkpoint does not fit beside its old data", () =>
    withCluster(async ({ world, a, c }) => {
      await world.push(a, 80);
      await world.checkpoint();
      c.end("kill");
      leaveFree(c, 120_000);
      await world.call(a, "queue.purge", { queue });
      await world.push(a, 40);
      await world.pass(1_100);
      world.start([c]);
      await world.expectWhole(c);
    }));

  test("frees the files that it kept for a damaged replica, without a free byte", () =>
    withCluster(async ({ world, a, c }) => {
      await world.push(a, 60);
      await world.checkpoint();
      c.end("kill");
      for (const path of fileKinds.run(imageOf(c.files))) c.files.loseFile(path);
      leaveFree(c, 0);
      await world.call(a, "queue.purge", { queue });
      world.start([c]);
      await world.expectWhole(c);
    }));

  test("does not keep a damaged log for documents that its full disk refuses", () =>
    withCluster(async ({ world, a, c }) => {
      await world.push(a, 60);
      await world.write(5);
      await world.pass(2_100);
      c.end("kill");
      const { value } = must(world.items.at(-1));
      for (const [path, bytes] of imageOf(c.files))
        if (path.endsWith(".wal") && bytes.includes(value))
          c.files.flipBit(path, bytes.indexOf(value) + 9, 0);
      leaveFree(c, 50_000);
      await world.write(5);
      await world.call(a, "queue.purge", { queue });
      world.start([c]);
      await world.expectWhole(c);
      assert.ok(nodeOf(c).wal.wasDamaged);
    }));

  for (const log of ["open", "blocked"])
    test(`loses nothing to a crash at any step of the replacement (${log} log)`, async () => {
      const step = byRound({ short: 200, long: 3 });
      for (let seed = byRound({ short: 6, long: 1 }); seed < 120; seed += step)
        await withCluster(
          async (scene) => {
            const { world, a, c } = scene;
            if (log === "blocked") blockLog(scene);
            await overfill(scene);
            await world.call(a, "queue.purge", { queue });
            await world.pass(4_000);
            const load = new MemberLoad(world, world.random);
            load.start();
            let left = seed;
            c.files.onOperation = () => {
              if (c.warnings.join().includes("too full to catch up") && --left === 0)
                c.end(seed % 2 === 0 ? "powerLoss" : "kill");
            };
            await world.until(`crash ${seed} happens`, () => !c.isRunning);
            load.isPaused = true;
            world.start([c]);
            await world.until(`all are healthy after crash ${seed}`, () => world.isHealthy);
            await load.requireDocument(c);
            await world.expectWhole(c);
            await load.require(c);
          },
          { seed },
        );
    });
});
