/** One seed with workflows; `npm run test:long` runs fresh ones. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { runSeed } from "../../simulator/cluster/run.ts";
import { faultsFor } from "./run-length.ts";

test("workflows in a simulated cluster satisfy the ledger, and a seed repeats its trace", async () => {
  const options = { workflows: true, adjust: faultsFor(3_000) };
  const { violation, writes, hash } = await runSeed(3, options);
  assert.equal(violation?.text, undefined);
  assert.ok(writes > 0);
  assert.equal((await runSeed(3, options)).hash, hash);
});
