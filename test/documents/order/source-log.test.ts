/** The cost of iterating over one source's transactions, counted in steps. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { OrderEntry } from "../../../src/documents/order/order-entry.ts";
import { SourceLog } from "../../../src/documents/order/source-log.ts";

/** Builds a log of `count` transactions, with a counter of the reads of their `seen` fields. */
function logOf(count: number): { log: SourceLog; steps: () => number } {
  const log = new SourceLog("a");
  let steps = 0;
  for (let id = 1; id <= count; id++) {
    const seen = id % 3 === 0 ? [{ source: "b", count: id }] : undefined;
    const parts = { source: "a", id, payload: "[]", patch: undefined, ms: id, counter: 0 };
    const entry = new OrderEntry({ ...parts, stamped: true, record: false, seen, arrivedMs: NaN });
    log.append(entry);
    Object.defineProperty(entry, "seen", {
      get() {
        steps++;
        return seen;
      },
    });
  }
  return { log, steps: () => steps };
}

suite("looking up what an author had seen (P8)", () => {
  test("consecutive seenAlong calls visit each transaction a constant number of times", () => {
    for (const count of [4_096, 16_384]) {
      const { log, steps } = logOf(count);
      for (let first = 1; first <= count; first += 256) {
        for (const { entry, seen } of log.seenAlong(first, first + 255))
          assert.equal(seen.get("b") ?? 0, entry.id - (entry.id % 3));
      }
      assert.ok(steps() < 4 * count, `${steps()} steps for ${count} transactions`);
    }
  });

  test("seenAlong returns the same results in any order of calls", () => {
    const { log } = logOf(5_000);
    for (const id of [5_000, 1, 1_024, 1_025, 3_000, 2_048, 4_999]) {
      const [found] = [...log.seenAlong(id, id)].map(({ seen }) => seen.get("b") ?? 0);
      assert.equal(found, id - (id % 3));
    }
  });

  test("trimming accumulates from the last mark instead of from the first transaction", () => {
    const { log, steps } = logOf(16_384);
    for (let id = 1; id <= 16_000; id++) {
      const entry = log.entry(id);
      assert.ok(entry !== undefined);
      entry.settled = true;
    }
    log.release();
    assert.equal(log.before, 0, "released entries stay in memory until they are trimmed");
    log.trim();
    assert.equal(log.before, 16_000);
    assert.ok(steps() <= 1_024, `${steps()} steps`);
    const [next] = [...log.seenAlong(16_001, 16_001)].map(({ seen }) => seen.get("b"));
    assert.equal(next, 15_999);
  });
});
