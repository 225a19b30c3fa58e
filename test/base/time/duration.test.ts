/** Parsing of durations, and suggestions for near misses. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import * as fc from "fast-check";
import { durationText, durationSuggestion, readDuration } from "../../../src/base/time/duration.ts";

suite("durations as text", () => {
  test("parses a duration whose units appear once each, largest first", () => {
    for (const [text, ms] of [
      ["500ms", 500],
      ["5s", 5_000],
      ["1m30s", 90_000],
      ["1m500ms", 60_500],
      ["2h", 7_200_000],
      ["1d", 86_400_000],
      ["1d2h3m4s5ms", 93_784_005],
      ["1.5h", 5_400_000],
      ["0s", 0],
    ] as const)
      assert.equal(readDuration(text), ms, text);
    for (const text of [
      "",
      "s",
      "30s1m",
      "1s1s",
      "1 s",
      "5S",
      "-5s",
      "+5s",
      "1e3s",
      ".5s",
      "5.s",
      "１s",
    ])
      assert.equal(readDuration(text, "s"), undefined, text);
  });

  test("gives a bare number the default unit, and rejects it if there is no default", () => {
    assert.equal(readDuration("30", "s"), 30_000);
    assert.equal(readDuration("30", "ms"), 30);
    assert.equal(readDuration("0.5", "d"), 43_200_000);
    assert.equal(readDuration("30"), undefined);
  });

  test("rounds fractions of a millisecond up, without floating-point error", () => {
    assert.equal(readDuration("4.35s"), 4_350);
    assert.equal(readDuration("0.0001ms"), 1);
    assert.equal(readDuration("1.1s"), 1_100);
  });

  test("rejects a duration above 2^53 - 1 ms and very long text", () => {
    assert.equal(readDuration("9007199254740991ms"), Number.MAX_SAFE_INTEGER);
    assert.equal(readDuration("9007199254740992ms"), undefined);
    assert.equal(readDuration("999999999999999d"), undefined);
    assert.equal(readDuration(`${"1".repeat(1_000_000)}s`), undefined);
  });

  test("a whole number of milliseconds round-trips through its text", async () => {
    assert.equal(durationText(90_000), "1m30s");
    assert.equal(durationText(0), "0s");
    await fc.assert(
      fc.property(fc.maxSafeNat(), (ms) => {
        assert.equal(readDuration(durationText(ms)), ms);
      }),
    );
  });

  test("suggests the intended duration for a near miss", () => {
    for (const [given, meant] of [
      ["30 s", "30s"],
      ["30\u00a0s", "30s"],
      ["\u200b30s", "30s"],
      ['"30s"', "30s"],
      ["30S", "30s"],
      ["30 seconds", "30s"],
      ["5 min", "5m"],
      ["1 hour 30 minutes", "1h30m"],
      ["1,5h", "1.5h"],
      ["30,000ms", "30000ms"],
      ["PT1M30S", "1m30s"],
      ["P1DT2H", "1d2h"],
      ["2 weeks", "14d"],
      ["３０s", "30s"],
    ] as const)
      assert.equal(durationSuggestion(given), `; did you mean ${meant}?`, given);
    assert.equal(durationSuggestion("30"), "; did you mean 30s or 30ms?");
    assert.equal(durationSuggestion(" 30", "s"), "; did you mean 30?");
    for (const given of ["", "7d", "soon", "-5s", "1e3s", "9".repeat(1_000_000)])
      assert.equal(durationSuggestion(given), "", given.slice(0, 20));
  });
});
