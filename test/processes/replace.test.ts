/** A rollout that replaces every machine, with real processes. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { byRound } from "../round.ts";
import { notBuilt } from "./fixtures/program.ts";
import { replaceRounds } from "./fixtures/replace-rounds.ts";

const { words, ...size } = byRound({
  short: { words: "wiping one node", machines: 1, restMs: 100 },
  long: { words: "wiping each node in turn", machines: 3, restMs: 10 },
});

suite("three nodes with one configuration", { skip: notBuilt }, () => {
  test(`${words} under load loses, duplicates and rejects no request`, async () => {
    const summary = await replaceRounds({ ...size, rounds: 1, signal: "SIGTERM" });
    assert.match(summary, new RegExp(`^All held: ${size.machines} `));
  });
});
