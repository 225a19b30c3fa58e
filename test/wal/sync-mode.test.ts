import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { limits } from "../../src/base/limits.ts";
import { SyncMode } from "../../src/wal/sync-mode.ts";

/** Returns a function that records `count` syncs of `ms` each, and returns the resulting mode. */
function syncs(): (ms: number, count?: number) => string {
  let nowMs = 0;
  const mode = new SyncMode({ monotonicMs: () => nowMs });
  return (ms, count = 1) => {
    for (let i = 0; i < count; i++) {
      nowMs += ms;
      mode.measured(ms);
    }
    return mode.current;
  };
}

suite("SyncMode", () => {
  test("syncs on a slow disk move to the thread pool and stay there", () => {
    const sync = syncs();
    assert.equal(sync(1, 100), "sync");
    assert.equal(sync(5, 3), "pool");
    for (let i = 0; i < 1_000; i++) assert.equal(sync(5), "pool");
  });

  test("a fast sync ends thread pool mode even if a busy event loop keeps the average high", () => {
    const sync = syncs();
    assert.equal(sync(20), "pool");
    assert.equal(sync(0.3), "pool", "the mode does not switch back immediately");
    assert.equal(sync(3, limits.walSyncRetryMs / 3), "pool");
    assert.equal(sync(0.3), "sync");
    assert.equal(sync(1), "sync", "the pooled times are forgotten");
  });

  test("after a stall, even fast syncs stay in the thread pool for a while", () => {
    const sync = syncs();
    sync(limits.walSyncStallMs);
    assert.equal(sync(0.5, 2 * limits.walSyncWaryMs - 1), "pool");
    assert.equal(sync(0.5), "sync");
  });
});
