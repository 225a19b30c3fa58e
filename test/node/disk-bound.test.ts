import assert from "node:assert/strict";
import { test } from "node:test";
import { diskBound } from "../../simulator/node-disk-bound.ts";

test("P8: disk use stays below 3 × live bytes plus a constant when one record is never overwritten", async () => {
  const { diskMaxBytes, constantBytes, liveBytes, checkpoints } = await diskBound(100_000);
  assert.ok(checkpoints >= 5, `only ${checkpoints} checkpoints`);
  // The constant covers four live segments of 1 MiB, two spares, and unmerged runs.
  assert.ok(constantBytes < 8 * 1_048_576, `3 × ${liveBytes} + ${constantBytes} = ${diskMaxBytes}`);
});
