/** Pauses of background work. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedClock } from "../../../simulator/simulated-clock.ts";
import { paced } from "../../../src/base/time/paced.ts";

/** The total length of the pauses in four steps. */
async function pausedMs({ stepMs = 10, callerMs = 0, writes = 1 }): Promise<number> {
  const clock = new SimulatedClock();
  const startMs = clock.monotonicMs();
  let count = 0;
  async function* steps() {
    for (let step = 0; step < 4; step++) {
      clock.elapse(stepMs);
      yield (count += writes);
    }
  }
  async function consume() {
    for await (const _ of paced(steps(), { clock, pauseRatio: () => 3, writesCount: () => count }))
      clock.elapse(callerMs);
  }
  await clock.drive(consume());
  return clock.monotonicMs() - startMs - 4 * (stepMs + callerMs);
}

test("a pause grows with the work before it, up to a limit", async () => {
  assert.equal(await pausedMs({ stepMs: 2 }), 0);
  assert.equal(await pausedMs({ stepMs: 5 }), 60);
  assert.equal(await pausedMs({ stepMs: 1_000 }), 1_000);
});

test("the caller's time does not count as work", async () => {
  assert.equal(await pausedMs({ callerMs: 50 }), 120);
});

test("work does not pause without writes", async () => {
  assert.equal(await pausedMs({ writes: 0 }), 0);
});
