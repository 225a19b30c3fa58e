import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { TrubaError } from "../../src/base/errors.ts";
import { momentOf, timeMsOf } from "../../src/protocol/moment.ts";

const times: readonly (readonly [string, number])[] = [
  ["2026-01-31", Date.UTC(2026, 0, 31)],
  ["2024-02-29", Date.UTC(2024, 1, 29)],
  ["2026-01-31T12:00Z", Date.UTC(2026, 0, 31, 12)],
  ["2026-01-31T12:00:01.5Z", Date.UTC(2026, 0, 31, 12, 0, 1, 500)],
  ["2026-01-31T12:00:01.000999999Z", Date.UTC(2026, 0, 31, 12, 0, 1)],
  ["2026-01-31T12:00:00+01:00", Date.UTC(2026, 0, 31, 11)],
  ["2026-01-31T12:00:00 01:00", Date.UTC(2026, 0, 31, 11)],
  ["2026-01-31 12:00:00+05:45", Date.UTC(2026, 0, 31, 6, 15)],
  ["2026-01-31t12:00:00-00:30", Date.UTC(2026, 0, 31, 12, 30)],
  ["2026-01-31T24:00:00z", Date.UTC(2026, 1, 1)],
  ["1969-12-31T23:59:59Z", -1_000],
  ["9999-12-31T23:59:59.999Z", 253_402_300_799_999],
  ["1769857200000", 1_769_857_200_000],
  ["100000000000", 100_000_000_000],
  ["253402300799999", 253_402_300_799_999],
];

const places: readonly (readonly [string, number])[] = [
  ["0", 0],
  ["12", 12],
  ["007", 7],
  ["99999999999", 99_999_999_999],
];

const neither = [
  "",
  " ",
  "-1",
  "1.5",
  "1e3",
  "now",
  "NaN",
  "2026-13-01",
  "2026-00-10",
  "2026-02-30",
  "2026-02-30T00:00:00Z",
  "2026-02-29",
  "2026-04-31T12:00:00+02:00",
  "2026-01-31T25:00:00Z",
  "2026-01-31T24:61Z",
  "2026-01-31T24:00:01Z",
  "2026-01-31T12:60Z",
  "2026-01-31T12:00:60Z",
  "2026-01-31T12:00:00+24:00",
  "2026-01-31T12:00:00+01:60",
  "2026-01-31T12:00:00",
  "10000-01-01",
  "+012026-01-31T12:00:00.000Z",
  "253402300800000",
  "9".repeat(16),
];

const isRefused = (read: () => unknown, text: string): void => {
  assert.throws(read, (error) => {
    assert.ok(error instanceof TrubaError, String(error));
    assert.equal(error.code, "BADVALUE");
    assert.ok(error.message.startsWith(`since is ${JSON.stringify(text)}; it must be `));
    assert.match(error.message, /2026-01-31T12:00:00Z/);
    return true;
  });
};

suite("parsing times and positions", () => {
  for (const [text, timeMs] of times)
    test(`parses ${text} as a time`, () => {
      assert.equal(timeMsOf(text, "since"), timeMs);
      assert.deepEqual(momentOf(text), { timeMs });
    });
  for (const [text, position] of places)
    test(`parses ${text} as a position and rejects it as a time`, () => {
      assert.deepEqual(momentOf(text), { position });
      isRefused(() => timeMsOf(text, "since"), text);
    });
  for (const text of neither)
    test(`rejects ${JSON.stringify(text)} and names the field, the value and the accepted format`, () => {
      isRefused(() => timeMsOf(text, "since"), text);
      isRefused(() => momentOf(text, "since"), text);
    });
});
