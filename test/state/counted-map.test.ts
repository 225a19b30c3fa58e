import assert from "node:assert/strict";
import { test } from "node:test";
import { CountedMap, HeapMeter } from "../../src/state/heap-meter.ts";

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
