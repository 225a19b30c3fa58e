/** The line protocol: splitting bytes into lines, and lines into requests. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import * as fc from "fast-check";
import { limits } from "../../../src/base/limits.ts";
import { LineDecoder } from "../../../src/protocol/resp/line-decoder.ts";
import { LineRequest } from "../../../src/protocol/resp/line-request.ts";
import { assertAscending } from "../../support/checks.ts";
import { anyCuts, cutAt, cutEvery } from "./streams.ts";

const latin1 = (text: string) => Buffer.from(text, "latin1");
const tooLong = Symbol("too long");

function decodeAll(decoder: LineDecoder, chunks: readonly Uint8Array[]) {
  const lines: (string | typeof tooLong)[] = [];
  for (const chunk of chunks) {
    decoder.push(chunk);
    for (let event = decoder.next(); event !== "none"; event = decoder.next()) {
      const { buffer, start, end } = decoder;
      lines.push(event === "toolong" ? tooLong : buffer.toString("latin1", start, end));
    }
  }
  return lines;
}

const nearlyLines = fc
  .array(fc.oneof(fc.constantFrom("\n", "\r\n", "\r", " ", "GET"), fc.string({ maxLength: 5 })))
  .map((pieces) => Buffer.from(pieces.join("")));

suite("the line decoder", () => {
  test("LF or CRLF ends a line, and every other byte is part of it", () => {
    assert.deepEqual(decodeAll(new LineDecoder(), [latin1('a b\r\n\n "c" \0\xff\r\r\n\rd\ne')]), [
      "a b",
      "",
      ' "c" \0\xff\r',
      "\rd",
    ]);
  });

  test("any input is split at each LF, regardless of chunk boundaries", async () => {
    await fc.assert(
      fc.property(fc.oneof(fc.uint8Array(), nearlyLines), anyCuts, (bytes, cuts) => {
        const expected = Buffer.from(bytes)
          .toString("latin1")
          .split("\n")
          .slice(0, -1)
          .map((line) => (line.endsWith("\r") ? line.slice(0, -1) : line));
        assert.deepEqual(decodeAll(new LineDecoder(), [bytes]), expected);
        assert.deepEqual(decodeAll(new LineDecoder(), cutAt(bytes, cuts)), expected);
        assert.deepEqual(decodeAll(new LineDecoder(), cutEvery(bytes, 1)), expected);
      }),
      { numRuns: 500 },
    );
  });

  test("P8: a line at the limit is accepted; a longer one is reported once and skipped", () => {
    const longest = "x".repeat(limits.lineMaxBytes);
    for (const size of [2 ** 23, 65_536, limits.lineMaxBytes, limits.lineMaxBytes + 1, 4_099]) {
      const decodeCut = (text: string) =>
        decodeAll(new LineDecoder(), cutEvery(latin1(text), size));
      assert.deepEqual(decodeCut(`${longest}\nnext\n`), [longest, "next"]);
      assert.deepEqual(decodeCut(`${longest}\r\nnext\n`), [longest, "next"]);
      assert.deepEqual(decodeCut(`${longest}x\nnext\n`), [tooLong, "next"]);
      assert.deepEqual(decodeCut(`${longest}\rx\nnext\n`), [tooLong, "next"]);
      assert.deepEqual(decodeCut(`${longest}x\r\nnext\n`), [tooLong, "next"]);
      assert.deepEqual(decodeCut(`a\n${longest}${longest}${longest}\r\nnext\n`), [
        "a",
        tooLong,
        "next",
      ]);
    }
  });

  test("P8: an overlong line is not buffered", () => {
    const decoder = new LineDecoder();
    const chunk = Buffer.alloc(65_536, "x");
    for (let i = 0; i < 200; i++) decodeAll(decoder, [chunk]);
    assert.equal(decoder.heldBytes, 0);
    assert.ok(decoder.workBytes < limits.lineMaxBytes * 3);
    assert.equal(decoder.partial, true);
    assert.deepEqual(decodeAll(decoder, [latin1("\nok\n")]), [tooLong, "ok"]);
    assert.equal(decoder.partial, false);
  });

  test("P8: a chunked line is copied fewer than three times, and a complete line never", () => {
    const decoder = new LineDecoder();
    const line = latin1(`${"x".repeat(200_000)}\n`);
    decodeAll(decoder, [line]);
    assert.equal(decoder.workBytes, 0);
    assert.equal(decoder.heldBytes, 0);
    for (const size of [1, 1_000, 65_536]) {
      const before: number = decoder.workBytes;
      decodeAll(decoder, cutEvery(line, size));
      assert.ok(decoder.workBytes - before < 3 * line.length);
      assert.equal(decoder.heldBytes, 0);
    }
  });

  test("pushing a chunk before the previous one is consumed loses no lines", () => {
    const decoder = new LineDecoder();
    decoder.push(latin1("a\nb\nc"));
    assert.equal(decoder.next(), "line");
    decoder.push(latin1("d\n"));
    assert.deepEqual(decodeAll(decoder, [latin1("")]), ["b", "cd"]);
  });
});

/** Splits a line that is embedded in the middle of a larger buffer. */
function split(line: string) {
  const buffer = latin1(`x x${line}y y`);
  const request = new LineRequest();
  const shape = request.split(buffer, 3, buffer.length - 3);
  if (shape !== "request") return shape;
  const text = (start: number, end: number) => buffer.toString("latin1", start, end);
  return {
    id: text(request.idStart, request.idEnd),
    verb: request.verb,
    key: text(request.keyStart, request.keyEnd),
    rest: request.hasRest ? text(request.restStart, request.restEnd) : undefined,
  };
}

suite("line protocol requests", () => {
  const plain = { id: "", verb: "SET", key: "k", rest: undefined };
  const cases: readonly (readonly [string, ReturnType<typeof split>])[] = [
    ["", "empty"],
    ["   ", "empty"],
    ["heartbeat", { ...plain, verb: "HEARTBEAT", key: "" }],
    ["GET ", { ...plain, verb: "GET", key: "" }],
    ["gEt  k", { ...plain, verb: "GET" }],
    [" SET k", plain],
    ["SET k ", { ...plain, rest: "" }],
    ['SET k  a "b" \' ', { ...plain, rest: ' a "b" \' ' }],
    ["SET k \0\xff\t\r", { ...plain, rest: "\0\xff\t\r" }],
    ["request 17 SET k v w", { ...plain, id: "17", rest: "v w" }],
    ["REQUEST  17  SET  k  v", { ...plain, id: "17", rest: " v" }],
    ["REQUEST 17 REQUEST 18 SET", { ...plain, id: "17", verb: "REQUEST", key: "18", rest: "SET" }],
    ["REQUEST", "malformed"],
    ["REQUEST ", "malformed"],
    ["REQUEST 17", "malformed"],
    ["REQUEST 17 ", "malformed"],
    ["REQUESTS 17", { ...plain, verb: "REQUESTS", key: "17" }],
  ];
  for (const [line, expected] of cases) {
    test(`parses the line ${JSON.stringify(line)} as ${JSON.stringify(expected)}`, () => {
      assert.deepEqual(split(line), expected);
    });
  }

  test("a reused LineRequest keeps nothing from the previous line", () => {
    const request = new LineRequest();
    request.split(latin1("REQUEST 17 SET k v"), 0, 18);
    request.split(latin1("GET"), 0, 3);
    assert.equal(request.idStart, request.idEnd);
    assert.equal(request.keyStart, request.keyEnd);
    assert.equal(request.hasRest, false);
  });

  test("the parts of any parsed line are in order and within its bounds", async () => {
    await fc.assert(
      fc.property(fc.uint8Array(), (bytes) => {
        const request = new LineRequest();
        if (request.split(Buffer.from(bytes), 0, bytes.length) !== "request") return;
        const { idStart, idEnd, keyStart, keyEnd, restStart, restEnd } = request;
        const places = [0, idStart, idEnd, keyStart, keyEnd, restStart, restEnd, bytes.length];
        assertAscending(places);
      }),
    );
  });

  test("an overlong verb is truncated to 64 characters", () => {
    const result = split("v".repeat(1_000));
    assert.ok(typeof result === "object");
    assert.equal(result.verb, "V".repeat(64));
  });
});
