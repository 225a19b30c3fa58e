/** Tests the chart and timeline of bench/payloads.ts with invented samples. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { payloadsChart } from "../../bench/harness/payloads/chart.ts";
import { Timeline, slowestSecond } from "../../bench/harness/payloads/timeline.ts";

const turnsOf = (...rates: number[]) =>
  rates.map((perSecond) => ({
    figures: { "rate [/s]": perSecond },
    timeline: [1, 2].map((seconds) => ({ seconds, perSecond, p99Ms: seconds * 10 })),
  }));

suite("the payload benchmark", () => {
  test("the chart draws the median round of each side, on axes that begin at zero", () => {
    const turns = { truba: turnsOf(100, 900, 200), redis: turnsOf(400) };
    const chart = payloadsChart([{ part: { name: "work", peer: "Redis" }, turns }]);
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
