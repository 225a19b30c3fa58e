import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { pick } from "../../simulator/draws.ts";
import { PlacedSet } from "../../src/base/placed-set.ts";
import { randomBelow } from "../../src/base/random.ts";
import { SeededRandom } from "../../src/base/seeded-random.ts";
import { must } from "../../src/base/assert.ts";

const itemsOf = (length: number) => Array.from({ length }, (_, id) => ({ id, place: 0 }));

suite("PlacedSet", () => {
  test("agrees with a Set under random additions and deletions", () => {
    const random = new SeededRandom(1);
    const items = itemsOf(6);
    const [placed, plain] = [new PlacedSet(), new Set()];
    for (let step = 0; step < 500; step++) {
      const item = pick(random, items);
      if (randomBelow(random, 2) === 0) assert.equal(placed.delete(item), plain.delete(item));
      else for (const set of [placed, plain]) set.add(item);
      assert.deepEqual([new Set(placed), placed.size], [plain, plain.size]);
    }
  });

  test("an iteration visits each remaining item once while items are deleted", () => {
    const items = itemsOf(4);
    const set = new PlacedSet<(typeof items)[number]>();
    for (const item of items) set.add(item);
    const visited = [];
    for (const item of set) {
      visited.push(item.id);
      set.delete(item);
      set.delete(must(items[2]));
    }
    assert.deepEqual(visited, [0, 1, 3]);
  });
});
