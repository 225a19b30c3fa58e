import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { shown } from "../../src/base/shown-value.ts";

suite("values in error messages", () => {
  test("quotes a string and escapes line breaks, control and invisible characters", () => {
    assert.equal(shown('a "b"\n'), String.raw`"a \"b\"\n"`);
    assert.equal(shown("\u001b[2J\u009b1m\u2028"), String.raw`"\u001b[2J\u009b1m\u2028"`);
    assert.equal(shown("\u00a0a\u200b\ufeff b"), String.raw`"\u00a0a\u200b\ufeff b"`);
    assert.equal(shown(""), '""');
  });

  test("truncates a value after 64 characters and adds an ellipsis", () => {
    assert.equal(shown("x".repeat(64)), `"${"x".repeat(64)}"`);
    assert.equal(shown("x".repeat(65)), `"${"x".repeat(64)}…"`);
    assert.equal(shown(10n ** 70n).length, 65);
  });

  test("formats any value, including objects, functions and symbols", () => {
    const values = [undefined, null, -0, NaN, 5n, true, [1, 2], Object.create(null), () => 1];
    const texts = [
      "undefined",
      "null",
      "0",
      "NaN",
      "5",
      "true",
      "a list of 2",
      "an object",
      "a function",
    ];
    assert.deepEqual(values.map(shown), texts);
    assert.equal(shown(Symbol("s")), "Symbol(s)");
  });
});
