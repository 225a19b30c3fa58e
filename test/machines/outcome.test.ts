import assert from "node:assert/strict";
import { suite, test } from "node:test";
import * as fc from "fast-check";
import { AssertionError } from "../../src/base/assert.ts";
import { errorCodes } from "../../src/base/errors.ts";
import {
  type Outcome,
  abortReason,
  done,
  errorOutcome,
  recordStatuses,
  sessionStatuses,
} from "../../src/machines/outcome.ts";
import { decodeOutcome, encodeOutcome } from "../../src/machines/outcome-codec.ts";
import { byRound } from "../support/round.ts";

const version = fc.integer({ min: 0, max: Number.MAX_SAFE_INTEGER });
const code = fc.constantFrom(...errorCodes);
const text = fc.string({ unit: "grapheme", maxLength: 200 });

/** Generates outcomes of one kind as plain objects, like those that the decoder returns. */
function outcomes(kind: Outcome["kind"], fields: Record<string, fc.Arbitrary<unknown>>) {
  return fc.record(fields).map((drawn) => ({ kind, ...drawn }) as Outcome);
}

const flat = fc.oneof(
  outcomes("record", { status: fc.constantFrom(...recordStatuses), version }),
  // A stored read has no value.
  fc.constant<Outcome>({ kind: "value", version: 0, value: undefined }),
  fc.tuple(code, text, fc.option(fc.nat(), { nil: undefined })).map((all) => errorOutcome(...all)),
  outcomes("aborted", { index: fc.integer({ min: 0, max: 65_535 }), code, text }),
  fc.oneof(
    outcomes("queue", { changed: fc.boolean() }),
    outcomes("pushed", { task: version, duplicate: fc.boolean() }),
    outcomes("settled", {
      settled: fc.nat(),
      lost: fc.array(version, { maxLength: 20 }),
      leaseEndsAtMs: version,
    }),
    outcomes("count", { count: version }),
    outcomes("integer", { value: fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }) }),
  ),
  outcomes("session", {
    status: fc.constantFrom(...sessionStatuses),
    session: fc.constantFrom("{a}0000000000000001", "{tag of some length}00000000000000ff"),
    epoch: version,
    dueAtMs: version,
    recordsCount: version,
    bytes: version,
  }),
  fc.constant<Outcome>(done),
);
const group = outcomes("group", { outcomes: fc.array(flat, { maxLength: 30 }) });

function hex(outcome: Outcome): string {
  return encodeOutcome(outcome).toString("hex");
}

function reason(outcome: Outcome): string | undefined {
  return abortReason(outcome)?.code;
}

suite("encoding of outcomes", () => {
  test("every kind of outcome round-trips", async () => {
    await fc.assert(
      fc.property(fc.oneof(flat, group), (outcome) => {
        assert.deepEqual(decodeOutcome(encodeOutcome(outcome)), outcome);
      }),
      { numRuns: byRound({ short: 200, long: 1_000 }) },
    );
  });

  test("does not store the value that a read returned", () => {
    const outcome: Outcome = { kind: "value", version: 9, value: Buffer.from("secret") };
    assert.equal(encodeOutcome(outcome).length, 1);
  });

  test("rejects a stored outcome that is truncated or has trailing bytes", async () => {
    await fc.assert(
      fc.property(fc.oneof(flat, group), (outcome) => {
        const bytes = encodeOutcome(outcome);
        assert.throws(() => decodeOutcome(Buffer.concat([bytes, Buffer.of(0)])), AssertionError);
        if (bytes.length > 1) assert.throws(() => decodeOutcome(bytes.subarray(0, -1)));
      }),
    );
  });

  test("the encoding of stored outcomes, which checkpoints contain, does not change", () => {
    assert.equal(
      hex({ kind: "record", status: "created", version: 1 }),
      "0100000000000000f03f".padEnd(20, "0"),
    );
    assert.equal(hex({ kind: "record", status: "conflict", version: 0 }), "01060000000000000000");
    assert.equal(hex({ kind: "group", outcomes: [done] }), "03010006");
    assert.equal(
      hex({ kind: "aborted", index: 2, code: "EXISTS", text: "é" }),
      "040200064558495354530200c3a9",
    );
    assert.equal(hex(errorOutcome("ERR", "x")), "0503455252010078");
    assert.equal(hex(errorOutcome("ERR", "x", 2)), "07000000000000004003455252010078");
  });

  test("only failed conditions and errors abort a group", () => {
    const statuses = recordStatuses.map((status) => reason({ kind: "record", status, version: 3 }));
    assert.deepEqual(statuses, [
      undefined,
      undefined,
      undefined,
      undefined,
      "EXISTS",
      "NOTFOUND",
      "VERSIONCONFLICT",
      undefined,
    ]);
    assert.equal(reason({ kind: "settled", settled: 1, lost: [7], leaseEndsAtMs: 0 }), "LEASELOST");
    assert.equal(reason({ kind: "settled", settled: 2, lost: [], leaseEndsAtMs: 0 }), undefined);
    assert.equal(reason(errorOutcome("TOOLARGE", "too large")), "TOOLARGE");
    assert.equal(reason({ kind: "value", version: 0, value: undefined }), undefined);
    assert.equal(reason(done), undefined);
  });
});
