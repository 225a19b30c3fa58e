import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { LatencyHistogram } from "../../../src/cli/commands/latency-histogram.ts";

suite("the latency histogram", () => {
  test("latencies below 2 ms are exact to a microsecond, and count as at least one", () => {
    const histogram = new LatencyHistogram();
    for (const ms of [0, 0.002, 1.2341, 2.047]) histogram.record(ms);
    assert.deepEqual(
      [0.25, 0.5, 0.75, 1].map((part) => histogram.percentileMs(part)),
      [0.001, 0.002, 1.234, 2.047],
    );
  });

  test("a long latency is within 0.1 %, and no percentile exceeds the maximum", () => {
    const histogram = new LatencyHistogram();
    histogram.record(3_600_000);
    assert.ok(Math.abs(histogram.maxMs - 3_600_000) <= 3_600);
    assert.equal(histogram.percentileMs(0.999), histogram.maxMs);
  });

  test("an empty histogram reports a percentile of 0", () => {
    assert.equal(new LatencyHistogram().percentileMs(0.5), 0);
  });
});
