/** Runs `truba restore --members` as an operator would. See also spread-backup.test.ts. */
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { suite, test } from "node:test";
import { connect } from "../../../src/embedded/connect.ts";
import type { PlacementStatus } from "../../../src/protocol/cluster-status.ts";
import { ProcessCluster } from "../../support/processes/cluster.ts";
import { notBuilt } from "../../support/processes/program.ts";
import { assertAll, restoreOnto, setAll } from "../../support/processes/restored-cluster.ts";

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

  test("members can be started one after the other, and one that is restored again is refused", async () => {
    await using cluster = new ProcessCluster();
    const restore = await restoreOnto(cluster, ["a", "b"], async ([first, second]) => {
      const { url } = await cluster.add({ ...first, join: [] });
      assert.equal((await fetch(`${url}/health/live`)).status, 200);
      const ready = await fetch(`${url}/health/ready`);
      assert.equal(ready.status, 503);
      assert.match(await ready.text(), /waiting for all nodes listed in --members/);
      await cluster.add({ ...second, join: [] });
    });
    const a = cluster.node(0);
    await a.kill();
    rmSync(a.data, { recursive: true });
    await restore("a");
    await assert.rejects(a.start(), /ended with 2 [^]* formed without it.* --join/);
  });
});
