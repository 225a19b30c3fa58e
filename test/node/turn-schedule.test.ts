/** The scheduling of turns on the real event loop. Only the clock's reading is faked. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { setImmediate as round } from "node:timers/promises";
import { limits } from "../../src/base/limits.ts";
import { SystemClock } from "../../src/base/time/system-clock.ts";
import { TurnSchedule } from "../../src/node/turn-schedule.ts";

/** Each write takes `writeMs`. `batches` has the operation count of each non-empty turn. */
function world({ writeMs = 0 }) {
  const clock = new SystemClock();
  let nowMs = 0;
  clock.monotonicMs = () => nowMs;
  const waiting: (() => void)[] = [];
  const batches: number[] = [];
  const turn = (): void => {
    if (waiting.length > 0) batches.push(waiting.length);
    for (const answer of waiting.splice(0)) answer();
  };
  const schedule = new TurnSchedule({ clock, turn, gathered: () => waiting.length });
  schedule.isScheduled = false;
  const write = (): Promise<void> =>
    new Promise((resolve) => {
      nowMs += writeMs;
      waiting.push(resolve);
      schedule.wake();
    });
  /** Runs one event loop round for each count, in which that many connections send one write. */
  const rounds = async (...counts: number[]): Promise<void> => {
    for (const count of counts) {
      for (let i = 0; i < count; i++) void write();
      await round();
    }
  };
  return { batches, write, rounds };
}

suite("TurnSchedule", () => {
  test("writes from several event loop rounds share a turn until a round brings no write", async () => {
    const { batches, rounds } = world({});
    await rounds(2, 3, 1, 0, 2, 0);
    assert.deepEqual(batches, [6, 2]);
  });

  test("a steady stream of writes does not postpone a turn indefinitely", async () => {
    const { batches, rounds } = world({ writeMs: limits.turnPatienceMs / 4 });
    await rounds(2, 2, 2, 2, 2, 2);
    assert.deepEqual(batches, [6, 6]);
  });

  test("a single write does not wait for another event loop round", async () => {
    const { batches, rounds } = world({});
    await rounds(1, 1, 1);
    assert.deepEqual(batches, [1, 1, 1]);
  });

  test("local callers share a turn, however many promises lie between their writes", async () => {
    const { batches, write } = world({});
    const lane = async (depth: number): Promise<void> => {
      await write();
      for (let i = 0; i < depth; i++) await Promise.resolve();
      await write();
    };
    await Promise.all([0, 3, 50].map(lane));
    assert.deepEqual(batches, [3, 3]);
  });
});
