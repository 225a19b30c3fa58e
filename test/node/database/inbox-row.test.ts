/** Converts pushes to inbox rows and back. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import * as fc from "fast-check";
import { SeededRandom } from "../../../src/base/seeded-random.ts";
import type { InboxPush } from "../../../src/log/database/inbox.ts";
import { type Operation, OperationWriter } from "../../../src/machines/operation.ts";
import { detached } from "../../../src/machines/owner.ts";
import { operationOf } from "../../../src/node/requests/request-operation.ts";
import { maxLevel, minLevel } from "../../../src/base/feature-level.ts";
import { claimsOf } from "../../../src/node/database/inbox-entries.ts";
import {
  type LogFacts,
  inboxPushOf,
  operationOfPush,
} from "../../../src/node/database/inbox-row.ts";
import type { AnyRequest } from "../../../src/protocol/verbs/requests.ts";
import { byRound } from "../../support/round.ts";

const id = "0123abcd-0000-4000-8000-000000000000";
const log = { partitionsCount: 1, level: maxLevel };
const plain = inboxPushOf(
  { verb: "queue.push", request: { queue: "q", payload: Buffer.of(1) } },
  id,
  log,
);

const name = fc.stringMatching(/^[a-z"'\\.]{1,12}$/);
const bytes = fc.uint8Array({ maxLength: 20 });
const label = fc.string({ unit: "grapheme", minLength: 1, maxLength: 3 });
const ms = fc.integer({ min: 1, max: 1e9 });
const priority = fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n });
const options = { queue: name, priority, delayMs: ms, expiryMs: ms, dedup: label, group: label };
const requests: fc.Arbitrary<AnyRequest> = fc.oneof(
  fc
    .record({ ...options, payload: bytes }, { requiredKeys: ["queue", "payload"] })
    .map((request) => ({ verb: "queue.push", request }) as const),
  fc
    .record(
      { ...options, payloads: fc.array(bytes, { minLength: 1 }) },
      { requiredKeys: ["queue", "payloads"] },
    )
    .map((request) => ({ verb: "queue.pushmany", request }) as const),
  fc
    .record(
      { kind: name, afterMs: ms, data: bytes, tag: name },
      { requiredKeys: ["kind", "afterMs"] },
    )
    .map((request) => ({ verb: "session.new", request }) as const),
  fc
    .record(
      { workflow: name, id: name, input: fc.json(), version: ms, create: fc.boolean() },
      { requiredKeys: ["workflow"] },
    )
    .map((request) => ({ verb: "workflow.start", request }) as const),
);

function encoded(operation: Operation): string {
  const writer = new OperationWriter();
  writer.write(operation, undefined);
  return `${operation.slot} ${writer.take().toString("hex")}`;
}

const malformed: readonly (readonly [Partial<InboxPush>, RegExp])[] = [
  [{ verb: "queue.delete" }, /^NOTSUPPORTED verb is "queue.delete"/],
  [{ target: "two words" }, /^BAD\w+ .*two words/],
  [{ payload: undefined }, /^BADVALUE .*no payload/],
  [{ options: "{" }, /^BADVALUE the row is malformed/],
  [{ options: '{"priority":"high"}' }, /^BADVALUE the row is malformed/],
  [{ options: '{"delayMs":"soon"}' }, /^BADVALUE .*delayMs/],
  [{ options: '{"dedup":7}' }, /^BADVALUE /],
  [{ verb: "queue.pushmany", payload: Buffer.of(9, 0, 0, 0, 1) }, /^BADVALUE .*cut short/],
  [{ verb: "queue.pushmany", payload: Buffer.of(1) }, /^BADVALUE the row is malformed/],
  [{ verb: "workflow.start", target: "workflow w" }, /^BADJSON input is not JSON/],
  [{ verb: "queue.pushmany", payload: Buffer.of() }, /^BADVALUE /],
];

function claimed(pushes: readonly InboxPush[], facts: LogFacts = log) {
  const rows = pushes.map((push, index) => ({ ...push, number: index + 1, wasRefused: false }));
  return claimsOf(rows, {
    ...facts,
    random: new SeededRandom(1),
  });
}

function sameOperation(asked: AnyRequest): void {
  const direct = operationOf(asked, { owner: detached, tag: "0123abcd" });
  assert.equal(encoded(operationOfPush(inboxPushOf(asked, id, log), log)), encoded(direct));
}

suite("inbox rows", () => {
  test("a run whose group is not its tag needs one partition, and a finished upgrade", () => {
    const request = { workflow: "w", id: "order-7", group: "ann" };
    const asked = { verb: "workflow.start", request } as const;
    const row = inboxPushOf(asked, id, log);
    assert.equal(claimed([row]).claims.length, 1);
    for (const [facts, code] of [
      [{ ...log, partitionsCount: 4 }, "BADVALUE"],
      [{ ...log, level: minLevel }, "NOTSUPPORTED"],
    ] as const) {
      assert.throws(() => inboxPushOf(asked, id, facts), { code });
      const { claims, invalid } = claimed([row], facts);
      assert.deepEqual([claims, invalid.map(({ error }) => error.split(" ")[0])], [[], [code]]);
    }
  });

  test("an inbox row encodes to the same operation as its original request", async () => {
    await fc.assert(fc.property(requests, sameOperation), {
      numRuns: byRound({ short: 50, long: 300 }),
    });
  });

  test("rows with the verbs of earlier releases encode to the same operations", () => {
    const payload = Buffer.of(1);
    const stored: readonly (readonly [string, AnyRequest])[] = [
      ["queue.push", { verb: "queue.push", request: { queue: "q", payload } }],
      ["queue.pushkey", { verb: "queue.push", request: { queue: "q", payload, key: "k" } }],
      ["queue.pushmany", { verb: "queue.pushmany", request: { queue: "q", payloads: [payload] } }],
      ["workflow.start", { verb: "workflow.start", request: { workflow: "w", input: "1" } }],
    ];
    for (const [verb, asked] of stored) {
      const row = inboxPushOf(asked, id, log);
      assert.equal(
        encoded(operationOfPush({ ...row, verb }, log)),
        encoded(operationOfPush(row, log)),
      );
    }
  });

  test("a malformed inbox row is rejected with a reason, and the other rows are claimed", () => {
    for (const [part, reason] of malformed) {
      const { claims, invalid } = claimed([plain, { ...plain, ...part }, plain]);
      assert.match(invalid[0]?.error ?? JSON.stringify(part), reason);
      assert.deepEqual(
        claims[0]?.rows.map(({ number }) => number),
        [1, 3],
      );
    }
  });

  test("an inbox row with arbitrary options is rejected or encoded, and never throws", async () => {
    const names = [
      ...Object.keys(options),
      "atMs",
      "traceparent",
      "tag",
      "data",
      "afterMs",
      "detached",
      "id",
      "parent",
      "version",
    ];
    const verb = fc.constantFrom("queue.push", "session.new", "workflow.start");
    const given = fc.oneof(
      fc.jsonValue(),
      fc.dictionary(fc.constantFrom(...names), fc.jsonValue(), { maxKeys: 1 }),
    );
    const part = fc.record({
      verb,
      payload: fc.constantFrom(plain.payload, undefined),
      options: given.map((value) => JSON.stringify(value)),
    });
    const isHandled = (each: Partial<InboxPush>): void => {
      const { claims, invalid } = claimed([{ ...plain, ...each }]);
      assert.equal(claims.length + invalid.length, 1);
    };
    await fc.assert(fc.property(part, isHandled), {
      numRuns: byRound({ short: 200, long: 2_000 }),
    });
  });
});
