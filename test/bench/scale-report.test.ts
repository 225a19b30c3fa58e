/** Tests the verdicts of bench/scale.ts with invented samples. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { judgeComparison, judgeSizes, type Size } from "../../bench/harness/scale-report.ts";

/** The first node is the fullest and the busiest. */
function size(count: number, heldBytes: number, rounds: readonly number[], batch = 64): Size {
  const node = { replicas: 0, leads: 0, diskBytes: 0 };
  return {
    nodes: Array.from({ length: count }, (_, at) => ({ ...node, heldBytes: heldBytes - at })),
    runs: rounds.map((most) => ({ microseconds: [most, 1], batch, perSecond: 1, other: 0 })),
  };
}

const runs = (perSecond: number, other: number) => [{ perSecond, microseconds: 1, other }];

const verdictOf = (perSecond: number, other: number): string =>
  judgeComparison({ name: "", of: runs(perSecond, 0), to: runs(100, other), atLeast: 0.6 }).verdict;

const verdictsOf = (...larger: Size[]): string[] =>
  judgeSizes([size(3, 100, [10, 20, 10]), ...larger]).map(({ verdict }) => verdict);

suite("the scale benchmark's verdicts", () => {
  test("compares the fullest node and the median of the rounds with the targets", () => {
    assert.deepEqual(verdictsOf(size(6, 60, [9]), size(9, 45, [6, 12, 9])), ["met", "met", "met"]);
    const over = verdictsOf(size(6, 61, [9]), size(9, 46, [7, 14, 1]));
    assert.deepEqual(over, ["missed", "missed", "missed"]);
  });

  test("larger batches do not meet the target for CPU", () => {
    assert.deepEqual(verdictsOf(size(9, 40, [2, 2, 2], 80)), ["met", "unequal batches"]);
  });

  test("a comparison on a busy machine neither meets nor misses its target", () => {
    assert.deepEqual(
      [verdictOf(60, 30), verdictOf(59, 30), verdictOf(60, 31)],
      ["met", "missed", "disturbed"],
    );
  });
});
