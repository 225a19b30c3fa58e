import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { SimulatedClock } from "../../../simulator/simulated-clock.ts";
import { delayInTicks } from "../../../src/base/time/clock.ts";

suite("a delay in ticks", () => {
  test("a stall of the process uses up only a quarter of the delay", async () => {
    const clock = new SimulatedClock();
    const startMs = clock.monotonicMs();
    const waiting = delayInTicks(clock, 600);
    await clock.advanceSettled(100);
    clock.elapse(700);
    await clock.drive(waiting);
    assert.equal(clock.monotonicMs() - startMs, 100 + 700 + (600 - 100 - 150));
  });

  test("the delay ends when there is nothing left to wait for", async () => {
    const clock = new SimulatedClock();
    const endMs = clock.monotonicMs() + 30;
    await clock.drive(delayInTicks(clock, 600, () => clock.monotonicMs() < endMs));
    assert.equal(clock.monotonicMs(), endMs);
  });
});
