import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { afterSilence } from "../../../src/base/time/clock.ts";
import { ExactTimer, type TimerHost } from "../../../src/base/time/exact-timer.ts";
import { SimulatedClock } from "../../../simulator/simulated-clock.ts";

/** A platform whose timers may fire early and are limited to 2^31 - 1 ms. */
class Platform implements TimerHost {
  nowMs = 0;
  readonly steps: number[] = [];
  ring: () => void = () => {};
  readonly later: (() => void)[] = [];

  monotonicMs(): number {
    return this.nowMs;
  }

  soon(task: () => void): void {
    this.later.push(task);
  }

  start(stepMs: number, ring: () => void): NodeJS.Timeout {
    this.steps.push(stepMs);
    this.ring = ring;
    return setTimeout(() => {}, 0);
  }
}

suite("timers built on platform timers", () => {
  test("re-arms a timer that fires early, and splits a long delay into steps", () => {
    const platform = new Platform();
    let ran = 0;
    const timer = new ExactTimer(platform, 2 ** 31 + 9.5, () => ran++);
    platform.nowMs = 2 ** 31 - 1;
    platform.ring();
    platform.nowMs = 2 ** 31 + 9;
    platform.ring();
    assert.deepEqual([platform.steps, ran], [[2 ** 31 - 1, 11, 1], 0]);
    platform.nowMs += 0.5;
    platform.ring();
    assert.equal(ran, 1);
    timer.cancel();
  });

  test("after a process stall, a timer waits for pending input and can still be cancelled", () => {
    const platform = new Platform();
    const ran: string[] = [];
    for (const name of ["kept", "cancelled"]) {
      const timer = new ExactTimer(platform, 5_000, () => ran.push(name));
      platform.nowMs += 65_000;
      platform.ring();
      assert.equal(ran.includes(name), false);
      if (name === "cancelled") timer.cancel();
      platform.later.pop()?.();
    }
    assert.deepEqual(ran, ["kept"]);
  });

  test("a silence timeout does not count the time during which the process was stalled", async () => {
    const clock = new SimulatedClock();
    let silent = 0;
    afterSilence(clock, 5_000, () => silent++);
    clock.advance(4_000);
    clock.elapse(600_000);
    clock.advance(4_999);
    assert.equal(silent, 0);
    clock.advance(1);
    assert.equal(silent, 1);
    const watch = afterSilence(clock, 5_000, () => silent++);
    clock.elapse(600_000);
    clock.advance(10);
    watch.cancel();
    clock.advance(60_000);
    assert.equal(silent, 1);
  });
});
