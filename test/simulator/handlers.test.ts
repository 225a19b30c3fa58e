/** A few seeds with handlers; `npm run test:long` runs fresh ones. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { runSeed } from "../../simulator/cluster/run.ts";
import { faultsFor } from "./run-length.ts";
import { byRound } from "../support/round.ts";
import { playUntil } from "../support/seed-search.ts";

suite("simulated nodes that deliver to a handler", () => {
  test("P4: every job finishes, and each step is recorded once and never delivered early", async () => {
    const totals = { writes: byRound({ short: 10, long: 100 }) };
    await playUntil(totals, byRound({ short: 1, long: 6 }), async (seed) => {
      const report = await runSeed(seed, { handlers: true, adjust: faultsFor(5_000) });
      assert.equal(
        report.violation?.text,
        undefined,
        `npm run simulate -- --handlers --seed ${seed}`,
      );
      return report;
    });
  });

  test("during outages and restarts, only poison jobs become dead and other jobs complete", async () => {
    const totals = { writes: byRound({ short: 50, long: 300 }) };
    await playUntil(totals, byRound({ short: 1, long: 3 }), async (seed) => {
      const report = await runSeed(seed, { attempts: true, scenes: 0, adjust: faultsFor(10_000) });
      assert.equal(
        report.violation?.text,
        undefined,
        `npm run simulate -- --attempts --seed ${seed}`,
      );
      return report;
    });
  });
});
