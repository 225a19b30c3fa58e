import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { limits } from "../../src/base/limits.ts";
import { checkedStack, stackOf } from "../../src/protocol/stack.ts";

function errorWith(message: string, frames: readonly string[], more: object = {}): Error {
  return Object.assign(
    new Error(message),
    { stack: [`Error: ${message}`, ...frames].join("\n") },
    more,
  );
}

suite("the stack of a failure", () => {
  test("has the name, code and own frames of each error, and survives being thrown again", () => {
    const cause = errorWith("refused", ["connect@https://app.example/a.js:3:4"], {
      code: "ECONNREFUSED",
    });
    const frames = [
      "    at send (/app/mail.js:12:9)",
      "    at run (/app/node_modules/truba/dist/index.js:1:1)",
      "    at node:internal/timers:1:1",
    ];
    const error = errorWith("not\nsent", frames, { name: "MailError", cause });
    cause.cause = error;
    const stack = [
      "MailError: not sent",
      "    at send (/app/mail.js:12:9)",
      "Caused by: Error [ECONNREFUSED]: refused",
      "    connect@https://app.example/a.js:3:4",
    ].join("\n");
    assert.equal(stackOf(error), stack);
    assert.equal(stackOf({ name: "MailError", message: "not sent", stack }), stack);
  });

  test("keeps the first frames of every cause within the limit, however long the messages are", () => {
    const frames = Array.from({ length: 200 }, (_, i) => `    at f${i} (/приложение/a.js:1:1)`);
    const long = () => errorWith("я".repeat(50_000), frames);
    const stack = stackOf(Object.assign(long(), { errors: Array.from({ length: 9 }, long) })) ?? "";
    assert.ok(Buffer.byteLength(stack) <= limits.stackMaxBytes);
    assert.equal(stack.match(/at f0 /g)?.length, 4);
    assert.match(stack, /:1:1\)$/);
  });

  test("is absent for a value that has none, or whose members throw", () => {
    const hostile = new Proxy({}, { get: () => assert.fail("unreadable") });
    for (const thrown of [undefined, null, "text", 7, {}, hostile])
      assert.equal(stackOf(thrown), undefined);
  });

  test("in a request is truncated, and needs a reason", () => {
    assert.equal(
      checkedStack({ reason: "r", stack: "x".repeat(9_000) }).length,
      limits.stackMaxBytes,
    );
    assert.throws(() => checkedStack({ stack: "s" }), { code: "BADVALUE" });
  });
});
