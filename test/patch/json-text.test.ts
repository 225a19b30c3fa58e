/** Untrusted JSON text: checks before parsing, and numbers that a double cannot represent. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { limits } from "../../src/base/limits.ts";
import { inexactNumber, parseJson, repeatedName } from "../../src/patch/json-text.ts";
import { cpuMsOf } from "../support/durations.ts";

suite("parsing JSON text", () => {
  test("keeps __proto__ as an own member, and the last value of a duplicate name", () => {
    const value = parseJson('{"__proto__":{"x":1},"a":1,"a":2}', "it");
    assert.deepEqual(Object.entries(value as object), [
      ["__proto__", { x: 1 }],
      ["a", 2],
    ]);
    assert.equal(Object.getPrototypeOf(value), Object.prototype);
  });

  test("finds a duplicate name within one object, however it is escaped", () => {
    for (const [text, name] of [
      ['{"a":1,"a":2}', "a"],
      ['[{"a":{"b":1}, "c":[{"b" :1},{"b":2 ,"\\u0062":3}]}]', "b"],
      ['{"a\\"{":1,"a\\"{":2}', 'a"{'],
      ['{"":1,"":2}', ""],
      ['{"__proto__":1,"__proto__":2}', "__proto__"],
      ['{"a":{"a":1},"b":{"a":2},"c":["a","a","{"]}', undefined],
      ['"a"', undefined],
    ] as const)
      assert.equal(repeatedName(text), name, text);
  });

  test("rejects invalid JSON with BADJSON and names the input", () => {
    for (const text of [
      "",
      "{",
      "[1,]",
      "{'a':1}",
      "NaN",
      "01",
      "undefined",
      '"\u0001"',
      "\ufeff1",
    ])
      assert.throws(() => parseJson(text, "the patch"), {
        code: "BADJSON",
        message: /^the patch /,
      });
  });

  test("rejects numbers that would overflow a double to infinity", () => {
    for (const text of ["1e999", "[-1E400]", '{"a":[1e309]}', `9${"0".repeat(400)}`])
      assert.throws(() => parseJson(text, "it"), { code: "BADJSON" });
    assert.deepEqual(parseJson('["1e999",1e308,1e-999]', "it"), ["1e999", 1e308, 0]);
  });

  test("P8: limits nesting depth before parsing, ignoring brackets inside strings", () => {
    // A patch wraps its values in two more levels.
    const max = limits.documentDepthMaxCount + 2;
    assert.ok(Array.isArray(parseJson(deep(max), "it")));
    assert.throws(() => parseJson(deep(max + 1), "it"), { code: "TOOLARGE" });
    assert.throws(() => parseJson("[".repeat(2_000_000), "it"), { code: "TOOLARGE" });
    assert.throws(() => parseJson('{"a":'.repeat(300), "it"), { code: "TOOLARGE" });
    const strings = [
      `"${"[".repeat(1_000)}"`,
      `"${'\\"['.repeat(1_000)}"`,
      `"${"\\\\".repeat(999)}"`,
    ];
    for (const text of strings) assert.equal(typeof parseJson(text, "it"), "string");
    assert.throws(() => parseJson(`["\\\\",${deep(max)}]`, "it"), { code: "TOOLARGE" });
  });

  test("P8: limits the length of JSON text before parsing", () => {
    const text = `"${"x".repeat(limits.documentMaxBytes)}"`;
    assert.throws(() => parseJson(text, "it"), { code: "TOOLARGE", message: /documentMaxBytes/ });
  });
});

suite("numbers that a double cannot represent (RFC 8259 §6)", () => {
  const held = [
    "0",
    "-0",
    "-0.0e7",
    "1",
    "1.0",
    "100e-2",
    "0.1",
    "1e21",
    "1E+21",
    "123456789012345",
    "9007199254740992",
    "9007199254740994",
    "1.7976931348623157e308",
    "5e-324",
    "333333333.33333325",
    "0.000001000",
    "4.50",
  ];
  const lost = [
    "12345678901234567890",
    "-9007199254740993",
    "0.1000000000000000055511151231257827",
    "333333333.33333329",
    "1e400",
    "-1e400",
    "1e-400",
    "1.00000000000000001",
    "1e99999999999999999999",
  ];

  for (const text of held)
    test(`accepts ${text} as exact`, () => assert.equal(inexactNumber(text), undefined));
  for (const text of lost)
    test(`reports ${text} as inexact`, () => assert.equal(inexactNumber(`[${text}]`), text));

  test("reports the first inexact number in a text", () => {
    assert.equal(
      inexactNumber('{"a":[0.1,-12345678901234567890],"b":98765432109876543210}'),
      "-12345678901234567890",
    );
  });

  test("ignores digits inside strings and member names", () => {
    assert.equal(
      inexactNumber('{"12345678901234567890":"\\"12345678901234567890\\\\"}'),
      undefined,
    );
    assert.equal(inexactNumber('["\\\\",12345678901234567890]'), "12345678901234567890");
  });

  test("P8: scans long sequences of digits, zeros and escaped quotes in bounded time", () => {
    const spentMs = cpuMsOf(() => {
      const zeros = `1${"0".repeat(1_000_000)}1`;
      assert.equal(inexactNumber(zeros), zeros);
      assert.equal(inexactNumber(`0.${"0".repeat(300)}${"10".repeat(300_000)}`)?.length, 600_302);
      assert.equal(inexactNumber(`["${'\\"'.repeat(1_000_000)}",1]`), undefined);
      assert.equal(inexactNumber(`["${"x".repeat(4_000_000)}",1]`), undefined);
    });
    assert.ok(spentMs < 10_000, `${spentMs} ms`);
  });
});

function deep(levels: number): string {
  return "[".repeat(levels) + "]".repeat(levels);
}
