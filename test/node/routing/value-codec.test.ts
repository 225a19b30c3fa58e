import assert from "node:assert/strict";
import { describe, it } from "node:test";
import * as fc from "fast-check";
import { OperationReader, OperationWriter } from "../../../src/machines/operation.ts";
import { isLaterId, nextId } from "../../../src/node/routing/forward-link.ts";
import { readValue, writeValue } from "../../../src/node/routing/value-codec.ts";
import { byRound } from "../../support/round.ts";

function encode(value: unknown): Buffer {
  const writer = new OperationWriter();
  writeValue(writer, value);
  return writer.take();
}

function decode(bytes: Buffer): unknown {
  const reader = new OperationReader();
  reader.buffer = bytes;
  const value = readValue(reader);
  assert.equal(reader.at, bytes.length);
  return value;
}

const { value: anyValue } = fc.letrec((tie) => ({
  value: fc.oneof(
    { maxDepth: 3 },
    fc.constantFrom(undefined, null, true, false, Infinity),
    fc.double(),
    fc.bigInt(),
    fc.string({ unit: "grapheme" }),
    fc.uint8Array().map((bytes) => Buffer.from(bytes)),
    fc.array(tie("value"), { maxLength: 4 }),
    fc.array(fc.tuple(fc.string(), tie("value")), { maxLength: 4 }).map(Object.fromEntries),
  ),
}));

describe("the value codec between a gateway and a host", () => {
  it("the value codec round-trips every plain value", async () => {
    const property = fc.property(anyValue, (value) =>
      assert.deepEqual(decode(encode(value)), value),
    );
    await fc.assert(property, { seed: 25, numRuns: byRound({ short: 50, long: 300 }) });
  });

  it("the value codec has a fixed byte layout", () => {
    const bytes = encode({ a: [null, 1, Buffer.of(255)] }).toString("hex");
    assert.equal(bytes, "090100000006010000006108030000000104000000000000f03f0701000000ff");
  });

  it("the value codec keeps a field named __proto__ as data", () => {
    const read = decode(encode(JSON.parse('{"__proto__":{"x":1}}'))) as object;
    assert.equal(Object.getPrototypeOf(read), Object.prototype);
    assert.deepEqual(Object.keys(read), ["__proto__"]);
  });

  it("the value codec rejects an unknown tag and a length beyond the message", () => {
    assert.throws(() => decode(Buffer.from("6300000000", "hex")), { code: "DATADAMAGED" });
    assert.throws(() => decode(Buffer.from("08ffffffff", "hex")), { code: "DATADAMAGED" });
  });

  it("message ids compare correctly across their wrap-around", () => {
    const last = 2 ** 32 - 1;
    assert.equal(nextId(last), 0);
    assert.deepEqual(
      [isLaterId(0, last), isLaterId(last, 0), isLaterId(7, 7)],
      [true, false, false],
    );
  });
});
