import assert from "node:assert/strict";
import { test } from "node:test";
import { viewOf } from "../../src/base/bytes.ts";
import { checksum, checksumIn } from "../../src/base/checksum.ts";
import { SeededRandom } from "../../src/base/seeded-random.ts";

test("the checksum of a byte range matches zlib's at every length and offset", () => {
  const random = new SeededRandom(5);
  const bytes = new Uint8Array(400).map(() => random.u32()).subarray(3);
  for (let start = 0; start < 9; start++)
    for (let end = start; end <= bytes.length; end++)
      assert.equal(checksumIn(viewOf(bytes), start, end), checksum(bytes.subarray(start, end)));
});
