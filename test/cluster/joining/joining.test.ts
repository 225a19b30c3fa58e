/** Joining a cluster, voting rights, and data directories that were damaged, copied or moved. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { type Machine, Machines, threeNodes } from "../machines.ts";

function damage({ files }: Machine): void {
  for (const path of files.paths()) if (path.endsWith("/manifest")) files.flipBit(path, 20, 1);
}

suite("cluster: joining", () => {
  test("a node with a trimmed log grows into a cluster, which has three voters from the third node", async () => {
    const world = new Machines();
    const a = await world.machine("a").start({ clusterName: "Shop", replicationFactor: 2 });
    await a.set("key", "first");
    await world.time.drive(a.node.checkpoint());
    const b = await world.join("b");
    assert.equal(b.node.peers.checkpoints.installed, 2);
    assert.deepEqual([b.voters, b.node.cluster.replicas], ["a", 1]);
    const c = await world.join("c", {
      cluster: { join: [{ host: "nobody", port: 1 }, b.address] },
    });
    assert.deepEqual([c.voters, c.node.cluster.replicas], ["abc", 2]);
    assert.deepEqual([c.node.identity.clusterName, c.node.cluster.replicationFactor], ["Shop", 2]);
    assert.equal(await c.get("key"), "first");
  });

  test("rejects a joining node whose settings differ, and names both values", async () => {
    const world = new Machines();
    const cluster = { admits: (secret: string) => secret !== "wrong" };
    const a = await world.machine("a").start({ name: "first", replicationFactor: 2, cluster });
    for (const [options, message] of [
      [{ replicationFactor: 3 }, /factor of the cluster is 2, but this node is configured with 3/],
      [{ partitions: 8 }, /partitions is 2 .* configured with 8/],
      [{ clusterName: "Other" }, /clusterName is Truba .* configured with Other/],
      [{ name: "first" }, /has a member named first/],
      [{ maxLevel: 4 }, /this node runs a version before 0.8.0.* stop all nodes/],
      [{ maxLevel: 5 }, /feature level 6, .* install version 1.0/],
      [{ cluster: { secret: "wrong" } }, /this node sent a different one/],
    ] as const)
      await assert.rejects(world.join("b", options), { code: "BADCONFIG", message });
    const stranger = await world.machine("c").start();
    stranger.kill();
    await assert.rejects(stranger.start({ cluster: { join: [a.address] } }), /another cluster/);
    assert.equal(a.node.identity.membership, undefined);
  });

  test("rejects a copy of a running node's data directory, but accepts a node after a power loss", async () => {
    const { world, a, b } = await threeNodes();
    const twin = world.machine("d");
    twin.files = b.files.clone();
    await assert.rejects(twin.start(), { code: "BADCONFIG", message: /was copied/ });
    await assert.rejects(twin.start({ cluster: { join: [a.address] } }), /was copied/);
    await b.set("key", "second");
    b.kill("powerOff");
    await b.start();
    assert.equal(await b.get("key"), "second");
  });

  test("the replication factor sets the number of voters and can be changed at any node", async () => {
    const { world, a, c } = await threeNodes();
    await world.join("d");
    const e = await world.join("e");
    assert.equal(e.voters, "abc");
    await world.time.drive(e.node.cluster.setReplicationFactor(4));
    await world.within(1_000, () => c.voters === "abcde");
    await world.time.drive(c.node.cluster.setReplicationFactor(1));
    await world.within(1_000, () => a.voters === "a");
  });

  test("a dead voter stays a member, and a fourth node takes over its vote after dead-after", async () => {
    const { world, a, b, c } = await threeNodes();
    const d = await world.join("d");
    b.kill();
    await world.pass(9_000);
    assert.equal(d.voters, "abc");
    await world.within(2_000, () => d.voters === "acd");
    await c.set("key", "second");
    a.kill();
    await b.start();
    assert.equal(await b.get("key"), "second");
  });

  test("the cluster recovers when all nodes restart at new addresses", async () => {
    const { world, a, b, c } = await threeNodes();
    for (const machine of [a, b, c]) machine.kill();
    for (const machine of [a, b, c]) {
      machine.address = { ...machine.address, port: 2 };
      await machine.start({ cluster: { join: [a.address] } });
    }
    await world.within(3_000, () => c.node.cluster.nodes().every(({ isUp }) => isUp));
    a.kill();
    assert.equal(await c.get("key"), "first");
  });

  test("P7: a damaged replica is rebuilt under a new id and votes again", async () => {
    const { world, a, b } = await threeNodes();
    await world.time.drive(b.node.checkpoint());
    b.kill();
    damage(b);
    await b.start();
    await world.within(3_000, () => b.voters === "abc");
    assert.ok(must(b.node.raftGroups[0]).replica > 3);
    await b.set("other", "x");
    a.kill();
    assert.equal(await b.get("key"), "first");
  });

  test("P7: the sole voter keeps its damaged replica and refuses to start", async () => {
    const world = new Machines();
    const a = await world.machine("a").start();
    await world.join("b");
    await world.time.drive(a.node.checkpoint());
    a.kill();
    damage(a);
    await assert.rejects(a.start(), { code: "DATADAMAGED" });
  });

  test("P7: a node started from an outdated data directory fetches its replicas again", async () => {
    const { world, a, b } = await threeNodes();
    const backup = b.files.clone();
    await b.set("key", "second");
    await world.pass(200);
    b.kill();
    b.files = backup;
    await b.start();
    await world.within(3_000, () => a.voters === "abc" && b.voters === "abc");
    assert.equal(await b.get("key"), "second");
  });
});
