/** The only voter holds the only reliable replica, so it must never count as replaceable. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { emptyCluster } from "./machines.ts";

test("P7: a sole voter is never replaceable, even if the replication factor rises while voters shrink", async () => {
  const world = await emptyCluster();
  const leader = await world.leader();
  const { cluster, groups, identity } = leader.node;
  // Slow commits let the next roster enter the log before the voter change does.
  for (const follower of world.others(leader)) follower.syncMs = 10;
  let timesAlone = 0;
  for (let gapMs = 0; gapMs < 100; gapMs += 5) {
    await world.time.drive(cluster.setReplicationFactor(1));
    await world.pass(gapMs);
    const raised = cluster.setReplicationFactor(3);
    for (let ms = 0; ms < 300; ms++) {
      await world.pass(1);
      if (groups[0]?.raft.isOnlyVoter !== true) continue;
      timesAlone++;
      assert.equal(identity.membership?.isReplaceable, false, `after a gap of ${gapMs} ms`);
    }
    await world.time.drive(raised);
    await world.within(2_000, () => leader.voters === "abc");
    await world.pass(300);
  }
  assert.ok(timesAlone > 0, "the voters never shrank to one");
});
