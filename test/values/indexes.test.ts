/** Reads of values whose indexes do not all fit into memory. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { withLimits } from "../../simulator/cluster/small-limits.ts";
import { upTo } from "../support/numbered.ts";
import { ValueWorld } from "./value-world.ts";

const all = upTo(120);
const scattered = all.map((number) => (number * 37) % all.length);

function withEvictedIndexes(body: (world: ValueWorld) => Promise<void>): Promise<void> {
  return withLimits({ valueIndexCacheBytes: 0, valueIndexPageExtents: 2 }, async () => {
    const world = await ValueWorld.open();
    await world.set(all);
    await world.turnOver();
    await readInTurn(world, all);
    world.indexReads.length = 0;
    await body(world);
  });
}

async function readInTurn(world: ValueWorld, numbers: readonly number[]): Promise<void> {
  for (const number of numbers) assert.deepEqual(await world.damagedOf([number]), []);
}

suite("an index that has left the cache", () => {
  test("P8: costs a random read at most two of its pages on average", () =>
    withEvictedIndexes(async (world) => {
      await readInTurn(world, scattered);
      const bytes = world.indexReads.reduce((sum, { length = 0 }) => sum + length, 0);
      assert.ok(bytes <= all.length * 2 * 32, `${bytes} bytes`);
    }));

  test("returns to the cache when its file is read much", () =>
    withEvictedIndexes(async (world) => {
      await readInTurn(world, upTo(20));
      world.indexReads.length = 0;
      await readInTurn(world, upTo(20));
      assert.deepEqual(world.indexReads, []);
    }));

  test("finds values that are read together on several pages", () =>
    withEvictedIndexes(async (world) => {
      assert.deepEqual(await world.damagedOf([20, 3, 11, 4]), []);
    }));

  test("P7: is rebuilt if a page has been damaged since", () =>
    withEvictedIndexes(async (world) => {
      for (const path of world.paths(/\.idx$/)) world.files.flipBit(path, 16 * 8 + 5, 3);
      await readInTurn(world, scattered);
      assert.deepEqual(world.errors, []);
    }));
});
