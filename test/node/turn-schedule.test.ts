/** When turns run, on the real event loop; only the reading of the clock is set. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { setImmediate as round } from "node:timers/promises";
import { limits } from "../../src/base/limits.ts";
import { SystemClock } from "../../src/base/system-clock.ts";
import { TurnSchedule } from "../../src/node/turn-schedule.ts";

/** Each write takes `writeMs`. `batches` has the operations of each turn that had any. */
function world({ chains = false, writeMs = 0 }) {
  const clock = new SystemClock();
  let nowMs = 0;
  clock.monotonicMs = () => nowMs;
  const waiting: (() => void)[] = [];
  const batches: number[] = [];
  const turn = (): void => {
    if (waiting.length > 0) batches.push(waiting.length);
    for (const answer of waiting.splice(0)) answer();
  };
  const schedule = new TurnSchedule({ clock, chains, turn, gathered: () => waiting.length });
  schedule.asked = false;
  const write = (): Promise<void> =>
    new Promise((resolve) => {
      nowMs += writeMs;
      waiting.push(resolve);
      schedule.wake();
    });
  /** So many connections send one write each. */
  const read = (connections: number): void => {
    for (let i = 0; i < connections; i++) {
      void write();
      schedule.inputTaken();
    }
  };
  const rounds = async (...counts: number[]): Promise<void> => {
    for (const count of counts) {
      read(count);
      await round();
    }
  };
  return { batches, write, read, rounds };
}

suite("TurnSchedule", () => {
  test("writes of several rounds share a turn, until a round brings none", async () => {
    const { batches, rounds } = world({});
    await rounds(2, 3, 1, 0, 2, 0);
    assert.deepEqual(batches, [6, 2]);
  });

  test("writes that keep coming do not put their turn off", async () => {
    const { batches, rounds } = world({ writeMs: limits.turnPatienceMs / 4 });
    await rounds(2, 2, 2, 2, 2, 2);
    assert.deepEqual(batches, [6, 6]);
  });

  test("a single writer gets its turn at once, and loses that when others come", async () => {
    const { batches, read, rounds } = world({});
    await rounds(1, 1);
    read(1);
    assert.deepEqual(batches, [1, 1, 1]);
    await rounds(9, 0, 10, 0);
    assert.deepEqual(batches, [1, 1, 1, 9, 10]);
  });

  test("a loop of local writes needs no round for each, and starves no input", async () => {
    const { batches, write } = world({ chains: true, writeMs: limits.turnPatienceMs / 4 });
    await write();
    const seen = round().then(() => batches.length);
    for (let i = 0; i < 20; i++) await write();
    assert.equal(await seen, 4);
  });

  test("local callers share a turn, however many promises lie between their writes", async () => {
    const { batches, write } = world({ chains: true });
    const lane = async (depth: number): Promise<void> => {
      await write();
      for (let i = 0; i < depth; i++) await Promise.resolve();
      await write();
    };
    await Promise.all([0, 3, 50].map(lane));
    assert.deepEqual(batches, [3, 3]);
  });
});
