/** The order and the bytes of the value stream. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { withLimits } from "../../simulator/cluster/small-limits.ts";
import { checksum, checksumNext } from "../../src/base/checksum.ts";
import { randomBelow } from "../../src/base/random.ts";
import { SeededRandom } from "../../src/base/seeded-random.ts";
import { hasCapacity } from "../../src/cluster/roster/planner.ts";
import { ReferenceLists } from "../../src/values/reference-lists.ts";
import { referenceBefore, writeReference } from "../../src/values/reference.ts";
import { sortedReferences } from "../../src/values/sorted-references.ts";
import {
  checksumWithBlock,
  countDamaged,
  decodeBlock,
  encodeBlock,
} from "../../src/values/value-block.ts";
import { upTo } from "../support/numbered.ts";

test("references in any order are sorted in bounded windows, without repeats", async () => {
  const random = new SeededRandom(1);
  let position = 0;
  const sorted = upTo(3_000).map((offset) => {
    position += randomBelow(random, offset % 500 === 0 ? 2 ** 30 : 4);
    return { partition: 0, position, offset, length: 1, checksum: random.u32() };
  });
  const rows = [...sorted, ...sorted.slice(900, 1_000)].sort((a, b) => a.checksum - b.checksum);
  const after = sorted[700]?.position ?? 0;
  const windows: unknown[][] = [];
  await withLimits({ valueWindowCount: 300 }, async () => {
    for await (const window of sortedReferences((visit) => rows.forEach(visit), after))
      windows.push([...window]);
  });
  assert.deepEqual(
    windows.flat(),
    sorted.filter((each) => each.position > after),
  );
  assert.ok(windows.length < 20 && windows.every(({ length }) => length <= 300));
});

/** The sizes of the windows for this many shuffled references, with a minimum of 1,000. */
function windowsOf(count: number): Promise<number[]> {
  const rows = upTo(count).map((number) => {
    const position = 1 + ((number * 7_919) % count);
    return { partition: 0, position, offset: 0, length: 1, checksum: 0 };
  });
  return withLimits({ valueWindowMinCount: 1_000 }, async () => {
    const counts: number[] = [];
    for await (const window of sortedReferences((visit) => rows.forEach(visit)))
      counts.push([...window].length);
    return counts;
  });
}

test("a window holds a quarter of the references, and at least the minimum", async () => {
  assert.deepEqual(await windowsOf(900), [900]);
  const counts = await windowsOf(20_000);
  assert.ok(counts.length <= 6 && Math.max(...counts) <= 5_000, counts.join());
});

test("lists of references keep all bits and the order, also in reused slots", () => {
  const lists = new ReferenceLists<number>();
  const references = upTo(3_000).map((number) => ({
    partition: 1_023 - (number % 2),
    position: 2 ** 48 - 1 - number,
    offset: 2 ** 24 - 2,
    length: 2 ** 24 - 3,
    checksum: 2 ** 32 - 4,
  }));
  const of = (key: number) => references.filter(({ partition }) => partition === key);
  for (const reference of references) lists.add(reference.partition, reference);
  assert.deepEqual(lists.take(1_022), of(1_022));
  for (const reference of references) lists.add(0, reference);
  assert.deepEqual([lists.count, lists.listsCount], [4_500, 2]);
  assert.deepEqual(
    [1_022, 1_023, 0].map((key) => lists.take(key)),
    [[], of(1_023), references],
  );
});

test("a block has a fixed layout, and marks a value that could not be read", async () => {
  const bytes = Buffer.from("ab");
  const intact = { partition: 9, position: 1, offset: 2, length: 2, checksum: checksum(bytes) };
  const lost = { partition: 9, position: 3, offset: 4, length: 3, checksum: 5 };
  const block = await encodeBlock([intact, lost], async (put) => put(intact, bytes));
  const hex =
    "010000000000 020000 020000 2f1dd1ca 01 6162 030000000000 040000 030000 05000000 00 000000";
  assert.equal(block.toString("hex"), hex.replaceAll(" ", ""));
  assert.deepEqual(decodeBlock(block, 9), [
    { reference: intact, bytes, isDamaged: false },
    { reference: lost, bytes: Buffer.alloc(3), isDamaged: true },
  ]);
  assert.equal(countDamaged(block), 1);
  assert.equal(checksumWithBlock(7, block), checksumNext(7, block));
});

test("a reference keeps the highest bits of its fields", () => {
  const [position, offset, length] = [2 ** 48 - 2, 2 ** 24 - 3, 2 ** 24 - 4];
  const reference = { position, offset, length, checksum: 2 ** 32 - 5 };
  const row = Buffer.alloc(19);
  writeReference(row, 3, reference);
  assert.deepEqual(referenceBefore(row, row.length), reference);
});

test("a replica needs memory for its rows only, and twice its size on disk", () => {
  const node = { state: "up", isFull: false, spareBytes: 10 } as const;
  const fits = [2_019, 2_020, undefined].map((spareDiskBytes) =>
    hasCapacity({ ...node, spareDiskBytes }, { bytes: 10, valueBytes: 1_000 }),
  );
  assert.deepEqual(fits, [false, true, true]);
});
