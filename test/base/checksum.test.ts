import assert from "node:assert/strict";
import { test } from "node:test";
import { viewOf } from "../../src/base/bytes.ts";
import { checksum, checksumIn, checksumJoined, checksumNext } from "../../src/base/checksum.ts";
import { SeededRandom } from "../../src/base/seeded-random.ts";

test("the checksum of a byte range matches zlib's at every length and offset", () => {
  const random = new SeededRandom(5);
  const bytes = new Uint8Array(400).map(() => random.u32()).subarray(3);
  for (let start = 0; start < 9; start++)
    for (let end = start; end <= bytes.length; end++)
      assert.equal(checksumIn(viewOf(bytes), start, end), checksum(bytes.subarray(start, end)));
});

test("extending a checksum by a range, or by a known checksum, matches zlib's", () => {
  const random = new SeededRandom(6);
  const noise = Buffer.alloc(
    2 ** 24,
    new Uint8Array(1_009).map(() => random.u32()),
  );
  const lengths = Array.from({ length: 200 }, (_, i) => random.u32() % 2 ** (1 + (i % 20)));
  for (const length of [0, 1, 255, 256, 257, 65_535, 65_536, 2 ** 24 - 1, ...lengths]) {
    const [previous, bytes] = [random.u32(), noise.subarray(1, 1 + length)];
    const expected = checksumNext(previous, bytes);
    assert.equal(checksumIn(viewOf(noise), 1, 1 + length, previous), expected);
    assert.equal(checksumJoined(previous, { checksum: checksum(bytes), length }), expected);
  }
});
