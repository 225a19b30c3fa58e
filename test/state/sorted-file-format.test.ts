import assert from "node:assert/strict";
import { suite, test } from "node:test";
import * as fc from "fast-check";
import { AssertionError } from "../../src/base/assert.ts";
import { checksum } from "../../src/base/checksum.ts";
import { limits } from "../../src/base/limits.ts";
import { orderHash, sortedFileName, fileIdOf } from "../../src/state/sorted-file-format.ts";
import { SortedFileWriter } from "../../src/state/sorted-file-writer.ts";
import {
  addRows,
  directory,
  loadRows,
  newWorld,
  rows,
  textOf,
  newStore,
} from "./sorted-file-rows.ts";
import type { Rows } from "./sorted-file-rows.ts";

async function writtenAndRead(content: Rows): Promise<Rows> {
  const { world, store } = await newStore();
  await addRows(world, store, content);
  const loaded = await loadRows(world, store);
  await store.close();
  return loaded;
}

function hashOf(text: string): number {
  return orderHash(Buffer.from(`..${text}..`), 2, text.length);
}

suite("sorted file", () => {
  test("the order hash is the 32-bit FNV-1a hash of the key", () => {
    // Test vectors of Fowler, Noll and Vo.
    assert.equal(hashOf(""), 0x811c9dc5);
    assert.equal(hashOf("a"), 0xe40c292c);
    assert.equal(hashOf("foobar"), 0xbf9cf968);
  });

  test("a sorted file's name is its id in at least eight digits, and no other name is accepted", () => {
    assert.equal(sortedFileName(12), "00000012.run");
    assert.equal(fileIdOf("00000012.run"), 12);
    assert.equal(fileIdOf(sortedFileName(123_456_789)), 123_456_789);
    for (const name of [
      "manifest",
      "12.run",
      "000000012.run",
      "00000012.run.old",
      "0000001x.run",
    ]) {
      assert.equal(fileIdOf(name), undefined, name);
    }
  });

  test("a sorted file has the layout shown in docs/inside/checkpoint-format.md", async () => {
    const { world, store } = await newStore();
    await addRows(world, store, rows({ "3/a": "BODY" }));
    const bytes = Buffer.from(world.disk.contents(`${directory}/00000001.run`));
    const row = Buffer.concat([
      word(4),
      word(0xe40c292c),
      Buffer.from([3, 1]),
      Buffer.from("aBODY"),
    ]);
    const header = Buffer.concat([
      Buffer.from("TRUBARUN"),
      word(1),
      word(7),
      word(1),
      word(0),
      word(0),
    ]);
    const block = Buffer.concat([
      Buffer.from("TBLK"),
      word(row.length),
      word(1),
      word(0),
      word(checksum(row)),
    ]);
    const footer = Buffer.concat([
      Buffer.from("FOOT"),
      word(1),
      word(1),
      word(0),
      word(bytes.length),
      word(0),
      word(1),
      word(0),
      word(checksum(word(checksum(row)))),
      word(0),
      word(0),
    ]);
    const drawn = [header, block, row, footer].map((part) =>
      part === row ? part : Buffer.concat([part, word(checksum(part))]),
    );
    assert.deepEqual(bytes, Buffer.concat(drawn));
    assert.equal(store.sortedFiles[0]?.checksum, checksum(footer));
    await store.close();
  });

  test("random rows round-trip through a sorted file, for any table and keys of 0 to 255 bytes", async () => {
    const name = fc
      .tuple(fc.integer({ min: 0, max: 255 }), fc.string({ unit: "binary-ascii", maxLength: 255 }))
      .map(([table, key]) => `${table}/${key}`);
    const body = fc.string({ unit: "binary-ascii", maxLength: 300 });
    await fc.assert(
      fc.property(fc.array(fc.tuple(name, body), { maxLength: 40 }), async (pairs) => {
        const content = new Map(pairs);
        assert.equal(textOf(await writtenAndRead(content)), textOf(content));
      }),
      { numRuns: 100 },
    );
  });

  test("rows with sizes around the block size and the read size round-trip", async () => {
    const sizes = [
      0,
      1,
      limits.sortedFileBlockBytes,
      limits.sortedFileReadBytes,
      2 * limits.sortedFileReadBytes,
    ];
    const content = new Map<string, string>();
    for (const size of sizes) {
      for (const more of [-30, -11, -10, 0, 1, 25]) {
        if (size + more >= 0) content.set(`1/${size}+${more}`, "x".repeat(size + more));
      }
    }
    for (let i = 0; i < 5_000; i++) content.set(`2/${i}`, `body ${i}`.repeat(i % 20));
    assert.equal(textOf(await writtenAndRead(content)), textOf(content));
  });

  test("writing rows out of order, twice, or with an oversized key fails an assertion", () => {
    const { disk } = newWorld();
    disk.makeDirectorySync(directory);
    let id = 0;
    const add = (...places: readonly (readonly [number, number, string])[]): void => {
      const writer = new SortedFileWriter(disk, directory, { id: ++id, partition: 7 });
      try {
        for (const [table, hash, key] of places) {
          writer.add(table, hash, Buffer.from(key), 0, key.length, key.length, 0, false);
        }
      } finally {
        writer.abandon();
      }
    };
    add([1, 5, "b"], [1, 5, "c"], [1, 6, "a"], [2, 0, "a"]);
    assert.throws(() => add([2, 0, "a"], [1, 9, "b"]), AssertionError);
    assert.throws(() => add([1, 6, "a"], [1, 5, "b"]), AssertionError);
    assert.throws(() => add([1, 5, "b"], [1, 5, "a"]), AssertionError);
    assert.throws(() => add([1, 5, "b"], [1, 5, "b"]), AssertionError);
    assert.throws(() => add([1, 5, "x".repeat(256)]), AssertionError);
    assert.throws(() => add([256, 5, "x"]), AssertionError);
  });
});

function word(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32LE(value);
  return bytes;
}
