import assert from "node:assert/strict";
import { test } from "node:test";
import { nextLane } from "../../../src/machines/sessions/lanes.ts";
import { SortedRows } from "../../../src/machines/sorted-rows.ts";
import { HeapMeter } from "../../../src/state/heap-meter.ts";

function laneDueAt(dueMs: number, isResumed: boolean) {
  const order = new SortedRows(3, new HeapMeter());
  order.add(dueMs, 1, 1);
  return { kind: 1, isFavoured: false, needsRules3: false, version: 1, isResumed, order };
}

test("due runs that resume get seven of eight deliveries, and older new runs the eighth", () => {
  const lanes = [laneDueAt(10, false), laneDueAt(20, true)];
  const resumedAt = (timestamp: number) =>
    Array.from(
      { length: 8 },
      (_, taken) =>
        nextLane(lanes, { timestamp, seed: 5, number: 9, position: 1 }, taken, ({ order }) =>
          order.first(),
        )?.isResumed,
    );
  assert.deepEqual(new Set(resumedAt(9)), new Set([undefined]));
  assert.deepEqual(new Set(resumedAt(19)), new Set([false]));
  assert.equal(resumedAt(20).filter(Boolean).length, 7);
});
