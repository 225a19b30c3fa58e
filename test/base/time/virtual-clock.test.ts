import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { checkAfter, delay } from "../../../src/base/time/clock.ts";
import { VirtualClock } from "../../../src/base/time/virtual-clock.ts";

suite("VirtualClock", () => {
  test("wall time and monotonic time move together, and only when the clock is advanced", async () => {
    const clock = new VirtualClock(1_000);
    await new Promise((resolve) => {
      setTimeout(resolve, 5);
    });
    assert.deepEqual([clock.wallMs(), clock.monotonicMs()], [1_000, 0]);
    await clock.advance(250);
    assert.deepEqual([clock.wallMs(), clock.monotonicMs()], [1_250, 250]);
  });

  test("after accepts a duration, and refuses a missing task", async () => {
    const clock = new VirtualClock(0);
    const seen: number[] = [];
    clock.after("1s", () => seen.push(clock.wallMs()));
    await clock.advance("1m");
    assert.deepEqual(seen, [1_000]);
    assert.throws(() => clock.after("soon", () => {}), /delay of after is "soon"/);
    assert.throws(() => clock.after(5, undefined as never), /task of after is undefined/);
  });

  test("runs timers in order at their due times, including timers set by other timers", async () => {
    const clock = new VirtualClock(0);
    const seen: string[] = [];
    clock.after(30, () => seen.push(`c ${clock.wallMs()}`));
    clock.after(10, () => {
      seen.push(`a ${clock.wallMs()}`);
      clock.after(10, () => seen.push(`b ${clock.wallMs()}`));
    });
    const cancelled = clock.after(15, () => seen.push("never"));
    cancelled.cancel();
    await clock.advance(29);
    assert.deepEqual(seen, ["a 10", "b 20"]);
    await clock.advance(1);
    assert.deepEqual(seen, ["a 10", "b 20", "c 30"]);
  });

  test("finishes the promises and tasks that a timer starts before the next timer fires", async () => {
    const clock = new VirtualClock(0);
    const seen: number[] = [];
    const walk = async (): Promise<void> => {
      for (let i = 0; i < 5; i++) {
        await delay(clock, 10);
        await new Promise<void>((resolve) => {
          clock.soon(resolve);
        });
        seen.push(clock.wallMs());
      }
    };
    const walked = walk();
    await clock.advance(100);
    await walked;
    assert.deepEqual(seen, [10, 20, 30, 40, 50]);
  });

  test("runs a periodic check on time after each event, and postpones it while idle", async () => {
    const clock = new VirtualClock(0);
    const seconds: number[] = [];
    const check = (): void => {
      seconds.push(clock.monotonicMs() / 1_000);
      checkAfter(clock, 1_000, check);
    };
    checkAfter(clock, 1_000, check);
    clock.after(50_000, () => {});
    await clock.advance(100_000);
    assert.deepEqual(seconds, [1, 2, 3, 50, 51, 52, 53, 100]);
  });

  test("does not postpone a check beyond its maximum delay", async () => {
    const clock = new VirtualClock(0);
    const seen: number[] = [];
    checkAfter(clock, 10_000, () =>
      checkAfter(clock, 10_000, () => seen.push(clock.monotonicMs()), 30_000),
    );
    await clock.advance(100_000);
    assert.deepEqual(seen, [40_000]);
  });

  test("advances by a duration string or by a fraction of a millisecond", async () => {
    const clock = new VirtualClock(0);
    for (const duration of ["3d", "1m30s", 0.5]) await clock.advance(duration);
    assert.equal(clock.monotonicMs(), 3 * 86_400_000 + 90_000.5);
  });

  test("rejects an invalid duration with BADVALUE and does not advance", async () => {
    const clock = new VirtualClock(0);
    for (const duration of [-1, NaN, Infinity, "", "-1s", "100", undefined, null, new Date(0)])
      await assert.rejects(clock.advance(duration as number), { code: "BADVALUE" });
    await assert.rejects(clock.advance("3 days"), /advance is "3 days"; .* did you mean 3d\?$/);
    assert.equal(clock.monotonicMs(), 0);
  });
});
