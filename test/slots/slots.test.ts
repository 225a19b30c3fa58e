/** Checks slots against Redis Cluster's published values, and that partitions cover all slots. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import {
  crc16,
  partitionOfSlot,
  slotOf,
  slotOfAscii,
  slotOfUuid,
  slotRange,
  slotsCount,
} from "../../src/slots/slots.ts";

const slot = (key: string) => slotOf(Buffer.from(key));

suite("slots (Redis Cluster specification)", () => {
  test("CRC16 matches the published XMODEM check value", () => {
    assert.equal(crc16(Buffer.from("123456789")), 0x31c3);
    assert.equal(crc16(Buffer.from("")), 0);
    assert.equal(crc16(Buffer.from("xx123456789y"), 2, 11), 0x31c3);
  });

  test("a UUID has the slot of its lowercase text, regardless of case", () => {
    const text = "0d5d3807-5fbf-4228-a657-5a091c4e497f";
    for (const written of [text, text.toUpperCase(), text.replace("d", "D")]) {
      assert.equal(slotOfUuid(Buffer.from(`xx${written}`), 2), slot(text));
    }
  });

  test("a key has the same slot as text and as bytes, wherever its braces are", () => {
    for (const key of ["a", "a{b}c", "{b}", "a{}{b}", "a{{b}}", "}a{b", "a{b}{c}", "{", "}{b}"])
      assert.equal(slotOfAscii(key), slot(key), key);
  });

  test("keys have the same slots as in Redis", () => {
    assert.equal(slot("foo"), 12_182);
    assert.equal(slot("bar"), 5_061);
    assert.equal(slot("123456789"), 0x31c3);
    assert.equal(slot("somekey"), 11_058);
    assert.equal(slot("foo{hash_tag}"), 2_515);
  });

  test("only the tag between the first { and the next } decides the slot", () => {
    assert.equal(slot("{user1000}.following"), slot("{user1000}.followers"));
    assert.equal(slot("{user1000}.following"), slot("user1000"));
    assert.equal(slot("foo{{bar}}zap"), slot("{bar"));
    assert.equal(slot("foo{bar}{zap}"), slot("bar"));
    assert.equal(slot("}foo{bar}"), slot("bar"));
  });

  test("the entire key decides the slot if it has no complete, non-empty tag", () => {
    for (const key of ["foo{}{bar}", "foo{bar", "foo}bar{", "{", "{}", "foo{"]) {
      assert.equal(slot(key), crc16(Buffer.from(key)) % slotsCount, key);
    }
  });

  test("a key's slot does not depend on the bytes around it in the buffer", () => {
    const bytes = Buffer.from("}{a}xx{user1000}.following}y");
    assert.equal(slotOf(bytes, 6, 26), slot("{user1000}.following"));
    assert.equal(slotOf(bytes, 6, 12), slot("{user1"));
  });

  test("every slot belongs to exactly one partition, for any number of partitions", () => {
    for (const partitions of [1, 2, 3, 7, 16, 1_000, 1_024, slotsCount]) {
      let next = 0;
      const sizes = new Set<number>();
      for (let partition = 0; partition < partitions; partition++) {
        const { first, last } = slotRange(partition, partitions);
        assert.equal(first, next);
        next = last + 1;
        sizes.add(next - first);
        for (let at = first; at <= last; at++) {
          assert.equal(partitionOfSlot(at, partitions), partition);
        }
      }
      assert.equal(next, slotsCount);
      assert.ok(Math.max(...sizes) - Math.min(...sizes) <= 1, `${partitions} partitions`);
    }
  });

  test("slotRange asserts that the partition exists", () => {
    assert.throws(() => slotRange(16, 16), { name: "AssertionError" });
    assert.throws(() => slotRange(-1, 16), { name: "AssertionError" });
  });
});
