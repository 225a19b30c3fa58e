/** Kills a node repeatedly under load. `npm run crash -- --rounds 200` runs more rounds. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { seedOfRound, byRound } from "../../support/round.ts";
import { runCrashRounds } from "../../long/crash/crash-rounds.ts";
import { notBuilt } from "../../support/processes/program.ts";
import { TemporaryDirectory } from "../../support/resources.ts";

/** The short round writes too little for a second segment or checkpoint. */
const size = byRound({
  short: { rounds: 5, loadMaxSteps: 600, steps: 100, segments: 1, runs: 0 },
  long: { rounds: 20, loadMaxSteps: 4_000, steps: 5_000, segments: 2, runs: 2 },
});
const repeatsCount = 50;

suite("kill -9 under mixed load", { skip: notBuilt }, () => {
  test("P1 P3 P5: kill -9 loses no acknowledged write, repeats none and splits no group", async (t) => {
    const seed = seedOfRound(t);
    using directory = new TemporaryDirectory();
    const summary = await runCrashRounds({
      rounds: size.rounds,
      isEnough: ({ steps, repeats, segments, runs }) =>
        steps > size.steps &&
        repeats > repeatsCount &&
        segments >= size.segments &&
        runs >= size.runs,
      seed,
      directory: directory.path,
      loadMaxSteps: size.loadMaxSteps,
      onRound() {},
    });
    t.diagnostic(JSON.stringify(summary));
    assert.ok(summary.steps > size.steps, "too few steps were run");
    assert.ok(summary.repeats > repeatsCount, "requests were cut off and repeated");
    assert.ok(summary.killsDuringStart > 0);
    assert.ok(summary.digestsCompared > 0);
    assert.ok(summary.segments >= size.segments, "the log went on to another segment");
    assert.ok(summary.runs >= size.runs, "checkpoints were written");
  });
});
