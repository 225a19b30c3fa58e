import assert from "node:assert/strict";
import { suite, test } from "node:test";
import * as fc from "fast-check";
import { LogClock } from "../../src/partition/log-clock.ts";
import { SimulatedClock } from "../../simulator/simulated-clock.ts";

const step = fc.record({
  elapseMs: fc.oneof(
    fc.constant(0),
    fc.double({ min: 0, max: 100, noNaN: true }),
    fc.nat(100_000_000),
  ),
  jumpMs: fc.oneof(
    fc.constant(0),
    fc.integer({ min: -1_000, max: 1_000 }),
    fc.integer({ min: -(10 ** 11), max: 10 ** 11 }),
  ),
  drift: fc.oneof(fc.constant(0), fc.double({ min: -0.5, max: 0.5, noNaN: true })),
});

suite("log time", () => {
  test("Q1: log time never goes back, never stands still, and never lags the wall clock", async () => {
    await fc.assert(
      fc.property(
        fc.array(step, { maxLength: 60 }),
        fc.integer({ min: -100_000, max: 100_000 }),
        (steps, ahead) => {
          const clock = new SimulatedClock();
          const logClock = new LogClock(clock);
          logClock.reach(clock.wallMs() + ahead);
          let last = logClock.now();
          assert.equal(last, clock.wallMs() + Math.max(0, ahead));
          for (const { elapseMs, jumpMs, drift } of steps) {
            clock.jumpWall(jumpMs);
            clock.driftWall(drift);
            clock.elapse(elapseMs);
            const wall = clock.wallMs();
            const now = logClock.now();
            assert.ok(Number.isSafeInteger(now));
            assert.ok(now >= wall, `${now} is behind ${wall}`);
            assert.ok(now - last >= (elapseMs * 15) / 16 - 1, `${now - last} ms in ${elapseMs}`);
            const most = Math.max(wall, last + (elapseMs * 15) / 16 + 1);
            assert.ok(now <= most, `${now} is more than ${most}`);
            last = now;
          }
        },
      ),
    );
  });

  test("log time jumps forward to the wall clock, and runs at 15/16 speed while ahead of it", () => {
    const clock = new SimulatedClock();
    const logClock = new LogClock(clock);
    clock.jumpWall(86_400_000);
    assert.equal(logClock.now(), clock.wallMs());
    clock.jumpWall(-5_000);
    const from = logClock.now();
    for (let i = 0; i < 79; i++) {
      clock.elapse(1_000);
      assert.equal(logClock.now(), from + Math.floor((i + 1) * 937.5));
    }
    clock.elapse(2_000);
    assert.equal(logClock.now(), clock.wallMs());
  });

  test("a clock jump of over a second defers deadlines by 100 ms, but small steps do not", () => {
    const clock = new SimulatedClock();
    const logClock = new LogClock(clock);
    let told: number = 0;
    logClock.watch(() => told++);
    for (let i = 0; i < 10; i++) {
      clock.elapse(1_010);
      clock.jumpWall(900);
      logClock.now();
      assert.equal(logClock.restMs, 0);
    }
    clock.runReady();
    assert.equal(told, 0);
    for (const jump of [() => clock.jumpWall(1_100), () => clock.elapse(60_000)]) {
      const before: number = told;
      jump();
      logClock.now();
      assert.equal(logClock.restMs, 100);
      clock.runReady();
      assert.equal(told, before + 1);
      clock.elapse(100);
      assert.equal(logClock.restMs, 0);
    }
  });
});
