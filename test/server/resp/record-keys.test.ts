/** Binary record keys over RESP, including restarts and keys that are nearly equal. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import * as fc from "fast-check";
import { limits } from "../../../src/base/limits.ts";
import { keyOf } from "../../support/numbered.ts";
import { TestServer, request } from "../test-server.ts";
import { byRound } from "../../support/round.ts";

const bulk = (text: string): string => `$${text.length}\r\n${text}\r\n`;

/** Key lengths around the boundaries at which the row layout changes. */
const lengths = [1, 6, 7, 8, 15, 16, 32, 36, 39, 247, 248, 249, 255, 256, 511, 512];

suite("record keys", () => {
  test("any key of 1 to 512 bytes identifies its own record, also after a restart", async () => {
    const bytes = fc.integer({ min: 0, max: 255 }).map((byte) => String.fromCharCode(byte));
    const key = fc
      .constantFrom(...lengths)
      .chain((length) => fc.string({ unit: bytes, minLength: length, maxLength: length }));
    await fc.assert(
      fc.property(fc.uniqueArray(key, { minLength: 1, maxLength: 20 }), async (keys) => {
        await using server = await TestServer.start({ partitions: 3 });
        const wire = server.connect();
        const sets = keys.map((each, i) => request("SET", each, `value ${i}`)).join("");
        assert.equal(await wire.ask(sets), "+OK\r\n".repeat(keys.length));
        await server.restart();
        const again = server.connect();
        const values = keys.map((_, i) => bulk(`value ${i}`)).join("");
        const got = await again.call("MGET", ...keys);
        assert.equal(got, `*${keys.length}\r\n${values}`);
        const scanned = await again.call("SCAN", "0", "COUNT", "1000");
        for (const each of keys) assert.ok(scanned.includes(bulk(each)), JSON.stringify(each));
        assert.ok(scanned.startsWith(`*2\r\n$1\r\n0\r\n*${keys.length}\r\n`));
        assert.equal(await again.call("DEL", ...keys), `:${keys.length}\r\n`);
      }),
      { numRuns: byRound({ short: 3, long: 25 }), seed: 15 },
    );
  });

  test("EXPIRE, KEEPTTL and DELIFEQ work with keys of any length", async () => {
    await using server = await TestServer.start();
    const wire = server.connect();
    for (const length of lengths) {
      const key = "k".repeat(length);
      const answers = await wire.ask(
        [
          request("SET", key, "mine"),
          request("EXPIRE", key, "9"),
          request("DELIFEQ", key, "min"),
          request("SET", key, "mine", "KEEPTTL", "GET"),
          request("TTL", key),
          request("DELIFEQ", key, "mine"),
          request("GET", key),
        ].join(""),
      );
      assert.equal(answers, `+OK\r\n:1\r\n:0\r\n${bulk("mine")}:9\r\n:1\r\n$-1\r\n`, `${length}`);
    }
  });

  test("an empty key and a 513-byte key are rejected with an error that states the limit", async () => {
    await using server = await TestServer.start();
    const wire = server.connect();
    for (const key of ["", "x".repeat(limits.recordKeyMaxBytes + 1)])
      assert.equal(
        await wire.call("SET", key, "x"),
        `-BADKEY the key is ${key.length} bytes; it must be 1 to 512\r\n`,
      );
  });

  test("a key that only resembles a version 4 UUID identifies a different record", async () => {
    await using server = await TestServer.start();
    const wire = server.connect();
    const uuid = keyOf(1).replace("00000000", "abcdef00");
    const others = [
      `x${uuid}`,
      `{}${uuid}`,
      `{${"t".repeat(65)}}${uuid}`,
      uuid.replace("-4", "-1"),
    ];
    const keys = [uuid, ...others, ...others.map((key) => key.toUpperCase())];
    const sets = keys.map((key, i) => request("SET", key, String(i))).join("");
    assert.equal(await wire.ask(sets), "+OK\r\n".repeat(keys.length));
    const values = keys.map((_, i) => bulk(String(i))).join("");
    assert.equal(
      await wire.call("MGET", ...keys, uuid.toUpperCase()),
      `*${keys.length + 1}\r\n${values}${bulk("0")}`,
    );
  });
});
