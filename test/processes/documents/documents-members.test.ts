/** Documents in a cluster of real processes whose machines are replaced and restored. */
import assert from "node:assert/strict";
import { cpSync, renameSync, rmSync } from "node:fs";
import { suite, test } from "node:test";
import { connect } from "../../../src/embedded/connect.ts";
import { eventually } from "../../support/checks.ts";
import { ProcessCluster } from "../../support/processes/cluster.ts";
import { Deadline } from "../../support/durations.ts";
import { notBuilt, type ServerProcess } from "../../support/processes/program.ts";

async function add(node: ServerProcess, key: string, options: { until?: "final" } = {}) {
  await using db = await connect(node.address);
  using deadline = new Deadline(30_000);
  const patch = [{ op: "add", path: `/${key}`, value: true }] as const;
  return await db.document("notes").patch(patch, { ...options, signal: deadline.signal });
}

/** Waits until every node has exactly these keys, and reports that all members agree. */
async function converged(cluster: ProcessCluster, keys: readonly string[]): Promise<void> {
  for (const node of cluster.nodes) {
    await using db = await connect(node.address);
    const notes = db.document("notes");
    await eventually(async () => (await notes.status()).agreement === "converged");
    const { value } = await notes.get();
    assert.deepEqual(value, Object.fromEntries(keys.map((key) => [key, true])));
  }
}

suite("documents in a cluster", { skip: notBuilt }, () => {
  test("D15 D16: no change is lost when each machine is stopped, wiped and started in turn", async () => {
    await using cluster = await ProcessCluster.start();
    const join = ["--join", cluster.nodes.map(({ address }) => address).join()];
    const keys: string[] = [];
    for (const [at, node] of cluster.nodes.entries()) {
      keys.push(`last${at}`);
      await add(node, `last${at}`);
      assert.equal((await node.end("SIGTERM")).code, 0);
      rmSync(node.data, { recursive: true });
      await node.start({ flags: ["--name", `n${at + 1}`, ...join] });
      await eventually(async () => (await fetch(`${node.url}/health/ready`)).ok);
      const held = (await (await fetch(`${node.url}/v1/documents/notes`)).json()) as object;
      assert.deepEqual(Object.keys(held), keys.toSorted(), "a ready node has the documents");
      keys.push(`first${at}`);
      const { source, final } = await add(node, `first${at}`, { until: "final" });
      assert.match(`${source} ${final}`, /^n\d~[0-9a-f]{8} true$/);
    }
    await converged(cluster, keys);
  });

  test("D18: a member restored from an old copy loses neither earlier nor new changes", async () => {
    await using cluster = await ProcessCluster.start();
    const [one, two, node] = [cluster.node(0), cluster.node(1), cluster.node(2)];
    const copy = `${node.data}-copy`;
    await add(node, "copied", { until: "final" });
    await node.end("SIGTERM");
    cpSync(node.data, copy, { recursive: true });
    await node.start();
    await add(node, "forgotten", { until: "final" });
    for (const each of cluster.nodes) await each.kill();
    rmSync(node.data, { recursive: true });
    renameSync(copy, node.data);
    await node.start();
    const body = JSON.stringify([{ op: "add", path: "/alone", value: true }]);
    const headers = { "content-type": "application/json-patch+json" };
    const answer = await fetch(`${node.url}/v1/documents/notes`, {
      method: "PATCH",
      headers,
      body,
    });
    assert.equal(answer.status, 200);
    await Promise.all([one.start(), two.start()]);
    await add(one, "later", { until: "final" });
    await converged(cluster, ["copied", "forgotten", "alone", "later"]);
  });
});
