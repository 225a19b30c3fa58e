import assert from "node:assert/strict";
import { test } from "node:test";
import { runInNewContext } from "node:vm";
import { errorText, systemErrorCode } from "../../src/base/errors.ts";
import { isBytes, isDate, isError } from "../../src/base/realm.ts";

test("bytes, dates and errors of another realm are recognized, and nothing else", () => {
  const values: unknown[] = runInNewContext(
    `[new Uint8Array(1), new Date(), new TypeError(), new Uint16Array(1), new ArrayBuffer(1), {}, null, "x"]`,
  );
  for (const [at, check] of [isBytes, isDate, isError].entries())
    for (const [place, value] of values.entries()) assert.equal(check(value), place === at);
});

test("a system error of another realm has its code and message", () => {
  const error = runInNewContext(`Object.assign(new Error("full"), { code: "ENOSPC" })`);
  assert.deepEqual([systemErrorCode(error), errorText(error)], ["ENOSPC", "full"]);
});
