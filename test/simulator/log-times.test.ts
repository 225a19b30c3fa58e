/** The bounds that the simulator derives for the log time of an operation. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { LogTimes } from "../../simulator/cluster/checkers/log-times.ts";

/** Each point is a position, a number and a timestamp. Returns the bounds of the last number. */
function boundsAfter(...points: [number, number, number][]): number[] {
  const times = new LogTimes();
  for (const [position, number, timestamp] of points)
    times.note(0, { position, number, timestamp });
  const number = points.at(-1)?.[1] ?? 0;
  return [times.earliest(0, number), times.latest(0, number)];
}

test("the time of an operation is exact if its entry was applied alone", () => {
  assert.deepEqual(boundsAfter([1, 1, 100], [2, 2, 110]), [110, 110]);
  assert.deepEqual(boundsAfter([1, 1, 100], [2, 1, 105], [3, 2, 110]), [110, 110]);
});

test("an operation may be older than a tick that was applied together with it", () => {
  assert.deepEqual(boundsAfter([1, 1, 100], [3, 2, 110]), [100, 110]);
});
