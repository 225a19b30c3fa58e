/** The client's RESP encoding, checked against the server's own decoder, parser and writer. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import * as fc from "fast-check";
import { must } from "../../../src/base/assert.ts";
import { RequestBuffer } from "../../../src/client/resp/request-buffer.ts";
import { secondsText, writeRequest } from "../../../src/client/resp/resp-requests.ts";
import { errorIn, responseIn } from "../../../src/client/resp/resp-responses.ts";
import type { AnyRequest } from "../../../src/protocol/verbs/requests.ts";
import { RespDecoder } from "../../../src/protocol/resp/resp-decoder.ts";
import { RespReplyDecoder } from "../../../src/protocol/resp/resp-reply-decoder.ts";
import { RespError } from "../../../src/protocol/resp/resp-reply.ts";
import { RespWriter } from "../../../src/protocol/resp/resp-writer.ts";
import type { VerbField } from "../../../src/protocol/verbs/verb-facts.ts";
import { documentVerbNames } from "../../../src/protocol/verbs/document-verbs.ts";
import { tableVerbs, verbs } from "../../../src/protocol/verbs/verbs.ts";
import { CallView } from "../../../src/server/resp/call.ts";
import { writeResponse } from "../../../src/server/resp/response-writer.ts";
import { VerbParser } from "../../../src/server/resp/verb-call.ts";

/** Decodes the arguments of the single request in the buffer. */
function wordsIn(out: RequestBuffer): { words: string[]; decoder: RespDecoder } {
  const decoder = new RespDecoder();
  decoder.push(out.take());
  assert.equal(decoder.next(), "command");
  const words = Array.from({ length: decoder.count }, (_, i) =>
    decoder.buffer.toString("latin1", decoder.start(i), decoder.end(i)),
  );
  return { words, decoder };
}

/** Returns the RESP arguments of a request. */
function write(request: AnyRequest, id?: string): string[] {
  const out = new RequestBuffer();
  writeRequest(out, request, id);
  return wordsIn(out).words;
}

/** Writes a reply as the server does, and decodes it as the client does. */
function readBack(answer: (writer: RespWriter) => void): unknown {
  const writer = new RespWriter();
  writer.resp3 = true;
  answer(writer);
  const decoder = new RespReplyDecoder();
  for (const part of writer.takeParts())
    decoder.push(typeof part === "string" ? Buffer.from(part, "latin1") : part);
  assert.equal(decoder.next(), "reply");
  return responseIn(decoder.value);
}

const word = fc.string({
  unit: fc.constantFrom(..."abcz09{}.-".split("")),
  minLength: 1,
  maxLength: 300,
});

function valuesOf(field: VerbField): fc.Arbitrary<unknown> {
  switch (field.type) {
    case "queue":
    case "session":
    case "kind":
      return word;
    case "kinds":
      return fc.array(fc.constantFrom("a", "b", "long-name"), { minLength: 1, maxLength: 4 });
    case "workflow":
    case "document":
      return fc.stringMatching(/^[A-Za-z0-9._~-]{1,128}$/);
    case "json":
      return fc.json();
    case "text":
      return fc.string({ unit: "binary", minLength: 1, maxLength: 300 });
    case "bytes":
      return fc.uint8Array({ maxLength: 400 });
    case "int64":
      return fc
        .bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n })
        .map((value) => (Number.isSafeInteger(Number(value)) ? Number(value) : value));
    case "count":
      return fc.nat(Number.MAX_SAFE_INTEGER);
    case "duration":
      return fc.nat(1_000_000_000_000);
    case "moment":
      return fc.integer({ min: 100_000_000_000, max: 253_402_300_799_999 });
    case "number":
    case "list":
    case "object":
      throw new Error(`${field.name} has no words`);
    case "switch":
      return fc.boolean();
    case "flag":
      return fc.constant(true);
    case "choice":
      return fc.constantFrom(...must(field.choices));
    case "payloads":
      return fc.array(
        fc.uint8Array().map((bytes) => Buffer.from(bytes)),
        { minLength: 1 },
      );
    case "leases": {
      const number = fc.integer({ min: 1, max: Number.MAX_SAFE_INTEGER });
      return fc.array(fc.record({ task: number, lease: number }, { noNullPrototype: true }), {
        minLength: 1,
        maxLength: 40,
      });
    }
    default:
      return field.type satisfies never;
  }
}

suite("requests over RESP", () => {
  for (const verb of [...tableVerbs, ...documentVerbNames]) {
    test(`the server parses ${verb.toUpperCase()} as the client wrote it`, async () => {
      const fields: readonly VerbField[] = verbs[verb].fields;
      const parser = new VerbParser(verb.toUpperCase(), fields);
      const required = fields
        .filter((field) => field.word === undefined)
        .map((field) => field.name);
      const request = fc.record(
        Object.fromEntries(
          fields.map((field) => {
            const values = valuesOf(field);
            return [
              field.name,
              field.nullable === true ? fc.option(values, { nil: null }) : values,
            ];
          }),
        ),
        { requiredKeys: required },
      );
      await fc.assert(
        fc.property(request, (asked) => {
          const out = new RequestBuffer();
          // Document verbs are encoded from the same table.
          writeRequest(out, { verb, request: asked } as unknown as AnyRequest, undefined);
          const { words, decoder } = wordsIn(out);
          assert.equal(words[0], verb.toUpperCase());
          const read = parser.parse(
            new CallView(decoder, { nameIndex: 0, firstIndex: 1, end: decoder.count }),
          );
          const plain = Object.fromEntries(
            Object.entries(read).map(([name, value]) => [
              name,
              Buffer.isBuffer(value) ? new Uint8Array(value) : value,
            ]),
          );
          assert.deepEqual(plain, { ...asked });
        }),
        { numRuns: 40 },
      );
    });
  }

  test("the request id is the last argument, and pipelined requests can span buffers", () => {
    const out = new RequestBuffer();
    const payload = new Uint8Array(40_000).fill(7);
    for (let i = 0; i < 5; i++)
      writeRequest(out, { verb: "queue.push", request: { queue: `q${i}`, payload } }, `id-${i}`);
    const decoder = new RespDecoder();
    decoder.push(out.take());
    for (let i = 0; i < 5; i++) {
      assert.equal(decoder.next(), "command");
      const text = (at: number): string =>
        decoder.buffer.toString("latin1", decoder.start(at), decoder.end(at));
      assert.deepEqual([text(1), text(3), text(4)], [`q${i}`, "REQUEST", `id-${i}`]);
      assert.equal(decoder.end(2) - decoder.start(2), payload.length);
    }
    assert.equal(decoder.next(), "none");
    assert.equal(out.bytes, 0);
  });

  test("record requests use the Redis option names, such as NX and PX", () => {
    const key = "{t}0d5d3807-5fbf-4228-a657-5a091c4e497f";
    const value = Buffer.from("v");
    for (const [verb, fields, words, id] of [
      ["record.get", {}, []],
      [
        "record.set",
        { value, ifAbsent: true, expiryMs: 1_500 },
        ["v", "NX", "PX", "1500", "REQUEST", "i"],
        "i",
      ],
      ["record.set", { value, ifVersion: 0 }, ["v", "IFVERSION", "0"]],
      ["record.delete", { ifVersion: 9 }, ["IFVERSION", "9", "REQUEST", "i"], "i"],
      ["record.check", { ifVersion: 9 }, ["IFVERSION", "9"]],
    ] as const) {
      const asked = { verb, request: { key, ...fields } } as AnyRequest;
      assert.deepEqual(write(asked, id), [verb.toUpperCase(), key, ...words]);
    }
  });

  test("seconds are written without an exponent and with at most three decimals", () => {
    assert.deepEqual([0, 1, 10, 999, 1_000, 1_500, 315_576_000_000].map(secondsText), [
      "0",
      "0.001",
      "0.010",
      "0.999",
      "1",
      "1.500",
      "315576000",
    ]);
  });
});

suite("responses over RESP", () => {
  test("the client decodes the server's bytes, text, 64-bit integers, nulls and nested values", () => {
    const response = {
      tasks: [
        {
          task: 1,
          lease: 2,
          priority: 9_223_372_036_854_775_807n,
          payload: Buffer.from([0, 255, 13, 10]),
        },
        { task: Number.MAX_SAFE_INTEGER, lease: 3, priority: -5, payload: Buffer.alloc(0) },
      ],
      records: [Buffer.from("a"), Buffer.from("é")],
      queue: "é",
      deadLetter: null,
      paused: true,
      nothingWeKnow: "x",
    };
    assert.deepEqual(
      readBack((writer) => writeResponse(response, writer)),
      response,
    );
  });

  test("a decoded error has its code, its retry delay and, for a group, the failed operation", () => {
    const late = errorIn(new RespError("NOQUORUM no majority; retry after 250 ms"));
    assert.deepEqual(
      [late.code, late.message, late.retryAfterMs, late.retryable],
      ["NOQUORUM", "no majority", 250, true],
    );
    const aborted = errorIn(
      new RespError("EXECABORT LEASELOST 3 the lease of task 4 does not hold"),
    );
    assert.deepEqual(
      [aborted.code, aborted.cause],
      ["EXECABORT", { index: 3, code: "LEASELOST", text: "the lease of task 4 does not hold" }],
    );
    assert.equal(errorIn(new RespError("NOPROTO no")).code, "NOTSUPPORTED");
    assert.equal(errorIn(new RespError("WRONGTYPE no")).code, "ERR");
  });
});
