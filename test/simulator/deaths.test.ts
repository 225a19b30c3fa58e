/** A few seeds in which tasks fail and crash their workers; `npm run test:long` runs fresh ones. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { runSeed } from "../../simulator/cluster/run.ts";
import { must } from "../../src/base/assert.ts";
import { playUntil } from "../support/seed-search.ts";
import { faultsFor } from "./run-length.ts";

async function play(seed: number) {
  const report = await runSeed(seed, { deaths: true, scenes: 0, adjust: faultsFor(5_000) });
  assert.equal(report.violation?.text, undefined);
  return { ...must(report.tasks), hash: report.hash };
}

test("Q64, Q50 to Q53: seeds reach crashes, lost hooks, removals and recalls, and repeat their trace", async () => {
  const events = { crashes: 1, survivors: 1, hooksRepeated: 1, deadRemoved: 1, recalled: 1 };
  const [first] = await playUntil(events, 1, play);
  assert.deepEqual(await play(1), first);
});
