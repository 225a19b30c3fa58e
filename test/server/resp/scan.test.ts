/** SCAN returns every record that exists throughout the scan exactly once. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { randomBelow } from "../../../src/base/random.ts";
import { SeededRandom } from "../../../src/base/seeded-random.ts";
import { keyOf } from "../../support/numbered.ts";
import { TestServer, type Wire, request } from "../test-server.ts";
import { byRound } from "../../support/round.ts";

async function page(wire: Wire, ...words: readonly string[]) {
  const answer = await wire.call("SCAN", ...words);
  const lines = answer.split("\r\n");
  assert.equal(lines[0], "*2", answer);
  return { cursor: lines[2] ?? "", keys: lines.slice(4).filter((_, i) => i % 2 === 1) };
}

suite("SCAN", () => {
  test("SCAN returns each lasting record once while others are added, deleted and resized", async () => {
    for (let seed = 1; seed <= byRound({ short: 2, long: 15 }); seed++) {
      const random = new SeededRandom(seed);
      await using server = await TestServer.start({ partitions: 1 + randomBelow(random, 5), seed });
      const wire = server.connect();
      const staying = Array.from({ length: 300 }, (_, i) => keyOf(i));
      const others = Array.from({ length: 300 }, (_, i) => keyOf(1_000 + i));
      const sets = [...staying, ...others.slice(0, 150)].map((key) => request("SET", key, "x"));
      await wire.ask(sets.join(""));
      const seen: string[] = [];
      let cursor = "0";
      let pages = 0;
      do {
        const found = await page(wire, cursor, "COUNT", String(1 + randomBelow(random, 20)));
        seen.push(...found.keys);
        cursor = found.cursor;
        pages++;
        const changes = Array.from({ length: randomBelow(random, 30) }, () => {
          const key = others[randomBelow(random, others.length)] ?? "";
          const stays = staying[randomBelow(random, staying.length)] ?? "";
          if (randomBelow(random, 3) === 0) return request("DEL", key);
          return request("SET", randomBelow(random, 2) === 0 ? key : stays, "y".repeat(pages));
        });
        await wire.ask(changes.join(""));
      } while (cursor !== "0");
      const counts = new Map<string, number>();
      for (const key of seen) counts.set(key, (counts.get(key) ?? 0) + 1);
      const wrong = staying.filter((key) => counts.get(key) !== 1);
      assert.deepEqual(wrong, [], `seed ${seed}`);
      const known = new Set([...staying, ...others]);
      assert.deepEqual(
        seen.filter((key) => !known.has(key)),
        [],
        `seed ${seed}`,
      );
    }
  });

  test("SCAN omits records that were deleted or expired before it started", async () => {
    await using server = await TestServer.start();
    const wire = server.connect();
    for (let i = 0; i < 50; i++) wire.send(request("SET", keyOf(i), "x"));
    for (let i = 50; i < 100; i++) wire.send(request("SET", keyOf(i), "x", "PX", "100"));
    await server.clock.settle();
    for (let i = 0; i < 25; i++) wire.send(request("DEL", keyOf(i)));
    await server.clock.settle();
    await server.clock.advanceSettled(200);
    wire.take();
    const { cursor, keys } = await page(wire, "0", "COUNT", "1000");
    assert.equal(cursor, "0");
    assert.deepEqual(
      [...keys].sort(),
      Array.from({ length: 25 }, (_, i) => keyOf(i + 25)),
    );
  });

  test("SCAN MATCH applies to the whole key, including its tag", async () => {
    await using server = await TestServer.start();
    const wire = server.connect();
    for (let i = 0; i < 30; i++) wire.send(request("SET", `{user-${i}}${keyOf(i)}`, "x"));
    await server.clock.settle();
    wire.take();
    const { keys } = await page(wire, "0", "MATCH", "{user-1[0-4]}*", "COUNT", "1000");
    assert.equal(keys.length, 5);
  });
});
