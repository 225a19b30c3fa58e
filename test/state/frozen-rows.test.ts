import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../src/base/assert.ts";
import { orderHash } from "../../src/state/sorted-file-format.ts";
import { RestlessClock } from "./restless-clock.ts";
import { World, assertSame, bodiesOf, writeSortedFile } from "./table-world.ts";

/**
 * Returns distinct keys with the same order hash. In FNV-1a, colliding keys still collide after the
 * same suffix, so each pair of colliding suffixes doubles the set.
 */
function keysOfOneOrderHash(count: number): Buffer[] {
  let keys = [Buffer.alloc(0)];
  while (keys.length < count) {
    const [one, other] = collidingWords(must(keys[0]));
    keys = keys.flatMap((key) => [Buffer.concat([key, one]), Buffer.concat([key, other])]);
  }
  return keys.slice(0, count);
}

/** Searches for two 4-byte suffixes that give the same order hash when appended to `start`. */
function collidingWords(start: Buffer): readonly [Buffer, Buffer] {
  const seen = new Map<number, number>();
  const key = Buffer.concat([start, Buffer.alloc(4)]);
  for (let word = 0; ; word++) {
    key.writeUInt32LE(Math.imul(word, 0x9e37_79b1) >>> 0, start.length);
    const hash = orderHash(key, 0, key.length);
    const other = seen.get(hash);
    if (other === undefined) seen.set(hash, word);
    else {
      const found = Buffer.from(key.subarray(start.length));
      key.writeUInt32LE(Math.imul(other, 0x9e37_79b1) >>> 0, start.length);
      return [found, key.subarray(start.length)];
    }
  }
}

suite("frozen rows (docs/inside/checkpoint-format.md, sorted file)", () => {
  test("sorts 10,000 keys with the same order hash by key, in less than quadratic time", async () => {
    const keys = keysOfOneOrderHash(10_000);
    assert.equal(new Set(keys.map((key) => orderHash(key, 0, key.length))).size, 1);
    const world = new World(1);
    for (const key of keys) must(world.tables[0]).put(key, Buffer.from("body"));
    const compare = Buffer.compare.bind(Buffer);
    let comparisons = 0;
    using _ = { [Symbol.dispose]: () => void (Buffer.compare = compare) };
    Buffer.compare = (a, b) => {
      comparisons++;
      return compare(a, b);
    };
    const file = await writeSortedFile(world.freeze().rows, new RestlessClock(0.01));
    assert.equal(file.length, keys.length);
    // Insertion sort would need 25 million key comparisons here.
    assert.ok(
      comparisons >= keys.length - 1 && comparisons < 250_000,
      `${comparisons} comparisons`,
    );
  });

  test("frozen rows are ordered by table id, with deletions among their table's rows", async () => {
    const world = new World(1);
    const [low, high] = [must(world.tables[0]), must(world.tables[1])];
    const keys = Array.from({ length: 300 }, (_, i) => Buffer.from(`key ${i}`));
    for (const key of keys) {
      high.put(key, Buffer.from("high"));
      low.put(key, Buffer.from("low"));
    }
    world.freeze();
    world.thaw(true, 1_024, () => {});
    for (const key of keys.slice(0, 100)) high.remove(key, false);
    low.put(must(keys[200]), Buffer.from("new"));
    const file = await writeSortedFile(world.freeze().rows, new RestlessClock(0.01));
    assert.deepEqual(
      file.map(({ table }) => table),
      [1, ...Array.from({ length: 100 }, () => 200)],
    );
    assert.equal(file.filter(({ body }) => body === undefined).length, 100);
  });

  test("P8: sorting yields after each time slice, and concurrent writes do not affect the rows", async () => {
    const world = new World(1);
    const table = must(world.tables[0]);
    const keys = Array.from({ length: 5_000 }, (_, i) => Buffer.from(`key number ${i}`));
    for (const key of keys) table.put(key, Buffer.from(`body of ${key.toString()}`));
    const { rows, bodies } = world.freeze();
    const clock = new RestlessClock(0.5);
    let next = 0;
    clock.onTurn = () => {
      // Replaces, removes and adds rows during the sort.
      for (let i = 0; i < 100; i++, next++) {
        const key = must(keys[(next * 7) % keys.length]);
        if (next % 3 === 0) table.remove(key, false);
        else table.put(key, Buffer.from(`changed ${next}`));
      }
      table.put(Buffer.from(`new ${next}`), Buffer.from("new"));
    };
    const file = await writeSortedFile(rows, clock);
    assert.ok(clock.turns >= 10, `${clock.turns} turns of the event loop`);
    // A 2 ms slice at 0.5 ms per clock reading, plus one reading at each end of the slice.
    assert.ok(clock.mostLooks <= 6, `${clock.mostLooks} clock readings in one slice`);
    assertSame(bodiesOf([file], 1), must(bodies[0]), "what was frozen");
    world.thaw(true, 100, clock.onTurn);
    world.check([...keys, ...Array.from({ length: next }, (_, i) => Buffer.from(`new ${i + 1}`))]);
  });

  test("freezing an unchanged state yields no rows", async () => {
    const world = new World(1);
    const { rows } = world.freeze();
    assert.deepEqual(await writeSortedFile(rows, new RestlessClock(1)), []);
    assert.equal(rows.next(), false);
  });
});
