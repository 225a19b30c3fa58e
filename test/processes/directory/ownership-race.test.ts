/** A few rounds of test/long/ownership/main.ts, and the rules by which they are judged. */
import assert from "node:assert/strict";
import { appendFileSync } from "node:fs";
import { join } from "node:path";
import { suite, test } from "node:test";
import { seedOfRound } from "../../support/round.ts";
import { noIsolation } from "../../long/ownership/contender.ts";
import { OwnershipJournal } from "../../long/ownership/ownership-journal.ts";
import { ownershipRounds } from "../../long/ownership/ownership-rounds.ts";
import { notBuilt } from "../../support/processes/program.ts";

function ownerAfter(...events: readonly string[]): string | undefined {
  using journal = new OwnershipJournal();
  appendFileSync(join(journal.directory, "events"), `${events.join("\n")}\n`);
  return journal.check()?.pid;
}

suite("a race for one directory", () => {
  const skip = notBuilt || noIsolation;
  test("processes in separate networks never own it together", { skip }, async (t) => {
    t.diagnostic(await ownershipRounds({ rounds: 8, seed: seedOfRound(t), longPauseMs: 300 }));
  });

  test("the journal accepts a new owner only after a kill or a close", () => {
    assert.equal(ownerAfter("writing 1", "killed 1", "writing 2"), "2");
    assert.equal(ownerAfter("writing 1", "closing 1", "written 1", "writing 2"), "2");
    for (const between of ["paused 1", "written 1", "closing 1", "killed 3"])
      assert.throws(() => ownerAfter("writing 1", between, "writing 2"), /two owners/);
  });
});
