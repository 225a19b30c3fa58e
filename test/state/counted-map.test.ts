import assert from "node:assert/strict";
import { test } from "node:test";
import { CountedMap, HeapMeter } from "../../src/state/heap-meter.ts";
import { LargeMap } from "../../src/state/large-map.ts";
import { byRound } from "../support/round.ts";

test("a counted map counts each entry once, whichever method inserts it", () => {
  const heap = new HeapMeter();
  const map = new CountedMap<number, string>(heap).set(1, "set");
  const entryBytes = heap.bytes;
  for (const value of ["first", "second"]) {
    assert.equal(map.getOrInsert(2, value), "first");
    assert.equal(
      map.getOrInsertComputed(3, (key) => value + key),
      "first3",
    );
  }
  assert.equal(heap.bytes, 3 * entryBytes);
  map.clear();
  assert.equal(heap.bytes, 0);
});

test("a large map keeps one entry for each key across its parts", () => {
  const { count, options } = byRound({
    short: { count: 10, options: { partMaxCount: 3 } },
    long: { count: 2 ** 24 + 2, options: {} },
  });
  const heap = new HeapMeter();
  const map = new LargeMap<number, number>(heap, options);
  const last = count - 1;
  for (let key = 0; key < count; key++) map.set(key, key);
  // The first part now has space, which a known key must not take.
  map.delete(1);
  map.set(last, 0);
  assert.deepEqual([map.size, map.get(0), map.get(1), map.get(last)], [last, 0, undefined, 0]);
  map.delete(last);
  assert.deepEqual([map.has(last - 1), map.has(last)], [true, false]);
  for (let key = 0; key < count; key++) map.delete(key);
  assert.deepEqual([map.size, heap.bytes], [0, 0]);
});
