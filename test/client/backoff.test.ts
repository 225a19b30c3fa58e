/** The delays that the option `backoff` gives to tasks, sessions and steps. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { limits } from "../../src/base/limits.ts";
import { SeededRandom } from "../../src/base/seeded-random.ts";
import { Backoff, type BackoffOptions } from "../../src/client/backoff.ts";

/** The first six delays in minutes, without jitter. */
function minutesOf(options: BackoffOptions): number[] {
  const highest = Object.assign(new SeededRandom(1), { u32: () => 0xffff_ffff });
  const backoff = Backoff.of(highest, options);
  return [1, 2, 3, 4, 5, 6].map((attempts) => Math.round(backoff.delayMs(attempts) / 60_000));
}

suite("backoff", () => {
  test("a first delay above five minutes raises the default maximum to 16 times itself", () => {
    assert.deepEqual(minutesOf({ first: "1h" }), [60, 120, 240, 480, 960, 960]);
    assert.deepEqual(minutesOf({ first: "5m" }), [5, 5, 5, 5, 5, 5]);
  });

  test("a given maximum also limits the first delay", () => {
    assert.deepEqual(minutesOf({ first: "1h", max: "10m" }), [10, 10, 10, 10, 10, 10]);
  });

  test("no delay is longer than a node accepts", () => {
    assert.equal(minutesOf({ first: "999d" }).at(-1), limits.delayMaxMs / 60_000);
    assert.equal(minutesOf({ first: "999d", max: "9999d" }).at(-1), limits.delayMaxMs / 60_000);
  });
});
