/** Nodes on the simulated database: a few seeds, and cases that need exact timing or long waits. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { Trace } from "../../simulator/cluster/trace.ts";
import { SimulatedClock } from "../../simulator/simulated-clock.ts";
import { StoreCluster } from "../../simulator/store/store-cluster.ts";
import { runStoreSeed } from "../../simulator/store/store-run.ts";
import { drawStoreSwarm } from "../../simulator/store/store-swarm.ts";
import { must } from "../../src/base/assert.ts";
import { SeededRandom } from "../../src/base/seeded-random.ts";
import { restarted } from "../../src/partition/own-operations.ts";
import { byRound } from "../round.ts";

/** Two nodes that serve one partition, without faults and without notifications. */
async function calm() {
  const time = new SimulatedClock();
  const random = new SeededRandom(1);
  const weather = { latencyMs: 1, failures: 0, newsMs: 0, isSynchronous: true };
  const swarm = {
    ...drawStoreSwarm(random),
    hosts: 2,
    partitions: 1,
    faults: [],
    deadAfterMs: 1_000,
    weather,
  };
  const cluster = new StoreCluster({ time, random, swarm, trace: new Trace(() => 0, undefined) });
  cluster.start();
  await cluster.pass(3_500);
  const copy = (host: number) => must(cluster.nodeOn(host)?.partitions[0]);
  return {
    cluster,
    copy,
    write: (host: number) => copy(host).propose(restarted(1, 1)),
    cut: (host: number, isCut: boolean) =>
      (must(cluster.machines[host]?.process).store.isCut = isCut),
  };
}

suite("nodes on a simulated database", () => {
  test("seeded runs on the database pass all checks under faults, and are reproducible", async () => {
    const reports = [];
    for (const seed of byRound({ short: [1, 1, 2], long: [1, 1, 2, 3, 4, 5, 6, 7] }))
      reports.push(await runStoreSeed(seed));
    assert.deepEqual(
      reports.filter(({ violation }) => violation !== undefined),
      [],
    );
    assert.equal(reports[0]?.hash, reports[1]?.hash);
    for (const name of ["deaths", "snapshots", "losses", "writes", "pushes"] as const)
      assert.ok(
        reports.some((report) => report[name] > 0),
        `no seed has ${name}`,
      );
  });

  test("no client gets NOKIND after a database failover has lost the session kinds", async () => {
    const { violation, losses } = await runStoreSeed(1_798_193_976);
    assert.equal(violation, undefined);
    assert.ok(losses > 0);
  });

  test("the final checks wait for a node that has not yet noticed a database restore", async () => {
    const { violation, pushes } = await runStoreSeed(1_798_430_395);
    assert.equal(violation, undefined);
    assert.ok(pushes > 0);
  });

  test("the final checks wait for the end of a cut that its node has not yet noticed", async () => {
    assert.equal((await runStoreSeed(1_798_757_234)).violation, undefined);
  });

  test("a task that dies again in the dead-letter queue is not counted in two queues", async () => {
    assert.equal((await runStoreSeed(127)).violation, undefined);
  });

  test("the checks allow a node that is cut off from the database to lose its sessions", async () => {
    assert.equal((await runStoreSeed(1_798_544_345)).violation, undefined);
  });

  test("without notifications, another node sees a new entry after one poll", async () => {
    const { cluster, copy, write } = await calm();
    const { number } = copy(1);
    write(0);
    await cluster.pass(100);
    assert.equal(copy(1).number, number + 1);
  });

  test("a long database outage stops no node, and no node is declared dead afterwards", async () => {
    const { cluster, copy, write, cut } = await calm();
    const { number } = copy(0);
    for (const host of [0, 1]) cut(host, true);
    write(0);
    await cluster.pass(120_000);
    assert.equal(copy(0).admit()?.code, "NOQUORUM");
    cut(0, false);
    await cluster.pass(1_000);
    cut(1, false);
    await cluster.pass(5_000);
    assert.deepEqual([cluster.counts.deaths, copy(1).number], [0, number + 1]);
  });

  test("log time keeps advancing when the database's clock is set back", async () => {
    const { cluster, copy, write } = await calm();
    const startMs = cluster.database.wallMs;
    cluster.database.offsetMs = -3_600_000;
    await cluster.pass(16_000);
    write(0);
    await cluster.pass(100);
    assert.ok(Math.abs(copy(1).timestamp - startMs - 15_000) < 100);
  });
});
