import assert from "node:assert/strict";
import { suite, test } from "node:test";
import * as fc from "fast-check";
import { TrubaError } from "../../src/base/errors.ts";
import { decodeMessage, encodeMessage, messageBytes } from "../../src/raft/message-codec.ts";
import { type Message, messageTypes } from "../../src/raft/vocabulary.ts";
import { byRound } from "../support/round.ts";

/** Generates objects with the usual prototype, so that they compare equal to decoded ones. */
function plain<T>(fields: { [K in keyof T]: fc.Arbitrary<T[K]> }): fc.Arbitrary<T> {
  return fc.record<T>(fields, { noNullPrototype: true });
}

const number = fc.maxSafeNat();
const ids = fc.array(fc.integer({ min: 1, max: 1_000 }), { maxLength: 7 });
const entry = plain({
  index: number,
  term: number,
  kind: fc.constantFrom(0 as const, 1 as const),
  data: fc.uint8Array({ maxLength: 200 }).map((bytes) => Buffer.from(bytes)),
});
const snapshot = plain({
  index: number,
  term: number,
  configurationIndex: number,
  configuration: plain({
    voters: ids,
    outgoing: ids,
    learners: ids,
    learnersNext: ids,
    autoLeave: fc.boolean(),
  }),
});
const message: fc.Arbitrary<Message> = plain({
  type: fc.constantFrom(...Object.values(messageTypes)),
  from: number,
  to: number,
  term: number,
  index: number,
  logTerm: number,
  commit: number,
  commitTerm: number,
  entries: fc.array(entry, { maxLength: 5 }),
  reject: fc.boolean(),
  rejectHint: number,
  context: number,
  trimLimit: number,
  snapshot: fc.option(snapshot, { nil: undefined }),
});

/** Asserts that the bytes either round-trip as a message or cause a TrubaError. */
function assertValidOrRejected(bytes: Buffer): void {
  let decoded: Message;
  try {
    decoded = decodeMessage(bytes);
  } catch (error) {
    assert.ok(error instanceof TrubaError, String(error));
    return;
  }
  assert.deepEqual(encodeMessage(decoded), bytes);
}

suite("Raft message encoding", () => {
  test("every Raft message round-trips", async () => {
    await fc.assert(
      fc.property(message, (one) => {
        const bytes = encodeMessage(one);
        assert.equal(bytes.length, messageBytes(one));
        assert.deepEqual(decodeMessage(bytes), one);
      }),
      { numRuns: byRound({ short: 100, long: 500 }) },
    );
  });

  test("decoded entry data is a view into the frame, not a copy", async () => {
    const one = await fc.sample(
      message.filter(({ entries }) => (entries[0]?.data.length ?? 0) > 0),
      { numRuns: 1 },
    );
    for (const each of one) {
      const bytes = encodeMessage(each);
      assert.equal(decodeMessage(bytes).entries[0]?.data.buffer, bytes.buffer);
    }
  });

  test("a truncated, extended or altered message is rejected or decodes to a valid message", async () => {
    await fc.assert(
      fc.property(message, fc.nat(), fc.nat({ max: 255 }), (one, place, value) => {
        const bytes = encodeMessage(one);
        assertValidOrRejected(bytes.subarray(0, place % bytes.length));
        assertValidOrRejected(Buffer.concat([bytes, Buffer.of(value)]));
        const changed = Buffer.from(bytes);
        changed[place % bytes.length] = value;
        assertValidOrRejected(changed);
      }),
      { numRuns: byRound({ short: 200, long: 2_000 }) },
    );
  });

  test("random bytes are rejected or decode to a valid message", async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 300 }), (bytes) => {
        const garbage = Buffer.from(bytes);
        assertValidOrRejected(garbage);
        if (garbage.length > 8) {
          garbage.set([1, 2, 0, 0]);
          assertValidOrRejected(garbage);
        }
      }),
      { numRuns: byRound({ short: 200, long: 2_000 }) },
    );
  });

  test("rejects a message of an unknown version with DATAVERSION", () => {
    const bytes = Buffer.alloc(88);
    bytes[0] = 2;
    assert.throws(() => decodeMessage(bytes), { code: "DATAVERSION", message: /version 2/ });
  });
});
