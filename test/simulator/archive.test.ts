/** A few seeds of a node with an archive, and the model that judges them. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { runArchiveSeed } from "../../simulator/archive/archive-run.ts";
import { type ArchiveCounts, archiveCounts } from "../../simulator/archive/archive-world.ts";
import { History } from "../../simulator/archive/history.ts";
import { byRound } from "../support/round.ts";
import { playUntil } from "../support/seed-search.ts";

test("every restore is a prefix with all confirmed writes, and a seed repeats", async () => {
  // The long round goes on until every situation has occurred.
  const names = byRound<readonly (keyof ArchiveCounts)[]>({
    short: ["deaths", "lostAnswers", "timedRestores"],
    long: archiveCounts,
  });
  const once = Object.fromEntries(names.map((name) => [name, 1])) as ArchiveCounts;
  const [first] = await playUntil(once, 2, async (seed) => {
    const report = await runArchiveSeed(seed);
    assert.equal(report.violation, undefined);
    return report;
  });
  assert.deepEqual(await runArchiveSeed(1), first);
});

test("the model accepts concurrent writes in any order, but no hole, loss or invention", () => {
  const history = new History();
  const concurrent = [history.submit("a", [1], 0), history.submit("b", [2], 0)];
  for (const write of concurrent) history.acknowledge(write, 1);
  history.submit("b", [3], 1);
  const countOf = (contents: Record<string, number[]>, minCount: number): number =>
    history.prefixOf(new Map(Object.entries(contents)), minCount).length;
  assert.equal(countOf({ a: [], b: [2] }, 0), 1);
  assert.equal(countOf({ a: [1], b: [3] }, 2), 3);
  assert.throws(() => countOf({ a: [], b: [3] }, 0), /not a prefix/);
  assert.throws(() => countOf({ a: [1], b: [] }, 2), /is lost/);
  assert.throws(() => countOf({ a: [4], b: [] }, 0), /never had/);
});
