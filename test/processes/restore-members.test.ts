/** Runs `truba restore --members` as an operator would. See also long/spread-backup.test.ts. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { connect } from "../../src/embedded/connect.ts";
import type { PlacementStatus } from "../../src/protocol/cluster-status.ts";
import { ProcessCluster } from "./fixtures/cluster.ts";
import { notBuilt } from "./fixtures/program.ts";
import { assertAll, restoreOnto, setAll } from "./fixtures/restored-cluster.ts";

suite("truba restore --members", { skip: notBuilt }, () => {
  test("restore --members creates a fully replicated cluster that serves all data at each node", async () => {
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
