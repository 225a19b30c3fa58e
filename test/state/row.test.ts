import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { keyHash, keyHashWords } from "../../src/state/row.ts";

suite("row", () => {
  test("P8: the key hash separates keys that collide in MurmurHash3 for every seed", () => {
    const same = ["6463626168676665", "0cc2416c6867b529"].map((hex) => Buffer.from(hex, "hex"));
    for (const seed of [0, 1, 12_345, 0xffff_ffff]) {
      const words = keyHashWords(seed);
      const hashes = new Set<number>();
      for (let i = 0; i < 4_096; i++) {
        const key = Buffer.concat(
          Array.from({ length: 12 }, (_, at) => same[(i >> at) & 1] ?? Buffer.alloc(0)),
        );
        hashes.add(keyHash(key, 0, key.length, words));
      }
      assert.ok(hashes.size > 4_090, `${hashes.size} hashes of 4,096 keys`);
    }
  });
});
