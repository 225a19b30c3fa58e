import { suite, test } from "node:test";
import assert from "node:assert/strict";

import { recordKey, recordValue } from "../../bench/harness/load.ts";
import { percentile, spread } from "../../bench/harness/measure.ts";
import { benchmarkKey, benchmarkValue, parseReport } from "../../bench/harness/redis.ts";
import { command, ReplyDecoder, ReplyError } from "../../bench/harness/resp-client.ts";
import { figureRows, markdownTable } from "../../bench/harness/table.ts";

const UUID4 = /^[0-9a-f]{8}-[0-9a-f]{4}-4[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}$/;

suite("statistics of the benchmarks", () => {
  test("the median of an even number of runs lies between the middle two", () => {
    assert.deepEqual(spread([5, 1, 2, 4]), { median: 3, min: 1, max: 5, runs: 4 });
    assert.deepEqual(spread([9]), { median: 9, min: 9, max: 9, runs: 1 });
    assert.throws(() => spread([]), RangeError);
  });

  test("percentiles are nearest-rank", () => {
    const hundred = Array.from({ length: 100 }, (_, i) => i + 1);
    assert.equal(percentile(hundred, 0.5), 50);
    assert.equal(percentile(hundred, 0.99), 99);
    assert.equal(percentile(hundred, 0.999), 100);
    assert.equal(percentile([7], 0.01), 7);
  });
});

suite("the benchmarks' text output", () => {
  test("a row has each side's median with unit and range, and the ratio round by round", () => {
    const own = [1_000, 9_000, 4_000].map((rate) => ({ "rate [/s]": rate, "RSS [MiB]": 1.2345 }));
    const other = [2_000, 3_000, 1_000].map((rate) => ({ "rate [/s]": rate, "RSS [MiB]": 0 }));
    assert.deepEqual(figureRows("SET", [own, other]), [
      ["SET: rate", "4,000/s [1,000-9,000]", "2,000/s [1,000-3,000]", "3 [0.5-4]"],
      ["SET: RSS", "1.23 MiB", "0 MiB", ""],
    ]);
  });

  test("a figure that is not a number is never written", () => {
    assert.throws(() => figureRows("SET", [[{ lag: Number.NaN }]]), /a figure is NaN/);
  });

  test("a short row ends with empty cells", () => {
    const table = markdownTable([["a", "b"], ["long", "1"], ["short"]]);
    assert.equal(table, "| a | b |\n| --- | ---: |\n| long | 1 |\n| short | |");
  });

  test("parses redis-benchmark's report by its column names", () => {
    const text =
      'WARNING: x\n"test","rps","avg_latency_ms","min_latency_ms","p50_latency_ms","p95_latency_ms","p99_latency_ms","max_latency_ms"\n' +
      '"SET 0-__rand_int__ v","166666.67","0.017","0.000","0.015","0.031","0.039","0.063"\n';
    assert.deepEqual(parseReport(text), {
      perSecond: 166666.67,
      p50Ms: 0.015,
      p99Ms: 0.039,
      maxMs: 0.063,
    });
    assert.throws(() => parseReport("Error from server: -ERR\n"), /no rps/);
  });
});

suite("keys and values of the benchmarks", () => {
  test("record keys are distinct version 4 UUIDs, determined by the seed", () => {
    const records = { seed: 1, count: 20_000, valueBytes: 128 };
    const keys = new Set<string>();
    for (let i = 0; i < records.count; i++) {
      const key = recordKey(records, i);
      assert.match(key, UUID4);
      keys.add(key);
    }
    assert.equal(keys.size, records.count);
    assert.equal(recordKey(records, 7), recordKey({ ...records }, 7));
    assert.notEqual(recordKey(records, 7), recordKey({ ...records, seed: 2 }, 7));
  });

  test("values have the requested length and change with every overwrite", () => {
    const records = { seed: 1, count: 2, valueBytes: 130 };
    assert.equal(recordValue(records, 0, 0).length, 130);
    assert.notEqual(recordValue(records, 0, 0), recordValue(records, 0, 1));
    assert.notEqual(recordValue(records, 0, 0), recordValue(records, 1, 0));
    assert.equal(benchmarkValue(1024).length, 1024);
    assert.match(benchmarkKey(99_999), UUID4);
  });

  test("decodes replies that are split at any byte", () => {
    const bytes = Buffer.from(
      "+OK\r\n$4\r\na\r\nb\r\n*2\r\n:12\r\n$-1\r\n-ERR no\r\n$0\r\n\r\n*0\r\n",
      "latin1",
    );
    const expected = ["OK", "a\r\nb", [12, null], new ReplyError("ERR no"), "", []];
    for (const size of [1, 2, 3, 7, bytes.length]) {
      const decoder = new ReplyDecoder();
      const replies = [];
      for (let at = 0; at < bytes.length; at += size)
        replies.push(...decoder.push(bytes.subarray(at, at + size)));
      assert.deepEqual(replies, expected);
    }
    assert.throws(() => new ReplyDecoder().push(Buffer.from("HTTP/1.1 400\r\n")), /not RESP2/);
    assert.equal(command("GET", "k"), "*2\r\n$3\r\nGET\r\n$1\r\nk\r\n");
  });
});
