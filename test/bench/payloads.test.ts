/** Tests the table, chart and timeline of bench/payloads.ts with invented samples. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { payloadsChart } from "../../bench/harness/payloads/chart.ts";
import type { PartResult, Row } from "../../bench/harness/payloads/part.ts";
import { payloadsReport } from "../../bench/harness/payloads/report.ts";
import { Timeline, slowestSecond } from "../../bench/harness/payloads/timeline.ts";

const turnsOf = (...rates: number[]) =>
  rates.map((perSecond) => ({
    figures: { perSecond },
    timeline: [1, 2].map((seconds) => ({ seconds, perSecond, p99Ms: seconds * 10 })),
  }));

function result(row: Partial<Row>, turns: PartResult["turns"]): PartResult {
  const rows = [{ name: "work", figure: "perSecond", unit: "/s", ...row }];
  return { part: { name: "work", peer: "redis", rows }, turns };
}

function cellsOf(row: Partial<Row>, turns: PartResult["turns"]): string[] {
  const line = payloadsReport([result(row, turns)]).split("\n")[2] ?? "";
  return line.split(/ *\| */).slice(2, -1);
}

suite("the payload benchmark", () => {
  const turns = { truba: turnsOf(100, 900, 400), redis: turnsOf(200, 1_000, 400) };

  test("reports the median of the rounds' ratios, and whether it meets the target", () => {
    assert.deepEqual(cellsOf({ target: { atLeast: 0.9 } }, turns), [
      "400/s",
      "400/s, redis",
      "0.90 [0.50-1.00]",
      "≥ 0.9: met",
    ]);
    assert.equal(cellsOf({ target: { atLeast: 0.95 } }, turns)[3], "≥ 0.95: missed");
    assert.equal(cellsOf({ target: { atMost: 0.8 } }, turns)[3], "≤ 0.8: missed");
    assert.equal(cellsOf({ isRatio: true }, turns)[2], "400.00 [100.00-900.00]");
  });

  test("a missing peer gives no verdict, and an earlier build gets a column", () => {
    const alone = cellsOf({ target: { atLeast: 1 } }, { truba: turns.truba });
    assert.equal(alone[3], "≥ 1: not measured");
    assert.equal(cellsOf({}, { ...turns, earlier: turnsOf(50, 500, 40) })[4], "0.25 [0.10-0.50]");
  });

  test("the chart draws the median round of each side, on axes that begin at zero", () => {
    const chart = payloadsChart([
      result({}, { truba: turnsOf(100, 900, 200), redis: turnsOf(400) }),
    ]);
    const lines = [...chart.matchAll(/<polyline points="([^"]*)"/g)].map((match) => match[1]);
    assert.deepEqual(lines.slice(0, 2), ["170.0,0.0 340.0,0.0", "170.0,55.0 340.0,55.0"]);
    assert.deepEqual(lines.slice(2), ["170.0,55.0 340.0,0.0", "170.0,55.0 340.0,0.0"]);
  });

  test("a stall shows in the timeline as a long window with a low rate", () => {
    const timeline = new Timeline({ startMs: 0, windowMs: 1_000 });
    timeline.answered({ sentMs: 0, nowMs: 600 }, 6);
    timeline.answered({ sentMs: 600, nowMs: 1_000 }, 10);
    timeline.answered({ sentMs: 1_000, nowMs: 5_000 }, 14);
    assert.deepEqual(timeline.points, [
      { seconds: 1, perSecond: 10, p99Ms: 600 },
      { seconds: 5, perSecond: 1, p99Ms: 4_000 },
    ]);
  });
});

test("the slowest second joins windows of half a second, and leaves out an unfinished one", () => {
  const points = [100, 100, 20, 60, 300, 100, 1].map((perSecond, at) => ({
    seconds: (at + 1) / 2,
    perSecond,
    p99Ms: 0,
  }));
  assert.equal(slowestSecond(points), 0.4);
});
