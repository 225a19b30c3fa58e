/** An `Idempotency-Key` is replicated to other nodes together with its change. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { eventually } from "../../support/checks.ts";
import { ProcessCluster } from "../../support/processes/cluster.ts";
import { notBuilt } from "../../support/processes/program.ts";

async function append(url: string, value: string): Promise<void> {
  const headers = { "content-type": "application/json-patch+json", "idempotency-key": value };
  const body = JSON.stringify([{ op: "add", path: "/-", value }]);
  const answer = await fetch(url, { method: "PATCH", headers, body });
  assert.equal(answer.status, 200, await answer.text());
}

async function becomes(url: string, wanted: string): Promise<void> {
  let seen = "";
  await eventually(
    async () => (seen = await (await fetch(url)).text()) === wanted,
    () => seen,
  );
}

test(
  "P3: a node recognizes the idempotency key of a change that arrived late",
  { skip: notBuilt },
  async () => {
    await using cluster = await ProcessCluster.start({ nodes: 2 });
    const [first, second] = [cluster.node(0), cluster.node(1)];
    const [here, there] = [`${first.url}/v1/documents/list`, `${second.url}/v1/documents/list`];
    await fetch(here, {
      method: "PUT",
      headers: { "content-type": "application/json" },
      body: "[]",
    });
    await becomes(there, "[]");
    await first.kill();
    await append(there, "early");
    await second.kill();
    await first.start();
    for (const value of ["a", "b", "c"]) await append(here, value);
    await second.start();
    await becomes(here, '["early","a","b","c"]');
    await append(here, "early");
    assert.deepEqual(await (await fetch(here)).json(), ["early", "a", "b", "c"]);
  },
);
