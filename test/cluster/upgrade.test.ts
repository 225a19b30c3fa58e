/** Upgrades and leadership transfer. A node with `minLevel` acts as the previous release. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { withLimits } from "../../simulator/cluster/small-limits.ts";
import { must } from "../../src/base/assert.ts";
import { maxLevel, minLevel } from "../../src/base/feature-level.ts";
import { withRemedy } from "../../src/cluster/links/hello-check.ts";
import { checkUpgrade } from "../../src/cluster/roster/upgrade-check.ts";
import { levelOperation } from "../../src/machines/members/level.ts";
import type { Outcome } from "../../src/machines/outcome.ts";
import { levelOfCode, operationCodes } from "../../src/machines/operation.ts";
import { detached } from "../../src/machines/owner.ts";
import { operationOf } from "../../src/node/requests/request-operation.ts";
import { execute } from "../../src/partition/answer.ts";
import { type Machine, Machines, threeNodes } from "./machines.ts";

const old = { maxLevel: minLevel, cluster: { version: "0.8.0" } };
const dayMs = 30_000;
const withShortDay = (play: () => Promise<void>) => () =>
  withLimits({ upgradeWaitMs: dayMs }, play);

/** A write that pretends to have a field of the new level. */
const newer = Object.assign(
  operationOf(
    { verb: "record.set", request: { key: "key", value: Buffer.from("newer") } },
    { owner: detached, tag: "" },
  ),
  { level: maxLevel },
);

async function oldNode() {
  const world = new Machines();
  const a = await world.machine("a").start({ ...old, name: "a" });
  const restart = async (machine: Machine, options = {}) => {
    machine.kill();
    await machine.start(options);
    await world.pass(2_000);
  };
  const finish = (...without: string[]) => world.time.drive(a.node.upgrade.finish(without));
  const callNewer = () => world.time.drive(execute(must(a.node.partitions[0]), newer));
  return { world, a, restart, finish, callNewer };
}

async function oldCluster() {
  const first = await oldNode();
  const b = await first.world.join("b", { ...old, name: "b" });
  const c = await first.world.join("c", { ...old, name: "c" });
  await first.world.pass(1_000);
  return { ...first, b, c };
}

const levels = (...machines: Machine[]) =>
  machines.flatMap(({ node }) => node.partitions.map(({ level }) => level)).join("");

const noticeOf = ({ node }: Machine) => must(node.upgrade.notice);

suite("the upgrade of a single node", () => {
  test("the status names the time at which it finishes, a day after the first start", async () => {
    const { world, a, restart } = await oldNode();
    const startMs = world.time.wallMs();
    await restart(a);
    const [, time = ""] = must(/level 6 begins by itself at (\S+Z)/.exec(noticeOf(a)));
    assert.ok(Math.abs(Date.parse(time) - startMs - 86_400_000) < 2_000, time);
  });

  test(
    "restarts continue the day, and the level never falls",
    withShortDay(async () => {
      const { world, a, restart } = await oldNode();
      for (let start = 0; start < 3; start++) {
        await restart(a);
        await world.pass(dayMs / 5);
      }
      assert.equal(levels(a), "55");
      await world.pass(dayMs / 3);
      assert.deepEqual([levels(a), a.node.upgrade.notice], ["66", undefined]);
      await world.time.drive(execute(must(a.node.partitions[0]), levelOperation(minLevel)));
      await restart(a);
      assert.equal(levels(a), "66");
    }),
  );

  test(
    "a rollback begins the day again",
    withShortDay(async () => {
      const { world, a, restart } = await oldNode();
      await restart(a);
      await restart(a, old);
      await world.pass(dayMs);
      await restart(a);
      await world.pass(0.8 * dayMs);
      assert.equal(levels(a), "55");
      await world.within(0.3 * dayMs, () => levels(a) === "66");
    }),
  );

  test(
    "a shell command raises the level only on request, and does not begin the day",
    withShortDay(async () => {
      const { world, a, restart, finish, callNewer } = await oldNode();
      await restart(a, { keepsLevel: true });
      await world.pass(2 * dayMs);
      await assert.rejects(callNewer(), { code: "NOTSUPPORTED", message: /truba upgrade finish/ });
      await restart(a);
      assert.equal(levels(a), "55");
      await restart(a, { keepsLevel: true });
      await world.pass(2 * dayMs);
      assert.equal(levels(a), "55");
      assert.deepEqual([await finish(), levels(a)], [6, "66"]);
    }),
  );

  test("the owner of a shared directory first waits for its other processes to connect", async () => {
    const { world, a, callNewer } = await oldNode();
    a.kill();
    await a.start({ isShared: true, settleMs: 0 });
    await assert.rejects(callNewer(), { code: "LOADING" });
    await world.pass(500);
    const connection = new AbortController();
    a.node.upgrade.addOldProcess({ process: "7@web", gone: connection.signal });
    await world.pass(5_000);
    await assert.rejects(callNewer(), { code: "NOTSUPPORTED", message: /process 7@web runs an/ });
    connection.abort();
    await assert.rejects(callNewer(), { code: "LOADING" });
    await world.within(100, () => levels(a) === "66");
  });

  test("a node stops at a feature level that it does not support", async () => {
    const world = new Machines();
    const a = await world.machine("a").start();
    await assert.rejects(world.time.drive(execute(must(a.node.partitions[0]), levelOperation(7))));
    a.kill();
    await assert.rejects(a.start(), { code: "DATAVERSION", message: /feature level 7/ });
  });
});

suite("the upgrade of a cluster", () => {
  test("a new cluster starts at the highest feature level", async () => {
    const { a, b, c } = await threeNodes();
    assert.equal(levels(a, b, c), "666666");
    assert.equal(c.node.upgrade.notice, undefined);
  });

  test(
    "it finishes a day after the last member has become new, and can be rolled back until then",
    withShortDay(async () => {
      const { world, a, b, c, restart, finish } = await oldCluster();
      for (const machine of [a, b, c]) await restart(machine);
      await world.pass(0.7 * dayMs);
      await restart(c, old);
      await c.set("key", "rolled back");
      await world.pass(dayMs);
      assert.match(noticeOf(b), /after the last old process has gone; c runs version 0.8.0/);
      await assert.rejects(finish(), { code: "BADCHANGE", message: /c runs version 0.8.0/ });
      await restart(c);
      await world.pass(0.8 * dayMs);
      assert.equal(levels(a, b, c), "555555");
      assert.equal(new Set([a, b, c].map(noticeOf)).size, 1);
      await world.within(0.3 * dayMs, () => levels(a, b, c) === "666666");
      assert.equal(await b.get("key"), "rolled back");
      await world.pass(200);
      await assert.rejects(restart(c, old), { code: "BADCONFIG", message: /feature level 6/ });
    }),
  );

  test(
    "a member that was down during a rollback does not end the day early",
    withShortDay(async () => {
      const { world, a, b, c, restart } = await oldCluster();
      for (const machine of [a, b, c]) await restart(machine);
      a.kill();
      await restart(c, old);
      await world.pass(dayMs);
      await restart(c);
      await restart(a);
      await world.pass(0.6 * dayMs);
      assert.equal(levels(a, b, c), "555555");
      await world.within(0.5 * dayMs, () => levels(a, b, c) === "666666");
    }),
  );

  test("a call that needs the new level is refused beside an old member, and otherwise raises it", async () => {
    const { world, a, b, c, restart, callNewer } = await oldCluster();
    for (const machine of [a, b]) await restart(machine);
    const message = /needs feature level 6; c runs version 0.8.0: upgrade it/;
    await assert.rejects(callNewer(), { code: "NOTSUPPORTED", message });
    const outcomes: Outcome[] = [];
    const sink = { settle: (_tag: number, outcome: Outcome) => void outcomes.push(outcome) };
    must(a.node.partitions[0]).submitAtomic({ count: 1, operations: () => [newer] }, sink, 0);
    assert.match(JSON.stringify(outcomes), message);
    await restart(c);
    assert.equal(levels(a, b, c), "555555");
    await assert.rejects(callNewer(), { code: "LOADING", retryable: true });
    await world.within(1_000, () => levels(a, b, c) === "666666");
    await callNewer();
  });

  test("`finish` ends the day at once, and can be repeated", async () => {
    const { world, a, b, c, restart, finish } = await oldCluster();
    for (const machine of [a, b, c]) await restart(machine);
    assert.deepEqual([await finish(), await finish()], [6, 6]);
    await world.within(1_000, () => levels(a, b, c) === "666666");
  });

  test("the released feature levels get no new operations", () => {
    const released = Object.values(operationCodes).filter((code) => levelOfCode(code) <= minLevel);
    assert.equal(released.length, 106);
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
    assert.match(noticeOf(a), /c is down .* "truba upgrade finish --without c"/);
    await assert.rejects(finish(), /--without c/);
    await finish("c");
    assert.deepEqual(a.node.identity.membership?.roster.leaving, [nodeId]);
    await world.within(1_000, () =>
      c.node.cluster.nodes().every((each) => each.isUp === each.isSelf),
    );
    c.kill();
    world.network.healAll();
    await assert.rejects(c.start(old), /feature level 6/);
  });

  test("skipping a name does not skip a running instance of that name", () => {
    const dead = { node: 1, name: "app", isUp: false, version: "0.8.0", maxLevel: minLevel };
    const upgrade = { level: maxLevel, without: ["app"] };
    const running = { ...dead, node: 2, isUp: true };
    assert.throws(() => checkUpgrade([dead, running], upgrade), /app runs version 0.8.0/);
    assert.deepEqual(checkUpgrade([dead, { ...running, maxLevel }], upgrade), [1]);
  });

  test("the leaders complete an interrupted upgrade", async () => {
    const { world, a, b, c, restart } = await oldCluster();
    for (const machine of [a, b, c]) await restart(machine);
    await world.time.drive(a.node.cluster.agreeOnLevel({ level: maxLevel, without: [] }));
    a.kill();
    await world.within(5_000, () => levels(b, c) === "6666");
  });

  test("the refusal by a node of 0.7.0 gets the whole remedy", () => {
    const refusal =
      "that node runs version 0.7.0, which does not support feature level 5; upgrade it";
    assert.match(withRemedy(refusal), /stop all nodes .* or first upgrade them all to 0.8.0/);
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
