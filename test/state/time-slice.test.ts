/** Sliced work shares the event loop with requests. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedClock } from "../../simulator/simulated-clock.ts";
import { limits } from "../../src/base/limits.ts";
import { TimeSlice } from "../../src/state/time-slice.ts";

for (const [turnMs, turnsCount] of [
  [0, limits.backgroundYieldMaxTurns],
  [0.5, 4],
  [10, 1],
] as const)
  test(`if a turn takes ${turnMs} ms, the next slice begins in turn ${turnsCount}`, async (t) => {
    const clock = new SimulatedClock();
    const soon = t.mock.method(clock, "soon", (task: () => void) => {
      clock.elapse(turnMs);
      task();
    });
    const slice = new TimeSlice(clock);
    clock.elapse(limits.backgroundSliceMs);
    await slice.yieldToEventLoop();
    assert.deepEqual([soon.mock.callCount(), slice.isOver()], [turnsCount, false]);
  });
