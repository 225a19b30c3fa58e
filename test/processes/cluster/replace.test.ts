/** A rollout that replaces every machine, with real processes. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { byRound } from "../../support/round.ts";
import { notBuilt } from "../../support/processes/program.ts";
import { replaceRound } from "../../long/replace/replace-rounds.ts";

const restMs = byRound({ short: 100, long: 10 });

suite("three nodes with one configuration", { skip: notBuilt }, () => {
  test("wiping each node in turn under load loses, duplicates and rejects no request", async () => {
    const summary = await replaceRound({ restMs });
    assert.match(summary, /^All held: 3 /);
  });
});
