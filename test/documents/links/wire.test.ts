/** The text of messages for plain peers and Truba nodes (docs/reference/documents.md#peers). */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import * as fc from "fast-check";
import {
  type Control,
  controlText,
  decodeMessage,
  decodePlain,
  transactionText,
} from "../../../src/documents/links/wire.ts";
import { isDocumentName } from "../../../src/documents/document-name.ts";
import { isSource } from "../../../src/documents/source-name.ts";
import { countIn } from "../../../src/documents/vector-clock.ts";
import { byRound } from "../../support/round.ts";

const source = fc.oneof(
  fc.constantFrom("a", "__proto__", "constructor", "узел 7", "😀"),
  fc.string({ minLength: 1, maxLength: 20, unit: "grapheme" }).filter(isSource),
);
const count = fc.nat({ max: Number.MAX_SAFE_INTEGER });
const document = fc.constantFrom("default", "a", "A.b_c~d-1");
const vclock = fc
  .array(fc.tuple(source, count), { maxLength: 5 })
  .map((entries) => Object.fromEntries(entries) as Record<string, number>);
const stamp = fc.record({
  ms: fc.nat({ max: 2 ** 48 - 1 }),
  counter: fc.nat({ max: 2 ** 32 - 1 }),
});
const clocks = fc
  .array(fc.tuple(source, fc.record({ clock: stamp, count })), { maxLength: 5 })
  .map((entries) => new Map(entries));
const hash = fc.constantFrom(null, "0".repeat(64));

const control: fc.Arbitrary<Control> = fc.oneof(
  fc.record({
    type: fc.constant("hello" as const),
    version: count,
    source,
    node: count,
    run: fc.string(),
    via: fc.string(),
  }),
  fc.record({ type: fc.constant("direct" as const), sources: fc.array(source) }),
  fc.record({
    type: fc.constant("have" as const),
    documents: fc.array(
      fc.record({
        document,
        source,
        vclock,
        clocks,
        hash,
        alike: fc.array(source),
        open: fc.nat({ max: 16 }),
      }),
    ),
  }),
  fc.constant({ type: "ready" as const }),
  fc.record({ type: fc.constant("want" as const), document, from: vclock }),
  fc.record({
    type: fc.constant("refuse" as const),
    document,
    code: fc.string(),
    text: fc.string(),
    retryMs: count,
  }),
  fc.record({
    type: fc.constant("base" as const),
    document,
    part: fc.constant(1),
    parts: fc.integer({ min: 1, max: 9 }),
    text: fc.string(),
  }),
  fc.record({ type: fc.constant("ping" as const), at: fc.nat() }),
  fc.record({ type: fc.constant("pong" as const), at: fc.nat(), wallMs: fc.nat() }),
);

suite("link message encoding", () => {
  test("a transaction round-trips through both the plain and the Truba decoder", async () => {
    const payload = fc.string({ unit: "grapheme" });
    await fc.assert(
      fc.property(source, count, payload, document, (from, id, text, name) => {
        const transaction = { source: from, id, payload: text };
        assert.deepEqual(decodePlain(transactionText(transaction)), {
          transactions: [transaction],
        });
        assert.deepEqual(decodeMessage(`[${transactionText(transaction, name)}]`), {
          kind: "transactions",
          transactions: [{ document: name, transaction }],
        });
      }),
    );
  });

  test("control messages round-trip, including names such as __proto__", async () => {
    await fc.assert(
      fc.property(control, (given) => {
        // Generated objects have no prototype.
        const plain = structuredClone(given);
        assert.deepEqual(decodeMessage(controlText(given)), { kind: "control", control: plain });
      }),
    );
  });

  test("the decoders report a problem instead of throwing on arbitrary input", async () => {
    const member = fc.constantFrom("Source", "Id", "Payload", "Document", "type", "documents");
    const junk = fc.letrec((tie) => ({
      value: fc.oneof(
        { depthSize: "small" },
        fc.constantFrom(null, 0, -1, 1e300, "", "have", "want", true),
        fc.array(tie("value"), { maxLength: 3 }),
        fc.dictionary(member, tie("value"), { maxKeys: 4 }),
      ),
    }));
    await fc.assert(
      fc.property(
        fc.oneof(
          fc.string(),
          junk.value.map((value) => JSON.stringify(value)),
        ),
        (text) => {
          const { kind } = decodeMessage(text);
          assert.ok(["transactions", "control", "unknown", "broken"].includes(kind));
          const { transactions, problem } = decodePlain(text);
          for (const { id } of transactions) assert.ok(Number.isSafeInteger(id) && id >= 0);
          if (transactions.length === 0 && text !== "[]") assert.notEqual(problem, undefined);
        },
      ),
      { numRuns: byRound({ short: 200, long: 2_000 }) },
    );
  });

  test("a lone surrogate becomes U+FFFD in a payload and is rejected in a source name", () => {
    const { transactions } = decodePlain('{"Source":"p","Id":1,"Payload":"a\\ud800b"}');
    assert.equal(transactions[0]?.payload, "a\ufffdb");
    assert.equal(decodePlain('{"Source":"\\ud800","Id":1,"Payload":""}').transactions.length, 0);
  });

  test("deeply nested messages do not overflow the stack (P8)", () => {
    const deep = "[".repeat(byRound({ short: 200_000, long: 4_000_000 }));
    assert.equal(decodeMessage(deep).kind, "broken");
    assert.equal(decodeMessage(deep + "]".repeat(deep.length)).kind, "broken");
  });

  test("validates the length and characters of source names and document names", () => {
    assert.ok(isSource("ы".repeat(64)));
    for (const wrong of ["", "ы".repeat(65), "a\n", "a\u0000", "a\u007f", 3, null])
      assert.ok(!isSource(wrong));
    assert.ok(isDocumentName("A".repeat(128)));
    for (const wrong of ["", "A".repeat(129), "a/b", "a b", "ы", 3])
      assert.ok(!isDocumentName(wrong));
  });

  test("countIn returns 0 for a missing source, even one named like an Object property", () => {
    for (const name of ["a", "constructor", "toString", "__proto__"]) {
      assert.equal(countIn({}, name), 0);
      assert.equal(countIn(JSON.parse(`{"${name}":3}`) as Record<string, number>, name), 3);
    }
  });
});
