import { suite, test } from "node:test";
import assert from "node:assert/strict";

import { againstReport, judgeAgainst } from "../../bench/harness/against-report.ts";
import { recordKey, recordValue } from "../../bench/harness/load.ts";
import { percentile, spread } from "../../bench/harness/measure.ts";
import { allCells } from "../../bench/records.ts";
import { benchmarkKey, benchmarkValue, parseReport } from "../../bench/harness/redis.ts";
import { command, ReplyDecoder, ReplyError } from "../../bench/harness/resp-client.ts";
import {
  figureOf,
  judge,
  markdownTable,
  ratioOf,
  recordsReport,
  TARGETS,
} from "../../bench/harness/table.ts";
import type { RecordCell, Sample } from "../../bench/harness/table.ts";
import { pluck } from "../support/checks.ts";

const UUID4 = /^[0-9a-f]{8}-[0-9a-f]{4}-4[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}$/;

function sample(perSecond: number, other = 0): Sample {
  return { perSecond, p50Ms: 0.5, p99Ms: 2, maxMs: 3, cpu: { server: 90, client: 70, other } };
}

function cell(name: string, samples: RecordCell["samples"]): RecordCell {
  return { name, load: { command: "SET", valueBytes: 128, connections: 64, pipeline: 1 }, samples };
}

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

  test("ignores disturbed runs if there is a quiet one, and otherwise marks the figure", () => {
    const mixed = figureOf([sample(100), sample(10, 31), sample(120, 30)]);
    assert.equal(mixed?.perSecond.median, 110);
    assert.equal(mixed?.noisy, false);
    const disturbed = figureOf([sample(10, 31)]);
    assert.equal(disturbed?.perSecond.median, 10);
    assert.equal(disturbed?.noisy, true);
    assert.equal(figureOf([]), undefined);
  });
});

suite("verdicts of the benchmarks", () => {
  test("every target names a cell that is run", () => {
    const names = new Set(allCells().flatMap((cells) => cells.map(({ name }) => name)));
    assert.equal(names.size, 12);
    for (const target of TARGETS) assert.ok(names.has(target.cell), target.cell);
  });

  test("a ratio meets its target when equal, misses it when lower, and has no verdict without a peer", () => {
    const name = "SET 128 B, c=64";
    const target = { cell: name, of: "truba", to: "bare", atLeast: 0.85 } as const;
    const of = (truba: number): string | undefined =>
      judge([cell(name, { truba: [sample(truba)], bare: [sample(100)] })], [target])[0]?.verdict;
    assert.equal(of(85), "met");
    assert.equal(of(84.9), "missed");
    assert.equal(
      judge([cell(name, { bare: [sample(100)] })], [target])[0]?.verdict,
      "not measured",
    );
  });
});

suite("ratios of the benchmarks", () => {
  test("compares runs within a round, and only in rounds that were quiet for both sides", () => {
    const pairs = cell("x", {
      bare: [sample(100), sample(10), sample(50), sample(80, 31)],
      redis: [sample(200), sample(20), sample(500, 31), sample(8)],
    });
    assert.deepEqual(ratioOf(pairs, "bare", "redis"), {
      value: 0.5,
      min: 0.5,
      max: 0.5,
      noisy: false,
    });
    const crossed = cell("x", {
      bare: [sample(100), sample(1, 31)],
      redis: [sample(1, 31), sample(100)],
    });
    assert.equal(ratioOf(crossed, "bare", "redis")?.noisy, true);
    assert.equal(ratioOf(pairs, "truba", "redis"), undefined);
  });
});

suite("the benchmarks' text output", () => {
  test("tables have equal widths and mark figures without a quiet run", () => {
    const table = markdownTable([
      ["a", "bc"],
      ["long", "1"],
    ]);
    assert.equal(table, "| a    | bc |\n| ---- | -: |\n| long |  1 |");
    const report = recordsReport(
      [cell("x", { bare: [sample(1000, 99)], redis: [sample(500)] })],
      ["bare", "redis"],
    );
    assert.match(report, /~1,000 \[1,000-1,000\]/);
    assert.match(report, /~2\.00/);
    assert.match(report, /0\.500 \/ 2\.000/);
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

suite("comparison with an earlier build", () => {
  test("reports a median below 0.95 as missed, together with its range", () => {
    const cells = [
      cell("as fast", { truba: [sample(96), sample(120)], earlier: [sample(100), sample(100)] }),
      cell("slower", { truba: [sample(90), sample(94)], earlier: [sample(100), sample(100)] }),
    ];
    const judged = judgeAgainst(cells);
    assert.deepEqual(pluck(judged, "verdict"), ["met", "missed"]);
    assert.match(againstReport(cells, judged), /slower .* 0\.92 \[0\.90-0\.94\] .* missed/);
  });
});
