/** When a node may pop a task early, before the other nodes know about it. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedClock } from "../../simulator/simulated-clock.ts";
import { FairShare } from "../../src/partition/fair-share.ts";

test("a node pops early only after eight uncontested races, and still races occasionally", () => {
  const share = new FairShare(new SimulatedClock(), () => {});
  /** Returns `e` for each early pop and `r` for each race. The node wins every task. */
  const play = (count: number): string =>
    Array.from({ length: count }, () => {
      const isEarly = share.asksEarly("q");
      share.won("q");
      return isEarly ? "e" : "r";
    }).join("");
  assert.equal(play(19), "rrrrrrrrreeeeeeeree");
  share.poppedElsewhere("q", { count: 0, ready: 0 });
  assert.equal(play(10), "rrrrrrrrrr", "it owes the rival a turn");
  share.poppedElsewhere("q", { count: 1, ready: 0 });
  assert.equal(play(10), "rrrrrrrrre");
});
