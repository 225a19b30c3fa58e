/**
 * Three nodes with one configuration, under load. Each machine in turn is stopped, wiped and
 * started by its usual command, and the rollout waits only for its `/health/ready`.
 */
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { must } from "../../../src/base/assert.ts";
import { eventually } from "../../support/checks.ts";
import { ClusterLoad } from "../cluster/cluster-load.ts";
import { sameDigests } from "../cluster/cluster-rounds.ts";
import { ProcessCluster } from "../../support/processes/cluster.ts";
import { type ServerProcess, fourPartitions } from "../../support/processes/program.ts";
import { freePort } from "../../support/resources.ts";
import { StepLoad } from "../cluster/step-load.ts";

/**
 * `restMs` is the pause between two requests of a record or task client. Resolves with a summary.
 * Throws if a guarantee is violated.
 */
export async function replaceRound({ restMs }: { restMs: number }): Promise<string> {
  await using cluster = new ProcessCluster({ flags: [...fourPartitions, "--log-level", "warn"] });
  const addresses: string[] = [];
  while (addresses.length < 3) addresses.push(`127.0.0.1:${await freePort()}`);
  await Promise.all(
    addresses.map((listen, at) =>
      cluster.add({ listen, join: addresses, flags: ["--name", `n${at + 1}`] }),
    ),
  );
  for (const node of cluster.nodes) await ready(node);
  await using load = new ClusterLoad({ restMs });
  await using steps = new StepLoad();
  await load.start(cluster);
  await steps.start(cluster);
  const tookMs: number[] = [];
  for (const node of cluster.nodes) {
    const startMs = performance.now();
    const { code, stderr } = await node.end("SIGTERM");
    assert.equal(code, 0, stderr);
    rmSync(node.data, { recursive: true });
    await node.start();
    await ready(node);
    tookMs.push(performance.now() - startMs);
  }
  const { operations, tasks } = await load.check();
  const counts = await steps.check(cluster);
  await sameDigests(cluster);
  const { nodes } = await cluster.status(cluster.node(0));
  const voters = nodes.map(({ name, votes }) => `${name} ${votes}`).toSorted();
  assert.deepEqual(voters, ["n1 true", "n2 true", "n3 true"]);
  const medianMs = Math.round(must(tookMs.toSorted((a, b) => a - b)[tookMs.length >> 1]));
  return `All held: ${tookMs.length} replacements, median ${medianMs} ms; ${operations} reads and writes, ${tasks} tasks, ${counts}`;
}

async function ready(node: ServerProcess): Promise<void> {
  let answer = "";
  const isReady = async (): Promise<boolean> => {
    const response = await fetch(`${node.url}/health/ready`);
    answer = await response.text();
    return response.ok;
  };
  await eventually(isReady, () => `${node.address} is not ready: ${answer}\n${node.stderr}`);
}
