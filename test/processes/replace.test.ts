/** A rollout that replaces every machine, with real processes. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { notBuilt } from "./fixtures/program.ts";
import { replaceRounds } from "./fixtures/replace-rounds.ts";

suite("three nodes with one configuration", { skip: notBuilt }, () => {
  test("are wiped in turn under load, and nothing is lost, doubled or refused", async () => {
    assert.match(await replaceRounds({ rounds: 1, signal: "SIGTERM" }), /^All held: 3 /);
  });
});
