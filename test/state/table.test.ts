import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { AssertionError, must } from "../../src/base/assert.ts";
import { World } from "./table-world.ts";

const a = Buffer.from("a");
const b = Buffer.from("b");
const one = Buffer.from("one");
const two = Buffer.from("two");

/** Returns a world, its first table, and a function that compares them with the model. */
function newWorld(): { world: World; rows: World["tables"][number]; check: () => void } {
  const world = new World(1);
  return { world, rows: must(world.tables[0]), check: () => world.check([a, b]) };
}

suite("table", () => {
  test("a row added and removed between checkpoints leaves nothing to write and no memory", () => {
    const { world, rows, check } = newWorld();
    rows.put(a, one);
    rows.put(a, two);
    rows.remove(a, false);
    assert.equal(rows.table.changedCount, 0);
    assert.equal(world.slab.blocks.size, 0);
    check();
  });

  test("a row added and removed within one group leaves nothing to write", () => {
    const { world, rows, check } = newWorld();
    world.begin();
    rows.put(a, one);
    rows.remove(a, true);
    rows.put(a, two);
    rows.remove(a, true);
    world.commit();
    assert.equal(rows.table.changedCount, 0);
    check();
  });

  test("several changes to one key in a group count as one change, or none after a rollback", () => {
    for (const commit of [true, false]) {
      const { world, rows, check } = newWorld();
      rows.put(a, one);
      world.freeze();
      world.thaw(true, 10, () => {});
      world.begin();
      rows.put(a, two);
      rows.remove(a, false);
      rows.put(a, two);
      rows.put(a, one);
      rows.remove(a, false);
      if (commit) world.commit();
      else world.rollback();
      assert.equal(rows.table.changedCount, commit ? 1 : 0);
      check();
    }
  });

  test("a rolled-back group does not mark a checkpointed row as changed", () => {
    const { world, rows, check } = newWorld();
    rows.put(a, one);
    world.freeze();
    world.thaw(true, 10, () => {});
    world.begin();
    rows.put(a, two);
    world.rollback();
    assert.equal(rows.table.changedCount, 0);
    check();
  });

  test("P1: rows stay changed after a failed checkpoint, even if a group rolls back during the thaw", () => {
    const { world, rows, check } = newWorld();
    rows.put(a, one);
    rows.put(b, one);
    world.freeze();
    let groups = 0;
    world.thaw(false, 1, () => {
      world.begin();
      rows.put(a, two);
      rows.remove(b, false);
      world.rollback();
      groups++;
    });
    assert.ok(groups > 1);
    assert.equal(rows.table.changedCount, 2);
    check();
  });

  test("a rollback restores a frozen row that the group replaced, and keeps its block", () => {
    const { world, rows, check } = newWorld();
    rows.put(a, one);
    world.freeze();
    world.begin();
    rows.remove(a, true);
    rows.put(a, two);
    world.rollback();
    assert.equal(rows.table.changedCount, 0);
    world.thaw(true, 1, () => {});
    check();
    assert.equal(rows.table.find(a, 0, 1) > 0, true);
  });

  test("a deletion is freed from memory once a checkpoint has written it", () => {
    const { world, rows, check } = newWorld();
    rows.put(a, one);
    world.freeze();
    world.thaw(true, 1, () => {});
    rows.remove(a, false);
    assert.equal(rows.table.changedCount, 1);
    assert.equal(world.slab.blocks.size, 1);
    world.freeze();
    world.thaw(true, 1, () => {});
    assert.equal(world.slab.blocks.size, 0);
    check();
  });

  test("the digest depends on a row's table and on the boundary between key and body", () => {
    const digests = new Set<number>();
    for (const table of [0, 1]) {
      for (const cut of [0, 1, 2, 3]) {
        const world = new World(1);
        must(world.tables[table]).put(
          Buffer.from("abc".slice(0, cut)),
          Buffer.from("abc".slice(cut)),
        );
        digests.add(world.sum.value);
      }
    }
    assert.equal(digests.size, 8);
  });

  test("P5: the digest depends neither on the index seed nor on the order of changes", () => {
    const keys = Array.from({ length: 50 }, (_, i) => Buffer.from(`key ${i}`));
    const forth = new World(1);
    for (const key of keys) must(forth.tables[0]).put(key, one);
    const back = new World(99);
    for (const key of keys.toReversed()) {
      must(back.tables[0]).put(key, two);
      must(back.tables[0]).remove(key, false);
      must(back.tables[0]).put(key, one);
    }
    assert.equal(forth.sum.value, back.sum.value);
    assert.notEqual(forth.sum.value, 0);
  });

  test("the change list does not grow beyond its peak size when rows are added and removed", () => {
    const { world } = newWorld();
    const { table } = must(world.tables[0]);
    const keys = Array.from({ length: 50 }, (_, i) => Buffer.from(`key ${i}`));
    for (let round = 0; round < 20; round++) {
      for (const key of keys) table.put(table.prepare(key, 0, key.length, 0));
      for (const key of keys) table.remove(key, 0, key.length);
    }
    assert.ok(table.freeze().length <= keys.length + 1);
  });

  test("a key is at most 255 bytes", () => {
    const { rows } = newWorld();
    rows.put(Buffer.alloc(255, 1), one);
    assert.throws(() => rows.put(Buffer.alloc(256, 1), one), AssertionError);
  });

  test("asserts that undo groups do not nest, and that commit and rollback follow begin", () => {
    const { world } = newWorld();
    assert.throws(() => world.undo.commit(), AssertionError);
    assert.throws(() => world.undo.rollback(), AssertionError);
    world.undo.begin();
    assert.throws(() => world.undo.begin(), AssertionError);
  });
});
