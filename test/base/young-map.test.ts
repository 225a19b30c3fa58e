import assert from "node:assert/strict";
import { test } from "node:test";
import { YoungMap, YoungSet } from "../../src/base/young-map.ts";
import { upTo } from "../support/numbered.ts";

test("a young map keeps its entries and their order over many deletions", () => {
  const [young, plain] = [new YoungMap<number, string>(), new Map<number, string>()];
  for (const key of upTo(1_000)) {
    for (const map of [young, plain]) map.set(key, `value ${key}`);
    const gone = key - (key % 7 === 0 ? 1_000 : 20);
    assert.equal(young.delete(gone), plain.delete(gone));
  }
  assert.deepEqual([young.size, [...young]], [plain.size, [...plain]]);
});

test("a loop over a young set skips what is deleted meanwhile, also across a renewal", () => {
  const set = new YoungSet<number>();
  for (const item of upTo(200)) set.add(item);
  const seen = [];
  for (const item of set) {
    seen.push(item);
    set.delete(item);
    set.delete(199 - item);
  }
  assert.deepEqual([seen, set.size], [upTo(100), 0]);
});
