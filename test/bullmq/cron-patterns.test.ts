/** A pattern has the due times that BullMQ computes for it. It needs no Redis. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { defaultRepeatStrategy } from "bullmq";
import { timingOf } from "../../src/bullmq/repeat-options.ts";
import { nextStep } from "../../src/machines/schedules/due-times.ts";
import type { Schedule } from "../../src/machines/schedules/schedule-row.ts";
import { checkedPattern } from "../../src/machines/schedules/timing-check.ts";

function compare(pattern: string, tz: string, from: string): void {
  const { cron = "", timeZone, fixedTimes } = timingOf({ pattern, tz });
  const timing = { cron: checkedPattern(cron), timeZone, fixedTimes };
  for (let step = 0, atMs = Date.parse(from); step < 4; step++) {
    const expected = defaultRepeatStrategy(atMs, { pattern, tz });
    atMs = nextStep({ ...timing, nextAtMs: atMs } as Schedule, atMs).nextAtMs;
    assert.equal(atMs, expected, `${pattern} from ${from}, step ${step}`);
  }
}

suite("the patterns of job schedulers", () => {
  test("aliases, steps and special days mean the same as in BullMQ", () => {
    const aliases = ["@secondly", "@minutely", "@weekdays", "@weekends", "@weekly"];
    const days = ["? * 1", "* * 1/2", "* * mon/3", "*/2 * 5", "L * ?", "* * 5L", "* jan/2 7#2"];
    for (const pattern of [...aliases, "5/15 ? * * * *", ...days.map((each) => `0 0 ${each}`)])
      compare(pattern, "UTC", "2028-01-20T10:11:12Z");
  });

  test("daylight saving moves, skips and repeats the same due times", () => {
    for (const from of ["2028-03-25T23:10Z", "2028-10-28T23:10Z"])
      for (const times of ["30 2", "0 */2", "30 1-3", "0,30 2", "15 0-23"])
        compare(`${times} * * *`, "Europe/Berlin", from);
  });
});
