/** `truba restore --members` as an operator meets it. long/spread-backup.test.ts goes further. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { connect } from "../../src/embedded/connect.ts";
import type { PlacementStatus } from "../../src/protocol/cluster-status.ts";
import { ProcessCluster } from "./fixtures/cluster.ts";
import { notBuilt } from "./fixtures/program.ts";
import { assertAll, restoreOnto, setAll } from "./fixtures/restored-cluster.ts";

suite("truba restore --members", { skip: notBuilt }, () => {
  test("makes a cluster that serves everything at each node, and gains its replicas", async () => {
    await using cluster = new ProcessCluster();
    await restoreOnto(cluster, ["a", "b", "c"]);
    const response = await fetch(`${cluster.node(0).url}/v1/status`);
    const { placement } = (await response.json()) as { placement: PlacementStatus };
    assert.equal(placement.mode, "spread");
    assert.deepEqual(
      placement.partitions.map(({ replicas }) => replicas.length),
      [3, 3, 3, 3, 3, 3],
    );
    for (const [at, { address }] of cluster.nodes.entries()) {
      await using db = await connect(address, { discover: false });
      await assertAll(db, at === 0 ? "old" : "new");
      await setAll(db, "new");
    }
  });
});
