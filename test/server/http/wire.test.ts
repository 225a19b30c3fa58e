import assert from "node:assert/strict";
import { suite, test } from "node:test";
import * as fc from "fast-check";
import { errorTable } from "../../../src/base/errors.ts";
import type { RequestOf } from "../../../src/protocol/verbs/requests.ts";
import { partitionVerbs, verbs } from "../../../src/protocol/verbs/verbs.ts";
import { type JsonSchema, exampleOf, jsonSchemaOf } from "../../../src/server/http/json-schema.ts";
import { jsonValueFields } from "../../../src/server/http/json-values.ts";
import { fromWire, toWire } from "../../../src/server/http/wire.ts";
import { assertMatches } from "./schema-check.ts";

const push = (json: object) =>
  fromWire(verbs["queue.push"].request, { queue: "q", ...json }) as RequestOf<"queue.push">;

suite("HTTP: schemas", () => {
  test("every verb schema forbids unknown fields and accepts its own example", () => {
    for (const verb of partitionVerbs)
      for (const side of ["request", "response"] as const) {
        const json = jsonSchemaOf(verbs[verb][side], side);
        assert.equal(json.additionalProperties, false);
        assert.equal("$schema" in json, false);
        assertMatches(json, exampleOf(json), `${verb} ${side}`);
      }
  });

  test("every error code named by a schema field is in the error table", () => {
    const codesOf = (schema: JsonSchema): string[] => [
      ...(schema["x-code"] === undefined ? [] : [schema["x-code"]]),
      ...Object.values(schema.properties ?? {}).flatMap(codesOf),
      ...(schema.anyOf ?? []).flatMap(codesOf),
      ...(schema.items === undefined ? [] : codesOf(schema.items)),
    ];
    const codes = partitionVerbs.flatMap((verb) => codesOf(jsonSchemaOf(verbs[verb].request)));
    assert.ok(codes.length > 20);
    for (const code of codes) assert.ok(Object.hasOwn(errorTable, code), code);
  });
});

suite("HTTP: converting values to and from JSON", () => {
  test("bytes round-trip as base64", async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 100 }), (bytes) => {
        const wire = toWire({ payload: bytes }) as { payload: string };
        const request = push(wire);
        assert.deepEqual(new Uint8Array(request.payload), bytes);
      }),
    );
  });

  test("invalid base64 is rejected, never truncated", async () => {
    await fc.assert(
      fc.property(fc.string({ maxLength: 12 }), (text) => {
        const isBase64 = Buffer.from(text, "base64").toString("base64") === text;
        if (isBase64) push({ payload: text });
        else assert.throws(() => push({ payload: text }), { code: "BADVALUE" });
      }),
    );
  });

  test("64-bit integers round-trip through JSON exactly", async () => {
    await fc.assert(
      fc.property(fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }), (value) => {
        const request = push({ payload: "", priority: value.toString() });
        assert.equal(BigInt(request.priority ?? 0), value);
        const small = Number.isSafeInteger(Number(value));
        assert.equal(typeof request.priority, small ? "number" : "bigint");
        const { priority } = toWire({ priority: request.priority }) as { priority: unknown };
        assert.deepEqual(priority, small ? Number(value) : value.toString());
      }),
    );
  });

  test("null means not given, unless the field is nullable or holds any JSON", () => {
    assert.deepEqual(Object.keys(push({ payload: "", dedup: null, priority: null })), [
      "queue",
      "payload",
    ]);
    assert.throws(() => push({ payload: null }), { code: "BADVALUE" });
    const alter = { queue: "q", keepMs: null };
    assert.deepEqual(fromWire(verbs["queue.alter"].request, alter), alter);
    const start = { workflow: "order", input: null };
    assert.deepEqual(fromWire(jsonValueFields(verbs["workflow.start"].request), start), start);
  });

  test("unknown fields are refused at any depth, also those that every object inherits", () => {
    assert.throws(() => push({ constructor: 1 }), /constructor is not a field of this request/);
    const ack = { queue: "q", leases: [{ task: 1, leese: 2 }] };
    assert.throws(
      () => fromWire(verbs["queue.ack"].request, ack),
      /leases\.0\.leese is not a field of this request.*lease/,
    );
  });

  test("bytes and bigints in a response are converted at any depth", () => {
    const answer = {
      tasks: [{ payload: Buffer.from("a"), priority: 2n ** 60n, at: 1, none: null }],
      ok: true,
    };
    assert.deepEqual(toWire(answer), {
      tasks: [{ payload: "YQ==", priority: String(2n ** 60n), at: 1, none: null }],
      ok: true,
    });
  });
});
