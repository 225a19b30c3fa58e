/** When a node may ask for a task before the other nodes know of it. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedClock } from "../../simulator/simulated-clock.ts";
import { FairShare } from "../../src/partition/fair-share.ts";

test("a node asks early only after eight races without a rival, and keeps racing now and then", () => {
  const share = new FairShare(new SimulatedClock(), () => {});
  /** `e` for each task that it asks for early, `r` for a race. It wins them all. */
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
