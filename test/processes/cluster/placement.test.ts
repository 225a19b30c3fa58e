/** Tests a spread cluster of real processes through an operator's commands. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { connect } from "../../../src/embedded/connect.ts";
import type { PlacementStatus } from "../../../src/protocol/cluster-status.ts";
import { ProcessCluster } from "../../support/processes/cluster.ts";
import { type ServerProcess, notBuilt, run } from "../../support/processes/program.ts";
import { eventually } from "../../support/checks.ts";

suite("a spread cluster", { skip: notBuilt }, () => {
  test("moves replicas to a fourth node, as status, where and log verify show", async () => {
    const flags = ["--placement", "spread", "--replication-factor", "2", "--rebalance-after", "1"];
    await using cluster = await ProcessCluster.start({ flags });
    {
      await using db = await connect(cluster.node(0).address);
      for (let at = 0; at < 20; at++) await db.records().set(`key-${at}`, "value");
    }
    const added = await cluster.add({ flags: ["--name", "n4"] });
    let fault: string | undefined;
    const isEven = async (): Promise<boolean> => {
      fault = imbalanceOf(await placementAt(added), ["n1", "n2", "n3", "n4"]);
      return fault === undefined;
    };
    await eventually(isEven, () => `${fault}`, 60_000);

    const { stdout: status } = await run(["status", "--address", added.address]);
    assert.match(status, /^Placement +spread, \d of 4 partitions healthy$/m);
    assert.match(status, /^Records +20$/m);
    assert.match(status, /version +replicas +leaders +memory\n(n\d .* 3 +\d +[\d.]+ \w+\n){4}$/);
    const { stdout: where } = await run(["where", "key-1", "--address", added.address]);
    assert.match(where, /^Slot \d+ of partition \d is on:\n(.* \(n\d, \w+\)\n){3}$/);

    const probe = async (query: string) =>
      (await fetch(`${cluster.node(0).url}/health/ready${query}`)).status;
    await eventually(async () => (await probe("?strict=true")) === 200);
    assert.equal((await added.end("SIGTERM")).code, 0);
    await eventually(async () => (await probe("?strict=true")) === 503);
    assert.deepEqual([await probe(""), await probe("?probe=1")], [200, 200]);
    const verified = await run(["log", "verify", "--data", added.data]);
    assert.equal(verified.code, 0, verified.stdout);
    assert.match(verified.stdout, /^Checkpoints +3 partitions/m);
  });
});

async function placementAt({ url }: ServerProcess): Promise<PlacementStatus> {
  const response = await fetch(`${url}/v1/status`);
  assert.equal(response.status, 200);
  return ((await response.json()) as { placement: PlacementStatus }).placement;
}

/**
 * Describes the imbalance, or returns `undefined` if these members hold all replicas and none is
 * moving. Their replica counts must also differ by at most one, unless another member is down,
 * which suspends rebalancing.
 */
function imbalanceOf(
  { partitions, nodes }: PlacementStatus,
  names: readonly string[],
): string | undefined {
  for (const { partition, state, replicas } of partitions) {
    const settled = replicas.filter(
      ({ name, role, move }) => names.includes(name) && role !== "learner" && move === undefined,
    );
    if (state !== "healthy" || replicas.length !== 3 || settled.length < 3)
      return `partition ${partition} is ${state}: ${JSON.stringify(replicas)}`;
  }
  const counts = names.map((name) => nodes.find((node) => node.name === name)?.replicas ?? 0);
  if (nodes.length > names.length || Math.max(...counts) - Math.min(...counts) <= 1)
    return undefined;
  return `the nodes have ${counts.join(", ")} replicas`;
}
