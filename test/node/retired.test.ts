/** P7 in a cluster: a damaged replica is retired permanently and replaced under a new id. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../src/base/assert.ts";
import { encodeToken } from "../../src/log/raft/log-token.ts";
import { memberReplica, soleReplica } from "../../src/node/replicas/replication.ts";
import { type Machine, type Machines, emptyCluster } from "../cluster/machines.ts";
import { copyCheckpoint } from "./checkpoint-copy.ts";
import { set } from "./node-world.ts";
import {
  commitNewId,
  followerOf,
  newId,
  oldId,
  removeInLog,
  renumber,
  settleWithout,
} from "./replica-changes.ts";
import { byRound } from "../support/round.ts";

function pathsOf(host: Machine, pattern: RegExp): string[] {
  return host.files.paths().filter((path) => pattern.test(path));
}

/** Starts three nodes with records in checkpoints and in the logs after them. */
async function clusterAtWork(): Promise<Machines> {
  const cluster = await emptyCluster({ partitions: 2 });
  for (let i = 0; i < 20; i++) await cluster.ask(set(i, 300), i % 2);
  await cluster.pass(300);
  for (const host of cluster.all) await cluster.time.drive(host.node.checkpoint());
  for (let i = 20; i < 30; i++) await cluster.ask(set(i, 300), i % 2);
  await cluster.pass(300);
  return cluster;
}

/** Returns the partition and id of each retired replica. */
function retiredOn(host: Machine) {
  return host.node.retired.map(({ partition, replica }) => [partition, replica]);
}

function damagedOn(host: Machine) {
  return [...host.node.damaged.values()].map(({ partition, replica }) => [partition, replica]);
}

function replicaOn(host: Machine, id: number): number | undefined {
  return host.node.raftGroups[id]?.replica;
}

async function expectEqual(
  cluster: Machines,
  id: number,
  hosts: readonly Machine[],
): Promise<void> {
  await cluster.pass(1_000);
  await cluster.expectEqual(id, hosts);
}

/** Damages the follower's disk, and restarts it isolated, so that nothing is replaced yet. */
async function damageFollower(
  cluster: Machines,
  damage: (host: Machine) => void,
): Promise<Machine> {
  const host = followerOf(cluster);
  await host.stop();
  host.cutOff = true;
  damage(host);
  await host.startAgain();
  return host;
}

/** Flips a bit in the log entry that holds key 20. */
function flipInLog(host: Machine): void {
  const path = must(pathsOf(host, /[0-9a-f]{16}\.wal$/)[0]);
  const bytes = Buffer.from(host.files.contents(path));
  const at = bytes.indexOf(Buffer.alloc(100, 21));
  assert.ok(at > 0, "the log holds the value of key 20");
  host.files.flipBit(path, at, 3);
}

/** Reconnects the node, and waits until the cluster has given it a new replica that votes. */
async function expectReplaced(cluster: Machines, host: Machine, id: number): Promise<void> {
  host.cutOff = false;
  const voters = (): string | undefined =>
    host.node.raftGroups[id]?.raft.configuration.voters.join(" ");
  await cluster.within(10_000, () => voters() === `1 2 ${newId}`);
  assert.equal(replicaOn(host, id), newId);
}

suite("P7: a damaged replica is retired", () => {
  const damages: readonly (readonly [string, (host: Machine) => void, readonly number[]])[] = [
    [
      "a bit of a run has flipped",
      (host) => {
        const path = must(pathsOf(host, /0001\/.*\.run$/)[0]);
        host.files.flipBit(path, host.files.contents(path).length >> 1, 3);
      },
      [1],
    ],
    [
      "a bit of a manifest has flipped",
      (host) => host.files.flipBit(must(pathsOf(host, /0001\/manifest$/)[0]), 20, 3),
      [1],
    ],
    ["a run is lost", (host) => host.files.loseFile(must(pathsOf(host, /0001\/.*\.run$/)[0])), [1]],
    [
      "the checkpoints of a partition are lost",
      (host) => {
        for (const path of pathsOf(host, /0001\//)) host.files.loseFile(path);
      },
      [1],
    ],
    ["a bit of an acknowledged record has flipped", flipInLog, [0]],
  ];
  for (const [name, damage, partitions] of damages) {
    test(`retires and replaces only the damaged replica when ${name}`, async () => {
      await using cluster = await clusterAtWork();
      const host = await damageFollower(cluster, damage);
      assert.deepEqual(
        damagedOn(host),
        partitions.map((partition) => [partition, oldId]),
      );
      for (const { reason } of host.node.damaged.values()) assert.ok(reason.length > 20, reason);
      for (const id of partitions) {
        assert.equal(host.node.raftGroups[id], undefined);
        assert.equal(host.partition(id).admission.admit()?.code, "NOTLEADER");
      }
      for (let id = 0; id < 2; id++) await cluster.ask(set(40), id);
      for (let id = 0; id < 2; id++) {
        await expectEqual(cluster, id, cluster.others(host));
        if (!partitions.includes(id)) assert.equal(replicaOn(host, id), oldId);
      }
      for (const id of partitions) {
        await expectReplaced(cluster, host, id);
      }
      for (let id = 0; id < 2; id++) {
        await cluster.ask(set(41), id);
        await expectEqual(cluster, id, cluster.all);
      }
      await host.restart("stop");
      assert.deepEqual([...damagedOn(host), ...retiredOn(host)], []);
      for (let id = 0; id < 2; id++) await expectEqual(cluster, id, cluster.all);
    });
  }

  test("a damaged replica stays out of service across restarts until the roster assigns a new one", async () => {
    await using cluster = await clusterAtWork();
    const host = await damageFollower(cluster, flipInLog);
    for (let i = 0; i < 3; i++) {
      await host.restart("stop");
      assert.deepEqual(damagedOn(host), [[0, oldId]]);
      assert.equal(host.node.raftGroups[0], undefined);
    }
    await expectReplaced(cluster, host, 0);
    await host.restart("stop");
    assert.deepEqual([...damagedOn(host), ...retiredOn(host)], []);
    assert.equal(host.node.raftGroups[0]?.replica, newId);
  });

  test("a replica whose id record is damaged is retired under its own id, not its predecessor's", async () => {
    await using cluster = await clusterAtWork();
    const host = await damageFollower(cluster, flipInLog);
    await expectReplaced(cluster, host, 0);
    await cluster.ask(set(41), 0);
    await cluster.pass(500);
    await host.stop();
    host.cutOff = true;
    const { configuration } = soleReplica.bootstrap;
    const name = encodeToken({ replica: newId, term: 0, configuration, configurationIndex: 0 });
    let flipped = 0;
    for (const path of pathsOf(host, /[0-9a-f]{16}\.wal$/)) {
      const bytes = Buffer.from(host.files.contents(path));
      for (let at = bytes.indexOf(name); at >= 0; at = bytes.indexOf(name, at + 1)) {
        host.files.flipBit(path, at + 16, 1);
        flipped++;
      }
    }
    assert.ok(flipped > 0, "the log holds the replica's id");
    await host.startAgain();
    assert.equal(host.node.damaged.get(0)?.replica, newId);
    assert.equal(host.node.raftGroups[0], undefined);
  });

  test("a damaged replica that was already dropped from the roster does not block its successor", async () => {
    await using cluster = await clusterAtWork();
    const host = followerOf(cluster);
    await renumber(cluster, host, 0);
    assert.deepEqual(await settleWithout(cluster, 0, flipInLog), []);
    await host.startAgain();
    for (let i = 0; i < 2; i++) {
      await host.restart("stop");
      assert.deepEqual([...damagedOn(host), ...retiredOn(host)], []);
      assert.equal(host.node.raftGroups[0]?.replica, newId);
    }
  });

  test("the next start finds the damage again after a power loss at any point of a start", async () => {
    const stride = byRound({ short: 5, long: 1 });
    let points = 0;
    for (let operations = 0; ; operations += stride) {
      const cluster = await clusterAtWork();
      const host = followerOf(cluster);
      await host.stop();
      host.cutOff = true;
      flipInLog(host);
      host.files.failAfter(operations);
      const came = await host.startAgain().then(
        () => host.files.alive,
        () => false,
      );
      host.files.failAfter(Infinity);
      if (!came) {
        points++;
        await host.losePower(operations);
        await host.startAgain();
      }
      assert.deepEqual(damagedOn(host), [[0, oldId]], `after ${operations} operations`);
      await expectReplaced(cluster, host, 0);
      await expectEqual(cluster, 1, cluster.all);
      await expectEqual(cluster, 0, cluster.all);
      await cluster.stop();
      if (came) break;
    }
    assert.ok(points * stride > 8, `${points} points`);
  });
});

suite("adding and removing replicas", () => {
  test("startup deletes a replica that the roster has dropped, including its state", async () => {
    await using cluster = await clusterAtWork();
    const host = followerOf(cluster);
    assert.deepEqual(await settleWithout(cluster, 1), []);
    assert.deepEqual(pathsOf(host, /0001\/(manifest|.*run)$/), []);
    assert.notDeepEqual(pathsOf(host, /0000\/(manifest|.*run)$/), []);
    await cluster.ask(set(50), 1);
  });

  test("a replica with a new id starts empty and gets all data from its leader", async () => {
    await using cluster = await clusterAtWork();
    const host = followerOf(cluster);
    await renumber(cluster, host, 1);
    await host.restart("stop");
    await expectReplaced(cluster, host, 1);
    await expectEqual(cluster, 1, cluster.all);
    assert.equal(host.partition(1).stack.records.count, 15);
  });

  test("a running node removes a replica and adds its successor", async () => {
    await using cluster = await clusterAtWork();
    const host = followerOf(cluster);
    const { node } = host;
    const removeReplica = node.replicaChanges.remove.bind(node.replicaChanges);
    const removed = new Promise((resolve) => {
      node.replicaChanges.remove = (id) => {
        const removal = removeReplica(id);
        resolve(removal);
        return removal;
      };
    });
    await commitNewId(cluster, host, 1);
    await cluster.time.drive(removed);
    assert.equal(replicaOn(host, 1), undefined);
    assert.equal(host.partition(1).state.rows, 0);
    assert.deepEqual(pathsOf(host, /0001\/(manifest|.*run)$/), []);
    await assert.rejects(removeReplica(1), { code: "BADCHANGE" });
    await expectReplaced(cluster, host, 1);
    const another = memberReplica({ replica: newId + 1, order: 2 });
    await assert.rejects(host.node.replicaChanges.add(1, another), { code: "BADCHANGE" });
    await expectEqual(cluster, 1, cluster.all);
    await host.restart("kill");
    assert.equal(replicaOn(host, 1), newId);
    await expectEqual(cluster, 1, cluster.all);
    assert.equal(host.fatal, undefined);
  });
});

suite("a replica that is added with a peer's checkpoint", () => {
  test("a new replica starts from a peer's checkpoint and catches up, despite a power loss at any point", async () => {
    for (let operations = 0; ; operations += byRound({ short: 9, long: 1 })) {
      const cluster = await clusterAtWork();
      const leader = await cluster.leader(1);
      const host = followerOf(cluster);
      await renumber(cluster, host, 1);
      await cluster.time.drive(host.node.replicaChanges.remove(1));
      const plan = memberReplica({ replica: newId, order: 2 });
      const receiver = host.node.replicaChanges.receiveCheckpoint(1);
      const received = await cluster.time.drive(copyCheckpoint(leader.node, 1, receiver));
      const position = Number(received.state["position"]);
      host.files.failAfter(operations);
      void host.node.replicaChanges.add(1, plan, received).catch(() => {});
      await cluster.pass(20);
      const came = host.files.alive && host.node.raftGroups[1] !== undefined;
      host.files.failAfter(Infinity);
      if (came) assert.ok(host.partition(1).position >= position);
      else await host.losePower(operations);
      await host.restart("kill");
      assert.deepEqual([...damagedOn(host), ...retiredOn(host)], []);
      await expectReplaced(cluster, host, 1);
      await cluster.ask(set(60), 1);
      await expectEqual(cluster, 1, cluster.all);
      await host.restart("kill");
      await expectEqual(cluster, 1, cluster.all);
      await cluster.stop();
      if (came) break;
      assert.ok(operations < 100, "the replica is never added");
    }
  });
});

suite("P7: a removed replica never returns under its old id", () => {
  for (const [name, marked] of [
    ["a replica removed from a running node stays retired after restarts", true],
    ["a removed replica stays retired even if the log does not record its id", false],
  ] as const) {
    test(name, async () => {
      await using cluster = await clusterAtWork();
      const host = followerOf(cluster);
      host.cutOff = true;
      host.node.peers.stop();
      if (marked) await cluster.time.drive(host.node.replicaChanges.remove(1));
      const { nodeId } = host.node.identity;
      await host.stop();
      if (!marked) await removeInLog(cluster, host, nodeId);
      for (let i = 0; i < 2; i++) {
        await host.startAgain();
        assert.equal(replicaOn(host, 1), undefined);
        assert.deepEqual(retiredOn(host), [[1, oldId]]);
        await host.stop();
      }
      await host.startAgain();
      await expectReplaced(cluster, host, 1);
      await host.restart("stop");
      assert.equal(replicaOn(host, 1), newId);
      assert.deepEqual([...damagedOn(host), ...retiredOn(host)], []);
    });
  }
});
