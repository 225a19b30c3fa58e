/** The contract tests that every `Clock` must pass. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import type { Clock } from "../../src/base/time/clock.ts";
import { delay, nextTurn } from "../../src/base/time/clock.ts";

export interface ClockUnderTest {
  readonly clock: Clock;
  /** Advances time until the promise settles. */
  readonly run: <T>(promise: Promise<T>) => Promise<T>;
}

export function clockContract(name: string, make: () => ClockUnderTest): void {
  suite(`Clock contract: ${name}`, () => {
    test("monotonic time advances by at least the length of a delay", async () => {
      const { clock, run } = make();
      const start = clock.monotonicMs();
      await run(delay(clock, 5));
      assert.ok(clock.monotonicMs() - start >= 5, `${clock.monotonicMs() - start} ms`);
    });

    test("a timer longer than 2^31 ms does not fire immediately", async () => {
      const { clock, run } = make();
      const seen: string[] = [];
      const month = clock.after(30 * 86_400_000, () => seen.push("month"));
      const never = clock.after(Infinity, () => seen.push("never"));
      await run(delay(clock, 20));
      assert.deepEqual(seen, []);
      month.cancel();
      never.cancel();
    });

    test("wall time is an integer number of milliseconds since 1970", () => {
      const { clock } = make();
      assert.ok(Number.isSafeInteger(clock.wallMs()));
      assert.ok(clock.wallMs() > Date.UTC(2020, 0, 1));
    });

    test("soon runs each task once, in order, after the calling code", async () => {
      const { clock, run } = make();
      const seen: string[] = [];
      clock.soon(() => seen.push("a"));
      clock.soon(() => seen.push("b"));
      seen.push("code");
      await run(nextTurn(clock));
      await run(nextTurn(clock));
      assert.deepEqual(seen, ["code", "a", "b"]);
    });

    test("timers fire in order of deadline", async () => {
      const { clock, run } = make();
      const seen: string[] = [];
      const late = clock.after(3_600_000, () => seen.push("late"));
      clock.after(1, () => seen.push("1"));
      clock.after(20, () => seen.push("20"));
      await run(delay(clock, 40));
      late.cancel();
      assert.deepEqual(seen, ["1", "20"]);
    });

    test("a cancelled timer does not fire, and cancelling a fired timer has no effect", async () => {
      const { clock, run } = make();
      const seen: string[] = [];
      const cancelled = clock.after(2, () => seen.push("cancelled"));
      const kept = clock.after(2, () => seen.push("kept"));
      cancelled.cancel();
      cancelled.cancel();
      await run(delay(clock, 10));
      kept.cancel();
      assert.deepEqual(seen, ["kept"]);
    });
  });
}

/** A virtual clock also orders timers that are due at nearly the same time. */
export function virtualClockContract(name: string, make: () => ClockUnderTest): void {
  clockContract(name, make);
  test(`${name}: timers fire in order of deadline, and in order of creation for equal deadlines`, async () => {
    const { clock, run } = make();
    const seen: string[] = [];
    clock.after(20, () => seen.push("20"));
    clock.after(1, () => seen.push("1"));
    clock.after(1, () => seen.push("1 again"));
    await run(delay(clock, 40));
    assert.deepEqual(seen, ["1", "1 again", "20"]);
  });
}
