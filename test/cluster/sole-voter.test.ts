/** Partitions with a single voter, which holds their only reliable replica. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { must } from "../../src/base/assert.ts";
import { changeKinds } from "../../src/raft/membership-change.ts";
import { emptyCluster, threeNodes } from "./machines.ts";

test("P7: a sole voter is never replaceable, even if the replication factor rises while voters shrink", async () => {
  const world = await emptyCluster();
  const leader = await world.leader();
  const { cluster, raftGroups, identity } = leader.node;
  // Slow commits let the next roster enter the log before the voter change does.
  for (const follower of world.others(leader)) follower.syncMs = 10;
  let timesAlone = 0;
  for (let gapMs = 0; gapMs < 100; gapMs += 5) {
    await world.time.drive(cluster.setReplicationFactor(1));
    await world.pass(gapMs);
    const raised = cluster.setReplicationFactor(3);
    for (let ms = 0; ms < 300; ms++) {
      await world.pass(1);
      if (raftGroups[0]?.raft.isOnlyVoter !== true) continue;
      timesAlone++;
      assert.equal(identity.membership?.isReplaceable, false, `after a gap of ${gapMs} ms`);
    }
    await world.time.drive(raised);
    await world.within(2_000, () => leader.voters === "abc");
    await world.pass(300);
  }
  assert.ok(timesAlone > 0, "the voters never shrank to one");
});

test("the only vote of a partition moves to the node that leads the first partition", async () => {
  const { world, a, b } = await threeNodes();
  await world.time.drive(a.node.cluster.setReplicationFactor(1));
  await world.within(2_000, () => a.voters === "a");
  // Split the votes between two nodes, as an election can while the factor is being lowered.
  const [from, to] = [must(a.node.raftGroups[1]), must(b.node.raftGroups[1])];
  await world.within(2_000, () => from.raft.isOnlyVoter && !from.raft.isChanging);
  const changes = [
    { kind: changeKinds.addVoter, replica: to.replica },
    { kind: changeKinds.addLearner, replica: from.replica },
  ];
  await world.time.drive(from.propose({ transition: "auto", changes }));
  await world.within(2_000, () => !from.raft.isVoter);
  await world.within(10_000, () => a.leads && from.raft.isOnlyVoter);
});
