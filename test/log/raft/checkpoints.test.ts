/** A replica's log and checkpoints: starting, trimming, and installing a peer's checkpoint. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { decodeToken } from "../../../src/log/raft/log-token.ts";
import type { RaftLog } from "../../../src/log/raft/raft-log.ts";
import type { ReplicaId } from "../../../src/raft/vocabulary.ts";
import { batch, codeOf, put } from "../../contract/shared-log.ts";
import { LogCluster, electedThree } from "./log-cluster.ts";
import { openDisk } from "./log-disk.ts";
import { changeOf, configurationOf } from "../../raft/cores.ts";

const three = { configuration: configurationOf([1, 2, 3]) };

/** Trims the log as a checkpoint does, and returns that checkpoint's position and token. */
function checkpoint(log: RaftLog): { position: number; token: Uint8Array } {
  const { committed, token } = log.status();
  log.trim(committed);
  return { position: committed, token };
}

async function write(cluster: LogCluster, leader: ReplicaId, from: number, count: number) {
  for (let i = from; i < from + count; i++) put(cluster.log(leader), batch(i));
  await cluster.settle();
  for (const replica of cluster.disks.keys()) await cluster.read(replica);
}

suite("RaftLog: a replica that fell behind", () => {
  test("a lagging replica receives a checkpoint if its entries were trimmed, and continues after it", async () => {
    const { cluster, leader } = await electedThree();
    const away = leader === 3 ? 2 : 3;
    await write(cluster, leader, 0, 3);
    cluster.isolate(away);
    await write(cluster, leader, 3, 5);
    const { position } = checkpoint(cluster.log(leader));
    await cluster.settle();
    await write(cluster, leader, 8, 2);
    assert.equal(cluster.log(leader).status().first, position + 1);
    cluster.heal();
    await cluster.tick(30);
    assert.deepEqual(cluster.installed, [{ replica: away, position }]);
    await cluster.read(away);
    assert.deepEqual(
      cluster.history.get(away),
      [0, 1, 2, 8, 9].map((i) => `batch ${i}`),
    );
    const { first, committed } = cluster.log(away).status();
    assert.equal(first, position + 1);
    assert.equal(committed, cluster.log(leader).status().committed);
    assert.equal(cluster.disk(away).wal.group(1).reset?.index, position);
    await write(cluster, leader, 10, 1);
    assert.equal(cluster.history.get(away)?.at(-1), "batch 10");
  });

  test("P1: a follower acknowledges a checkpoint only after its log reset is durable", async () => {
    const { cluster, leader } = await electedThree();
    const away = leader === 3 ? 2 : 3;
    cluster.isolate(away);
    await write(cluster, leader, 0, 5);
    const { position, token } = checkpoint(cluster.log(leader));
    await cluster.settle();
    const log = cluster.log(away);
    const group = cluster.log(leader).group;
    const progress = (): number => group.status().progress.get(away)?.match ?? 0;
    const before = progress();
    const announced = new Promise<void>((resolve) => {
      cluster.install = (message) => {
        assert.ok(log.installing(message, { position, token }));
        resolve();
      };
    });
    cluster.heal();
    await cluster.tick(30);
    await announced;
    assert.equal(progress(), before);
    assert.deepEqual(log.committed(1_000), []);
    const reset = log.resetTo(position, token);
    assert.equal(cluster.disk(away).wal.group(1).reset?.index, 0);
    await cluster.settle();
    await reset;
    assert.ok(progress() >= position);
  });

  test("the next start resets the log after a crash between checkpoint install and log reset", async () => {
    const { cluster, leader } = await electedThree();
    const away = leader === 3 ? 2 : 3;
    cluster.isolate(away);
    await write(cluster, leader, 0, 5);
    const from = { ...checkpoint(cluster.log(leader)), installed: true };
    await cluster.stop(away);
    cluster.heal();
    await cluster.start(away, from);
    assert.equal(cluster.log(away).status().first, from.position + 1);
    await cluster.tick(30);
    await write(cluster, leader, 5, 1);
    assert.deepEqual(cluster.installed, []);
    assert.deepEqual(cluster.history.get(away), ["batch 5"]);
    assert.equal(cluster.disk(away).wal.group(1).reset?.index, from.position);
    await cluster.stop(away);
    await cluster.start(away, from);
    assert.equal(cluster.log(away).status().last, cluster.log(leader).status().last);
  });

  test("the next start also resets a log that is longer than the checkpoint but conflicts with it", async () => {
    const { cluster, leader: old, others } = await electedThree();
    cluster.isolate(old);
    for (let i = 0; i < 20; i++) put(cluster.log(old), batch(100 + i));
    await cluster.settle();
    const leader = await cluster.elect(others);
    await write(cluster, leader, 0, 3);
    const from = { ...checkpoint(cluster.log(leader)), installed: true };
    assert.ok(cluster.log(old).status().last > from.position);
    await cluster.stop(old);
    cluster.heal();
    await cluster.start(old, from);
    await cluster.tick(10);
    await write(cluster, leader, 3, 1);
    assert.deepEqual(cluster.history.get(old)?.at(-1), "batch 3");
    assert.equal(cluster.log(old).status().last, cluster.log(leader).status().last);
  });

  test("P7: rejects a local checkpoint that the log contradicts", async () => {
    await using disk = await openDisk();
    await disk.read(1);
    const { committed, token } = disk.log(1).status();
    await disk.reopen();
    await disk.close();
    await disk.openOnly();
    disk.log(1).readFrom(committed, token);
    assert.throws(() => disk.log(1).readFrom(committed + 1, token), { code: "DATADAMAGED" });
  });
});

suite("RaftLog: membership", () => {
  test("a membership change resolves when it is applied, and the checkpoint token includes it", async () => {
    const cluster = await LogCluster.open({
      configuration: configurationOf([1]),
      replicas: [1, 2],
    });
    assert.equal(await cluster.elect([1]), 1);
    const { group } = cluster.log(1);
    const before = decodeToken(cluster.log(1).status().token);
    const added = group.propose(changeOf("addLearner", 2));
    await cluster.settle();
    await cluster.read(1);
    assert.deepEqual((await added).learners, [2]);
    await cluster.tick(3);
    await write(cluster, 1, 0, 2);
    assert.deepEqual(cluster.history.get(2), ["batch 0", "batch 1"]);
    const after = decodeToken(cluster.log(1).status().token);
    assert.deepEqual(before.configuration, configurationOf([1]));
    assert.deepEqual(after.configuration, configurationOf([1], [2]));
    const from = checkpoint(cluster.log(1));
    await cluster.settle();
    await cluster.disk(1).close();
    await cluster.stop(1);
    await cluster.start(1, from);
    assert.deepEqual(cluster.log(1).group.status().configuration, after.configuration);
    await cluster.elect([1]);
    await write(cluster, 1, 2, 1);
    assert.equal(cluster.history.get(2)?.at(-1), "batch 2");
  });

  test("rejects a membership change that is concurrent, invalid or proposed on a follower", async () => {
    const cluster = await LogCluster.open(three);
    const { group } = cluster.log(await cluster.elect());
    const change = (replica: ReplicaId) => group.propose(changeOf("addLearner", replica));
    const first = change(4);
    assert.equal(await codeOf(change(5)), "BADCHANGE");
    await cluster.settle();
    for (const replica of [1, 2, 3]) await cluster.read(replica);
    assert.deepEqual((await first).learners, [4]);
    const leaves = group.propose({ transition: "auto", changes: [] });
    assert.equal(await codeOf(leaves), "BADCHANGE");
    const other = cluster.log(group.replica === 1 ? 2 : 1).group;
    const refused = other.propose({ transition: "auto", changes: [] });
    assert.equal(await codeOf(refused), "NOTLEADER");
  });

  test("a removed leader is notified and steps down", async () => {
    const { cluster, leader } = await electedThree();
    let told = 0;
    cluster.log(leader).onRemoved(() => told++);
    const removed = cluster.log(leader).group.propose(changeOf("remove", leader));
    await cluster.settle();
    for (const replica of [1, 2, 3]) await cluster.read(replica);
    assert.ok(!(await removed).voters.includes(leader));
    assert.equal(told, 1);
    await cluster.settle();
    assert.equal(cluster.log(leader).status().role, "follower");
    const rest = [1, 2, 3].filter((replica) => replica !== leader);
    assert.notEqual(await cluster.elect(rest), leader);
  });

  test("transfers leadership to the chosen replica", async () => {
    const { cluster, leader } = await electedThree();
    const heir = leader === 2 ? 3 : 2;
    cluster.log(leader).group.transferLeadership(heir);
    await cluster.settle();
    await cluster.read(heir);
    assert.equal(cluster.log(heir).status().role, "leader");
  });

  test("P2: a former sole voter does not lead alone after a restart if its log adds a voter", async () => {
    const cluster = await LogCluster.open({
      configuration: configurationOf([1]),
      replicas: [1, 2],
    });
    await cluster.elect([1]);
    const joined = cluster.log(1).group.propose(changeOf("addVoter", 2));
    await cluster.settle();
    await cluster.read(1);
    await joined;
    await cluster.tick(3);
    await cluster.disk(1).close();
    await cluster.stop(1);
    const disk = cluster.disk(1);
    await disk.openOnly();
    const { last } = disk.log(1).status();
    let read = 0;
    for (const { position } of disk.log(1).committed(1_000_000)) read = position;
    assert.ok(read <= last);
    disk.logs.start();
    disk.logs.flush();
    await disk.settle();
    assert.deepEqual(disk.log(1).group.status().configuration.voters, [1, 2]);
    assert.equal(disk.log(1).group.status().soft.leader, 0);
    await disk.close();
  });
});

suite("RaftLog: replica identity", () => {
  const bootstrap = { replica: 4, configuration: configurationOf([4]) };

  test("stores the replica id in the log with the first flush", async () => {
    const disk = await openDisk({ bootstrap });
    put(disk.log(1), batch(0));
    await disk.settle();
    assert.equal(disk.wal.group(1).hardState?.votedFor, 4);
    await disk.close();
    const later = disk.reopened();
    await later.open();
    assert.equal(later.log(1).group.replica, 4);
    assert.deepEqual((await later.read(1)).length, 3);
    await later.close();
  });

  test("rejects a log that belongs to another replica", async () => {
    const disk = await openDisk({ bootstrap });
    await disk.close();
    const wrong = disk.reopened({ bootstrap: { ...bootstrap, replica: 5 } });
    await assert.rejects(wrong.openOnly(), { code: "BADCONFIG" });
    await wrong.crash();
  });

  test("a removed replica leaves its vote in the log, and a new replica can take its place", async () => {
    const disk = await openDisk({ bootstrap });
    const { term } = disk.log(1).status();
    disk.logs.remove(1);
    await disk.settle();
    await disk.close();
    assert.equal(disk.log(1).append(batch(0))?.code, "STOPPED");
    const later = disk.reopened({ bootstrap: { replica: 9, configuration: configurationOf([9]) } });
    await later.open();
    assert.deepEqual(later.wal.group(1).removed, { term, votedFor: 4 });
    assert.equal(later.log(1).group.replica, 9);
    assert.equal((await later.read(1))[0]?.position, 1);
    assert.equal(later.log(1).status().role, "leader");
    await later.close();
  });
});
