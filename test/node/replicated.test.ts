/** Nodes with replicas of one partition: elections, commits and lost leaders. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../src/base/assert.ts";
import { limits } from "../../src/base/limits.ts";
import { type KindSettings, kindDefaults } from "../../src/machines/sessions/kinds.ts";
import { type Asked, type Machine, emptyCluster } from "../cluster/machines.ts";
import { codeOf as codeOfOutcome, set } from "./node-world.ts";
import { withLimits } from "../../simulator/cluster/small-limits.ts";
import { byRound } from "../support/round.ts";

function codeOf({ answers }: Asked): string {
  assert.ok(answers.length <= 1, `answered ${answers.length} times`);
  return codeOfOutcome({ outcome: answers[0] });
}

function recordsOf(host: Machine): number {
  return host.partition().stack.records.count;
}

function kindsOf(name: string, number: number): readonly KindSettings[] {
  return [{ ...kindDefaults, name, number }];
}

suite("three nodes, one partition", () => {
  test("P1, P5: acknowledged writes reach all three nodes, and their states are equal", async () => {
    await using cluster = await emptyCluster();
    const leader = await cluster.leader();
    assert.equal(cluster.all.filter((host) => host.partition().ledTerm > 0).length, 1);
    const asked = Array.from({ length: 40 }, (_, i) => leader.ask(set(i)));
    await cluster.pass(100);
    assert.deepEqual(new Set(asked.map(codeOf)), new Set(["record"]));
    await cluster.pass(200);
    await cluster.expectEqual();
    assert.equal(recordsOf(leader), 40);
  });

  test("P1, P2: every node accepts writes, and reads the writes that other nodes acknowledged", async () => {
    await using cluster = await emptyCluster();
    await cluster.leader();
    await cluster.pass(200);
    for (const [i, host] of cluster.all.entries()) {
      const asked = host.ask(set(i));
      await cluster.pass(50);
      assert.equal(codeOf(asked), "record");
      for (const other of cluster.all) {
        await cluster.time.drive(other.partition().barrier());
        assert.equal(recordsOf(other), i + 1);
      }
    }
  });
});

suite("session kinds are stored in the log", () => {
  for (const [a, b] of [
    ["mail", "bill"],
    ["bill", "mail"],
  ] as const)
    test(`each node adds its session kinds and closes no others, even on restart (${a}, then ${b})`, async () => {
      const named = { mail: kindsOf("mail", 1), bill: kindsOf("bill", 2) };
      await using cluster = await emptyCluster((order) => ({ kinds: named[order === 0 ? a : b] }));
      const open = async () => {
        const { stack } = (await cluster.leader()).partition();
        const { kinds } = stack.sessions.read("session.kinds", {});
        return kinds.filter(({ closed }) => !closed).map(({ kind }) => kind);
      };
      await cluster.leader();
      await cluster.pass(200);
      for (const host of cluster.all) {
        assert.deepEqual((await open()).toSorted(), ["bill", "mail"]);
        host.kill();
        await cluster.leader();
        await host.startAgain();
        await cluster.pass(500);
      }
      assert.deepEqual((await open()).toSorted(), ["bill", "mail"]);
    });
});

suite("the leader is lost", () => {
  test("P1: a new leader has all acknowledged writes, and the old leader catches up on return", async () => {
    await using cluster = await emptyCluster();
    const first = await cluster.leader();
    for (let i = 0; i < 20; i++) await cluster.ask(set(i));
    first.kill();
    const second = await cluster.leader();
    assert.notEqual(second, first);
    assert.equal(recordsOf(second), 20);
    for (let i = 20; i < 30; i++) await cluster.ask(set(i));
    await first.startAgain();
    await cluster.pass(2_000);
    await cluster.expectEqual();
    assert.equal(recordsOf(first), 30);
  });

  test("P3: an isolated leader's writes in flight fail with UNKNOWNOUTCOME and are applied once", async () => {
    await using cluster = await emptyCluster();
    const first = await cluster.leader();
    await cluster.ask(set(0));
    first.cutOff = true;
    const left = Array.from({ length: 5 }, (_, i) => first.ask(set(10 + i)));
    await cluster.pass(20);
    const second = await cluster.leader();
    assert.notEqual(second, first);
    await cluster.ask(set(1));
    await cluster.pass(1_500);
    // The old leader has noticed that no follower responds.
    assert.equal(first.partition().ledTerm, 0);
    assert.deepEqual(new Set(left.map(codeOf)), new Set(["open"]));
    const gathered = first.ask(set(20));
    await cluster.pass(4_000);
    assert.equal(codeOf(gathered), "NOQUORUM");
    assert.deepEqual(new Set(left.map(codeOf)), new Set(["UNKNOWNOUTCOME"]));
    first.cutOff = false;
    await cluster.pass(3_000);
    assert.ok(left.every(({ answers }) => answers.length === 1));
    await cluster.expectEqual();
    assert.equal(recordsOf(first), 7);
    assert.deepEqual([first.node.load.bytes, first.node.load.operations], [0, 0]);
  });

  test("the emergency stop does not count the time without a majority", () =>
    withLimits(byRound({ short: { confirmSilenceMaxMs: 5_000 }, long: {} }), async () => {
      await using cluster = await emptyCluster();
      const first = await cluster.leader();
      first.cutOff = true;
      for (let i = 0; i < 50; i++) {
        first.ask(set(i));
        await cluster.pass(10);
      }
      await cluster.pass(5 * limits.confirmSilenceMaxMs);
      assert.equal(first.fatal, undefined);
      first.cutOff = false;
      await cluster.pass(3_000);
      await cluster.ask(set(1));
    }));
});

suite("all nodes stop and start", () => {
  for (const checkpoint of [false, true]) {
    test(`P1, P5: all nodes restart with equal states ${checkpoint ? "from checkpoints" : "from their logs"}`, async () => {
      await using cluster = await emptyCluster({ partitions: 2 });
      for (let i = 0; i < 20; i++) await cluster.ask(set(i), i % 2);
      await cluster.pass(300);
      if (checkpoint) {
        for (const host of cluster.all) assert.ok(await cluster.time.drive(host.node.checkpoint()));
      }
      await cluster.stop();
      for (const host of cluster.all) await host.startAgain();
      for (const id of [0, 1]) await cluster.ask(set(50), id);
      await cluster.pass(300);
      for (const id of [0, 1]) {
        await cluster.expectEqual(id);
        assert.equal(must(cluster.all[0]).partition(id).stack.records.count, 11);
      }
    });
  }
});

suite("a partition without a local replica", () => {
  test("a partition without a local replica is empty and rejects requests with NOTLEADER", async () => {
    await using cluster = await emptyCluster({ partitions: 2 });
    const host = must(cluster.all[2]);
    // Otherwise the node would follow the roster, and add the replica again.
    host.node.peers.stop();
    await cluster.time.drive(host.node.replicaChanges.remove(1));
    await cluster.ask(set(1), 1);
    await cluster.pass(200);
    assert.equal(host.node.raftGroups[1], undefined);
    assert.equal(host.partition(1).state.rows, 0);
    assert.equal(codeOf(host.ask(set(1), 1)), "NOTLEADER");
    await assert.rejects(host.partition(1).barrier(), { code: "NOTLEADER" });
    await assert.rejects(host.node.replicaChanges.exportCheckpoint(1), { code: "NOTLEADER" });
    assert.ok(await cluster.time.drive(host.node.checkpoint()));
  });
});
