/** What the damage simulator counts as a copy of a value, on disks that are written out here. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { intactItems } from "../../simulator/damage/intact-items.ts";
import { recordHeaderBytes, recordMagic } from "../../src/wal/format.ts";

const older = { key: "older-key", value: "older-value", directory: "p1" };
const newer = { key: "newer-key", value: "newer-value", directory: "p1" };

/** An entry and its commit record, as the segment with this id holds them. */
function batch(segment: number, value: string): Buffer {
  const header = Buffer.alloc(recordHeaderBytes);
  recordMagic.copy(header);
  header.writeBigUInt64LE(BigInt(segment), 32);
  return Buffer.concat([header, Buffer.from(value.padEnd(16)), header]);
}

/** The older item's pack is lost, and segment 7 has these batches. */
function intactWith(...batches: Buffer[]) {
  const after = new Map([
    ["/data/p1/1.run", Buffer.from(`${older.key} ${newer.key}`)],
    ["/data/wal/0000000000000007.wal", Buffer.concat([Buffer.alloc(64), ...batches])],
  ]);
  const before = new Map([...after, ["/data/wal/1-1.pack", Buffer.from(older.value)]]);
  return intactItems([older, newer], [{ before, after }], true);
}

test("what a recycled segment has left from its former use is not a copy", () => {
  assert.deepEqual(intactWith(batch(7, newer.value), batch(2, older.value)), [newer]);
});

test("an entry of the segment is a copy, also after a newer item", () => {
  assert.deepEqual(intactWith(batch(7, newer.value), batch(7, older.value)), [older, newer]);
});
