/** Feature levels and leadership transfer. A node with `maxLevel: 1` acts as the older version. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../src/base/assert.ts";
import { featureLevels } from "../../src/base/feature-level.ts";
import { helloVersion } from "../../src/cluster/links/messages.ts";
import { checkUpgrade } from "../../src/cluster/roster/upgrade-check.ts";
import { levelOperation } from "../../src/machines/members/level.ts";
import type { Outcome } from "../../src/machines/outcome.ts";
import { levelOfCode, operationCodes } from "../../src/machines/operation.ts";
import { detached } from "../../src/machines/owner.ts";
import { finishUpgrade, upgradeNotice } from "../../src/node/upgrade.ts";
import { execute } from "../../src/partition/answer.ts";
import { type Machine, Machines, threeNodes } from "./machines.ts";

const old = { maxLevel: 1, cluster: { version: "0.9" } };

async function oldCluster(version = old) {
  const world = new Machines();
  const a = await world.machine("a").start({ ...version, name: "a" });
  const b = await world.join("b", { ...version, name: "b" });
  const c = await world.join("c", { ...version, name: "c" });
  await world.pass(1_000);
  const restart = async (machine: Machine, options = {}) => {
    machine.kill();
    await machine.start(options);
    await world.pass(2_000);
  };
  const finish = (...without: string[]) => world.time.drive(finishUpgrade(a.node, without));
  return { world, a, b, c, restart, finish };
}

const levels = (...machines: Machine[]) =>
  machines.flatMap(({ node }) => node.partitions.map(({ level }) => level)).join("");

const releasedCounts = (needed: number[]) =>
  [1, 2, 3, 4].map((level) => needed.filter((each) => each === level).length);

suite("feature levels", () => {
  test("a new cluster starts at the highest feature level", async () => {
    const { a, b, c } = await threeNodes();
    assert.equal(levels(a, b, c), "555555");
    assert.equal(upgradeNotice(c.node), undefined);
  });

  test("a single node raises its feature level at startup and never lowers it", async () => {
    const world = new Machines();
    const a = await world.machine("a").start(old);
    assert.equal(levels(a), "11");
    a.kill();
    await a.start();
    assert.equal(levels(a), "55");
    await world.time.drive(execute(must(a.node.partitions[0]), levelOperation(1)));
    await world.time.drive(a.node.checkpoint());
    a.kill();
    assert.equal(levels(await a.start(old)), "55");
  });

  test("a cluster can be rolled back until the upgrade is finished", async () => {
    const { world, a, b, c, restart, finish } = await oldCluster();
    for (const machine of [a, b, c]) await restart(machine);
    assert.equal(levels(a, b, c), "111111");
    assert.match(must(upgradeNotice(b.node)), /not finished: run "truba upgrade finish"/);
    await restart(c, old);
    await c.set("key", "rolled back");
    assert.match(must(upgradeNotice(b.node)), /upgrade c, then run/);
    await assert.rejects(finish(), { code: "BADCHANGE", message: /c runs version 0.9/ });
    await restart(c);
    assert.deepEqual([await finish(), await finish()], [5, 5]);
    await world.within(1_000, () => levels(a, b, c) === "555555");
    assert.equal(await b.get("key"), "rolled back");
    await world.pass(200);
    await assert.rejects(restart(c, old), { code: "BADCONFIG", message: /feature level 5/ });
  });

  test("a cluster at level 2 keeps its features, and rejects those of level 3 until it is raised", async () => {
    const released = { ...old, maxLevel: 2 };
    const { world, a, b, c, restart, finish } = await oldCluster(released);
    for (const machine of [a, b]) await restart(machine);
    await assert.rejects(finish(), { code: "BADCHANGE", message: /level 5; c runs version 0.9/ });
    await restart(c);
    const start = { workflow: "w", id: "1", create: true };
    await world.time.drive(a.node.requests.call("workflow.start", start, { owner: detached }));
    await world.time.drive(a.node.cluster.setPlacement("spread"));
    const newer = { code: 146, slot: 0, encode: () => assert.fail("it was encoded") };
    await assert.rejects(execute(must(a.node.partitions[0]), newer), {
      code: "NOTSUPPORTED",
      message: /needs feature level 3, and the cluster is at level 2/,
    });
    assert.equal(levels(a, b, c), "222222");
    assert.equal(await finish(), 5);
    await world.within(1_000, () => levels(a, b, c) === "555555");
    await world.pass(200);
    await assert.rejects(restart(c, released), { code: "BADCONFIG", message: /feature level 5/ });
  });

  test("a replica that has not applied a finished upgrade asks its clients to retry", async () => {
    const { world, a, b, c, restart } = await oldCluster({ ...old, maxLevel: 2 });
    for (const machine of [a, b, c]) await restart(machine);
    const options = { owner: detached };
    await world.time.drive(a.node.requests.call("queue.create", { queue: "q" }, options));
    await world.time.drive(a.node.cluster.agreeOnLevel({ level: 5, without: [] }));
    assert.equal(levels(a), "22");
    const request = { queue: "q", payload: Buffer.of(1), key: "k" };
    const push = () => world.time.drive(a.node.requests.call("queue.push", request, options));
    await assert.rejects(push(), { code: "LOADING", retryable: true });
    await world.within(2_000, () => levels(a) === "55");
    assert.equal((await push()).duplicate, false);
  });

  for (const level of [3, 4])
    test(`a cluster at level ${level} keeps its features, and can be rolled back until it is raised`, async () => {
      const released = { ...old, maxLevel: level };
      const { world, a, b, c, restart, finish } = await oldCluster(released);
      for (const machine of [a, b, c]) await restart(machine);
      await restart(c, released);
      await assert.rejects(finish(), { code: "BADCHANGE", message: /level 5; c runs version 0.9/ });
      const push = { queue: "default", payload: Buffer.of(1), key: "k" };
      await world.time.drive(a.node.requests.call("queue.push", push, { owner: detached }));
      assert.equal(levels(a, b, c), String(level).repeat(6));
      await restart(c);
      assert.equal(await finish(), 5);
      await world.within(1_000, () => levels(a, b, c) === "555555");
      await world.pass(200);
      await assert.rejects(restart(c, released), { code: "BADCONFIG", message: /feature level 5/ });
    });

  test("the released feature levels get no new operations or features", () => {
    assert.deepEqual(
      releasedCounts(Object.values(operationCodes).map(levelOfCode)),
      [53, 18, 17, 16],
    );
    assert.deepEqual(releasedCounts(Object.values(featureLevels)), [0, 12, 31, 41]);
  });

  test("a dead member blocks the upgrade unless it is skipped", async () => {
    const { world, a, b, c, restart, finish } = await oldCluster();
    for (const machine of [a, b]) await restart(machine);
    await assert.rejects(finish("c"), /c is running/);
    await assert.rejects(finish("d"), {
      code: "BADVALUE",
      message: /"d": no member has that name; the members are a, b, c/,
    });
    const { nodeId } = c.node.identity;
    // Node c appears dead to a, but keeps its link to b. A relay would take a second longer.
    world.network.cut("a", "c");
    await world.pass(10);
    world.network.partition("a", "c");
    await assert.rejects(finish(), /--without c/);
    await finish("c");
    assert.deepEqual(a.node.identity.membership?.roster.leaving, [nodeId]);
    await world.within(1_000, () =>
      c.node.cluster.nodes().every((each) => each.isUp === each.isSelf),
    );
    c.kill();
    world.network.healAll();
    await assert.rejects(c.start(old), /feature level 5/);
  });

  test("skipping a name does not skip a running instance of that name", () => {
    const dead = { node: 1, name: "app", isUp: false, version: "0.4.0", maxLevel: 1 };
    const upgrade = { level: 2, without: ["app"] };
    const running = { ...dead, node: 2, isUp: true };
    assert.throws(() => checkUpgrade([dead, running], upgrade), /app runs version 0.4.0/);
    assert.deepEqual(checkUpgrade([dead, { ...running, maxLevel: 2 }], upgrade), [1]);
  });

  test("the leaders complete an interrupted upgrade", async () => {
    const { world, a, b, c, restart } = await oldCluster();
    for (const machine of [a, b, c]) await restart(machine);
    await world.time.drive(a.node.cluster.agreeOnLevel({ level: 5, without: [] }));
    a.kill();
    await world.within(5_000, () => levels(b, c) === "5555");
  });

  test("rejects operations and fields of a higher feature level before they enter the log", async () => {
    const { a, restart } = await oldCluster();
    await restart(a);
    const partition = must(a.node.partitions[0]);
    for (const newer of [{ code: 128 }, { code: 16, level: 2 }]) {
      const operation = { ...newer, slot: 0, encode: () => assert.fail("it was encoded") };
      await assert.rejects(execute(partition, operation), {
        code: "NOTSUPPORTED",
        message: /needs feature level 2.*truba upgrade finish/,
      });
      const outcomes: Outcome[] = [];
      const group = { count: 1, operations: () => [operation] };
      partition.submitAtomic(group, { settle: (_tag, outcome) => outcomes.push(outcome) }, 0);
      assert.match(JSON.stringify(outcomes), /NOTSUPPORTED/);
    }
  });

  test("a schedule requires feature level 2 only if it has a group or starts runs", async () => {
    const { world, a, restart } = await oldCluster();
    await restart(a);
    const request = { schedule: "s", queue: "default", cron: "0/5 * * * *" };
    const create = (more: object) =>
      world.time.drive(
        a.node.requests.call("schedule.create", { ...request, ...more }, { owner: detached }),
      );
    await assert.rejects(create({ group: "g" }), { code: "NOTSUPPORTED" });
    await assert.rejects(create({ queue: undefined, workflow: "w" }), { code: "NOTSUPPORTED" });
    assert.deepEqual(await create({}), { created: true });
  });

  test("a node stops at a feature level that it does not support", async () => {
    const world = new Machines();
    const a = await world.machine("a").start();
    await assert.rejects(world.time.drive(execute(must(a.node.partitions[0]), levelOperation(6))));
    a.kill();
    await assert.rejects(a.start(), { code: "DATAVERSION", message: /feature level 6/ });
  });

  test("the handshake announces version 0.4.0 only at feature level 1", () => {
    const build = { version: "0.5.0", maxLevel: 2 };
    assert.equal(helloVersion(build, 1).version, "0.4.0");
    assert.equal(helloVersion(build, 2).version, "0.5.0");
  });
});

suite("a stopping leader", () => {
  test("a stopping leader transfers all partitions to one voter and keeps serving", async () => {
    const { world, a, b } = await threeNodes();
    const startMs = world.time.monotonicMs();
    await world.time.drive(a.node.peers.transferLeadership());
    assert.ok(world.time.monotonicMs() - startMs < 100);
    await world.within(50, () => b.leads);
    await a.set("key", "second");
    await world.pass(5_000);
    assert.ok(b.leads);
  });

  test("a stopping leader does not wait for a transfer if no other node votes", async () => {
    const world = new Machines();
    const a = await world.machine("a").start();
    await world.join("b");
    await a.node.peers.transferLeadership();
    assert.ok(a.leads);
  });

  test("a stopping leader abandons the transfer when its successor does not respond", async () => {
    const { world, a, b } = await threeNodes();
    b.kill("powerOff");
    const startMs = world.time.monotonicMs();
    await world.time.drive(a.node.peers.transferLeadership());
    assert.ok(world.time.monotonicMs() - startMs < 1_100);
  });
});
