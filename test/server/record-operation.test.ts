import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { OperationWriter, operationCodes } from "../../src/machines/operation.ts";
import { RecordOperation } from "../../src/machines/records/record-request.ts";
import type { Call } from "../../src/server/call.ts";
import { ifVersionOf } from "../../src/server/commands/record-options.ts";

const key = "0d5d3807-5fbf-4228-a657-5a091c4e497f";

/** A call of these words. */
function callOf(...words: string[]): Call {
  const buffers = words.map((word) => Buffer.from(word));
  const start = (index: number): number =>
    buffers.slice(0, index).reduce((sum, { length }) => sum + length, 0);
  return {
    buffer: Buffer.concat(buffers),
    count: words.length,
    start,
    end: (index) => start(index + 1),
  };
}

function check(operation: RecordOperation, ...words: string[]): void {
  operation.at(Buffer.from(words[0] ?? "")).check(ifVersionOf(callOf("CHECK", ...words)));
}

function bodyOf(operation: RecordOperation): string {
  const writer = new OperationWriter();
  writer.begin(operation.code, undefined);
  operation.encode(writer);
  writer.end();
  return writer.take().toString("hex", 6);
}

suite("RecordOperation: CHECK key IFVERSION n", () => {
  test("takes key and version; the word in any case", () => {
    const operation = new RecordOperation();
    for (const word of ["IFVERSION", "ifversion"]) {
      check(operation, key, word, "7");
      assert.equal(operation.code, operationCodes.recordCheck);
      assert.equal(bodyOf(operation), `0010${key.replaceAll("-", "")}0000000000001c40`);
    }
    check(operation, key, "IFVERSION", "0");
    assert.equal(bodyOf(operation), `0010${key.replaceAll("-", "")}0000000000000000`);
  });

  test("the same object then takes a DELETE without a version, and a GET", () => {
    const operation = new RecordOperation();
    check(operation, key, "IFVERSION", "7");
    operation.at(Buffer.from(key)).delete();
    assert.equal(bodyOf(operation), `0010${key.replaceAll("-", "")}`);
    assert.equal(operation.at(Buffer.from(key)).code, operationCodes.recordGet);
    assert.equal(bodyOf(operation), `0010${key.replaceAll("-", "")}`);
  });

  test("what is not of this form is refused", () => {
    const bad = [
      [["", "IFVERSION", "7"], "BADKEY"],
      [[key], "ERR"],
      [[key, "IFVERSION"], "ERR"],
      [[key, "VERSION", "7"], "ERR"],
      [[key, "IFVERSION", "7", "NX"], "ERR"],
      [[key, "IFVERSION", "-1"], "BADVALUE"],
      [[key, "IFVERSION", "x"], "BADVALUE"],
      [[key, "IFVERSION", "9007199254740992"], "BADVALUE"],
    ] as const;
    for (const [words, code] of bad) {
      assert.throws(() => check(new RecordOperation(), ...words), { code }, words.join(" "));
    }
  });
});
