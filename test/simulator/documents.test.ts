/** Documents in the simulated cluster (P1, P6). A seed repeats its run exactly. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { type SeedReport, runSeed } from "../../simulator/cluster/run.ts";
import { drawDocuments } from "../../simulator/cluster/workloads/document-shape.ts";
import { must } from "../../src/base/assert.ts";
import { SeededRandom } from "../../src/base/seeded-random.ts";
import { faultsFor } from "./run-length.ts";
import { byRound } from "../support/round.ts";

const seeds = byRound({ short: [2], long: [1, 2, 4] });
const options = { documents: true, adjust: faultsFor(3_000) };

suite("documents in a simulated cluster", () => {
  const reports = new Map<number, SeedReport>();
  async function firstRunOf(seed: number): Promise<SeedReport> {
    const report = reports.get(seed) ?? (await runSeed(seed, options));
    reports.set(seed, report);
    return report;
  }

  for (const seed of seeds)
    test(`all nodes converge on one order, one document and the same verdicts: seed ${seed}`, async () => {
      const { violation, patches } = await firstRunOf(seed);
      assert.equal(violation?.text, undefined);
      assert.ok(patches > 0);
    });

  test("a seed reproduces a run with documents exactly", async () => {
    const seed = must(seeds[0]);
    const [one, other] = [await firstRunOf(seed), await runSeed(seed, options)];
    assert.equal(one.hash, other.hash);
    assert.equal(one.events, other.events);
  });

  test("about two in five runs use documents, and about a third of those have a plain peer", () => {
    const shapes = Array.from({ length: 1_000 }, (_, seed) =>
      drawDocuments(new SeededRandom(seed), 3),
    ).filter((shape) => shape !== undefined);
    assert.ok(shapes.length > 340 && shapes.length < 460, `${shapes.length} of 1000`);
    const plain = shapes.filter((shape) => shape.plain !== undefined);
    assert.ok(plain.length > 80 && plain.length < 170, `${plain.length} of ${shapes.length}`);
  });
});
