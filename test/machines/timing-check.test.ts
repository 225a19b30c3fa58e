/**
 * Cron patterns and time zones from other schedulers are read as intended, or rejected with a
 * remedy.
 */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { checkTimeZone, checkedPattern } from "../../src/machines/schedules/timing-check.ts";

suite("the timing of a new schedule", () => {
  test("stores an unambiguous cron pattern unchanged", () => {
    for (const cron of [
      " 30  3 * * 1-5 ",
      "@daily",
      "0 0 12 * * ?",
      "0 0 12 ? * MON-FRI",
      "0 0 12 ? * FRI#2",
      "0 0 12 ? * 0-4",
      "0 12 ? * */2",
      "10-40/5 * L * *",
    ])
      assert.equal(checkedPattern(cron), cron);
  });

  test("stores a step with a start value, such as 0/5, as a range", () => {
    for (const [given, stored] of [
      ["0/5 * * * *", "0-59/5 * * * *"],
      ["5/15,7 1/6 2/10 FEB/3 *", "5-59/15,7 1-23/6 2-31/10 FEB-12/3 *"],
      ["3/20 /5 0/2 * * ?", "3-59/20 */5 0-23/2 * * ?"],
    ] as const)
      assert.equal(checkedPattern(given), stored);
  });

  for (const [message, patterns] of [
    [/without a year/, ["0 12 * * ? *", "0 8 ? * 2 *", "0 0 12 * * ? *", "0 12 * * * 2027"]],
    [/"\?" only as the day or weekday/, ["? * * * *", "? 0 12 * * *", "0 12 1 ? *"]],
    [/weekday must be a name/, ["0 0 12 ? * 2-6", "0 12 ? * 1", "0 0 9 ? * 6L", "0 0 9 ? * 6#3"]],
    [/as in "0 9 \* \* 1-6\/2"/, ["0 9 * * 1/2"]],
    [/it must be \[second\]/, ["cron(0 12 * * ? *)", "rate(5 minutes)", "@every 5m", ""]],
    [/time zone in timeZone/, ["CRON_TZ=Asia/Tokyo 0 9 * * *", "TZ=UTC 0 9 * * *"]],
    [/^cron is /, ["60/5 * * * *", "0/0 * * * *", "0 0 0/2 * *", "H/5 * * * *", "@reboot"]],
  ] as const)
    test(`rejects cron patterns with the message /${message.source}/`, () => {
      for (const cron of patterns)
        assert.throws(() => checkedPattern(cron), { code: "BADVALUE", message }, cron);
    });

  test("rejects ambiguous time zone abbreviations and unknown zones", () => {
    for (const zone of "BST AST ART IST cst PST ECT SystemV/EST5EDT".split(" "))
      assert.throws(() => checkTimeZone(zone), /IANA time zone.*not an abbreviation/, zone);
    for (const zone of "CEST GMT+3 Berlin".split(" "))
      assert.throws(() => checkTimeZone(zone), /IANA time zone/, zone);
    for (const zone of "UTC utc GMT CET EST Japan EST5EDT Etc/GMT+3 US/Eastern".split(" "))
      checkTimeZone(zone);
  });
});
