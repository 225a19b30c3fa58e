/** A few seeds with handlers; `npm run test:long` runs fresh ones. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { runSeed } from "../../simulator/cluster/run.ts";
import { faultsFor } from "./run-length.ts";
import { byRound } from "../round.ts";

suite("simulated nodes that deliver to a handler", () => {
  test("P4: every job finishes, and each step is recorded once and never delivered early", async () => {
    let jobs = 0;
    for (let seed = 1; seed <= byRound({ short: 1, long: 6 }); seed++) {
      const { violation, writes } = await runSeed(seed, {
        handlers: true,
        adjust: faultsFor(5_000),
      });
      assert.equal(violation?.text, undefined, `npm run simulate -- --handlers --seed ${seed}`);
      jobs += writes;
    }
    assert.ok(jobs > byRound({ short: 10, long: 100 }), `${jobs} jobs`);
  });

  test("during outages and restarts, only poison jobs become dead and other jobs complete", async () => {
    for (let seed = 1; seed <= byRound({ short: 1, long: 3 }); seed++) {
      const { violation, writes } = await runSeed(seed, {
        attempts: true,
        adjust: faultsFor(10_000),
      });
      assert.equal(violation?.text, undefined, `npm run simulate -- --attempts --seed ${seed}`);
      assert.ok(writes > byRound({ short: 50, long: 100 }), `${writes} jobs`);
    }
  });

  test("the checks of both modes can read values that are not cached", async () => {
    const handlers = await runSeed(5_270_003, { handlers: true, adjust: faultsFor(3_000) });
    const attempts = await runSeed(5_280_010, { attempts: true, adjust: faultsFor(3_000) });
    assert.deepEqual([handlers.violation, attempts.violation], [undefined, undefined]);
  });
});
