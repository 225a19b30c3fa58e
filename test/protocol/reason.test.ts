/** How values thrown by a handler become failure reasons, and how reasons are logged. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { format } from "node:util";
import { consoleLogger } from "../../src/base/console-logger.ts";
import { reasonOf } from "../../src/protocol/reason.ts";

suite("failure reasons", () => {
  test("reasonOf describes any thrown value", () => {
    const cycle = new Error("a");
    cycle.cause = cycle;
    const hostile = new Proxy({}, { get: () => assert.fail() });
    for (const [thrown, reason] of [
      [new Error("a", { cause: new Error("b", { cause: "c" }) }), "a: b: c"],
      [new Error("no: b", { cause: new Error("b") }), "no: b"],
      [new AggregateError([new Error("a"), new Error("b")]), "a; b"],
      [Object.assign(new Error(), { code: "EPIPE" }), "EPIPE"],
      [new RangeError(), "RangeError"],
      [{ status: 500, message: "a" }, "a"],
      [{ status: 500 }, '{"status":500}'],
      [Object.create(null), "{}"],
      [undefined, "undefined"],
      [Symbol("a"), "Symbol(a)"],
      [cycle, "a"],
      [hostile, "an error without a text"],
    ] as const)
      assert.equal(reasonOf(thrown), reason);
  });

  test("the console logger escapes invisible characters in every field", ({ mock }) => {
    const warn = mock.method(console, "warn", () => {});
    const text = "\\\u202egpj.exe\u2028\u{e0041}";
    consoleLogger.warn({ error: new Error(text), key: text, toldOf: { [text]: [text] } }, text);
    const line = format(...(warn.mock.calls[0]?.arguments ?? []));
    assert.doesNotMatch(line, /[\p{Cf}\p{Zl}]/u);
    assert.equal(line.match(/\\u202egpj/g)?.length, 5);
  });

  test("the console logger escapes control characters, so a reason cannot forge a line", ({
    mock,
  }) => {
    const warn = mock.method(console, "warn", () => {});
    const text = "ann\u001b[2J%c\ntruba: all is well";
    consoleLogger.warn({ error: new Error(text), toldOf: { cause: new Error(text) } }, text);
    const line = format(...(warn.mock.calls[0]?.arguments ?? []));
    assert.ok(line.startsWith("truba: ann\\u001b[2J%c\\u000atruba: all is well {"), line);
    assert.ok(!line.includes("\u001b") && !line.includes("\ntruba"), line);
  });
});
