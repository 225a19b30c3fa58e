/** A table in a shared order withstands keys that were chosen with knowledge of that order. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { SimulatedClock } from "../../simulator/simulated-clock.ts";
import { type KeyOrder, clusterKeyOrder } from "../../src/state/key-order.ts";
import { RowIndex } from "../../src/state/row-index.ts";
import { keyHash } from "../../src/state/row.ts";
import { State } from "../../src/state/state.ts";

const shared = clusterKeyOrder("cluster");

function keysOf(count: number, prefix = "key-"): Buffer[] {
  return Array.from({ length: count }, (_, n) => Buffer.from(`${prefix}${n}`));
}

/** An order in which keys that differ only from their 17th byte on differ only in these bits. */
function weakOrder(mask: number): KeyOrder {
  return { seed: 1, words: shared.words.map((word, at) => (at < 16 * 256 ? word : word & mask)) };
}
const longPrefix = "x".repeat(16);

function tableIn(order: KeyOrder) {
  const state = new State(7);
  const table = state.addTable(1);
  table.reorder(order);
  const put = (key: Buffer): void => table.put(table.prepare(key, 0, key.length, 0));
  const load = (key: Buffer): void => table.load(key, 0, key.length, 0, 0, false);
  const has = (key: Buffer): boolean => table.find(key, 0, key.length) !== 0;
  return { state, table, put, load, has };
}

suite("the order of keys", () => {
  test("a cluster's order is the same in every version", () => {
    assert.equal(keyHash(Buffer.from("key"), 0, 3, shared.words), 136_612_977);
  });

  test("ordinary keys keep the shared order", () => {
    const { table, put } = tableIn(shared);
    keysOf(50_000).forEach(put);
    assert.equal(table.order, shared);
  });

  for (const [what, mask, count] of [
    ["equal hashes", 0, 20],
    ["hashes with one prefix", 0xffff, 6_000],
  ] as const)
    test(`P8: a table returns to its private order when it gets many ${what}`, () => {
      for (const how of ["put", "load"] as const) {
        const world = tableIn(weakOrder(mask));
        const keys = keysOf(count, longPrefix);
        keys.forEach(world[how]);
        assert.equal(world.table.order.seed, world.state.seed);
        assert.ok(keys.every(world.has));
      }
    });

  test("a group that changes the order can be rolled back", () => {
    const { state, table, put, has } = tableIn(weakOrder(0));
    keysOf(10).forEach(put);
    const { digest } = state;
    state.undo.begin();
    keysOf(20, longPrefix).forEach(put);
    state.undo.rollback();
    assert.deepEqual([table.order.seed, table.count, state.digest], [state.seed, 10, digest]);
    assert.ok(keysOf(10).every(has));
  });

  test("a full checkpoint gets every row although the order changes between its slices", async () => {
    const { state, table, put, load } = tableIn(weakOrder(0));
    keysOf(3_000).forEach(load);
    const touch = table.touch.bind(table);
    table.touch = (from, count) => {
      const next = touch(from, count);
      keysOf(20, longPrefix).forEach(put);
      return next;
    };
    const clock = new SimulatedClock();
    await clock.drive(state.touchAll(clock));
    assert.equal(table.changedCount, 3_020);
  });

  test("an index accepts the rows of a large table in the order of a scan", () => {
    const index = new RowIndex();
    for (let row = 1; row <= 50_000; row++) index.insert(row * 1_024, row);
    assert.equal(index.isFlooded, false);
    assert.equal(index.addressAt(index.find(50_000 * 1_024)), 50_000);
  });
});
