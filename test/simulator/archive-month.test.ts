/** An archive under a steady load. The long round uses the default limits of the archive. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { restoreContents } from "../../simulator/archive/restore-judge.ts";
import {
  type Day,
  type MonthShape,
  dayMs,
  playMonth,
} from "../../simulator/archive/steady-month.ts";
import { byRound } from "../support/round.ts";

const shape = byRound<MonthShape>({
  short: { writesPerDay: 24, segmentBytes: 32_768, tuning: { basePiecesCount: 20 } },
  long: { writesPerDay: 2_880, segmentBytes: 1_048_576, tuning: {} },
});

test("disk and bucket stay flat for 30 days, and the moment a week ago restores", async (t) => {
  const objects = new Map<string, Buffer>();
  const days: Day[] = [];
  for await (const day of playMonth(shape, objects)) {
    const weekAgo = days.at(-7);
    if (days.push(day) % 10 !== 0 || weekAgo === undefined) continue;
    assert.equal(day.endMs - weekAgo.endMs, 7 * dayMs);
    const { contents } = await restoreContents(objects, { atMs: weekAgo.endMs, nowMs: day.endMs });
    assert.deepEqual(contents, weekAgo.contents);
  }
  for (const name of ["diskBytes", "bucketBytes", "objectsCount"] as const) {
    const peakFrom = (first: number): number =>
      Math.max(...days.slice(first, first + 10).map(({ peaks }) => peaks[name]));
    const text = `${name}: ${peakFrom(10)} in days 11 to 20, and ${peakFrom(20)} in days 21 to 30`;
    const unit = name === "diskBytes" ? shape.segmentBytes : 0;
    t.diagnostic(text);
    assert.ok(peakFrom(20) <= 1.1 * peakFrom(10) + unit, text);
  }
});
