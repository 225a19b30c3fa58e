import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { VirtualClock } from "../../src/base/time/virtual-clock.ts";
import { LogTime } from "../../src/base/time/log-time.ts";

suite("the client's estimate of log time", () => {
  test("log time advances from the last stamp by the larger of monotonic and wall time", async () => {
    const clock = new VirtualClock(1_000_000);
    const time = new LogTime(clock);
    assert.equal(time.now(), 1_000_000);
    time.stamped(5_000_000, time.moment());
    await clock.advance(250);
    assert.equal(time.now(), 5_000_250);
    clock.shiftWall(-3_600_000);
    assert.equal(time.now(), 5_000_250);
    clock.shiftWall(2 * 3_600_000);
    assert.equal(time.now(), 5_000_250 + 3_600_000);
  });

  test("a new stamp replaces the estimate, even downwards, and a forward jump calls onJump", async () => {
    const clock = new VirtualClock();
    const time = new LogTime(clock);
    let jumps = 0;
    time.onJump(() => jumps++);
    for (const [stamp, told] of [
      [9_000_000_000_000, 1],
      [1_000, 1],
      [1_900, 1],
      [3_000, 2],
    ] as const) {
      assert.equal(time.stamped(stamp, time.moment()), true);
      assert.deepEqual([time.now(), jumps], [stamp, told]);
    }
  });

  test("a response delayed by a process pause sets log time back only on the second try", async () => {
    const clock = new VirtualClock();
    const time = new LogTime(clock);
    time.stamped(1_000_000, time.moment());
    const asked = time.moment();
    await clock.advance(300_000);
    assert.equal(time.stamped(1_000_001, asked), false);
    assert.equal(time.now(), 1_300_000);
    assert.equal(time.stamped(1_299_000, asked, true), true);
    assert.equal(time.now(), 1_299_000);
  });
});
