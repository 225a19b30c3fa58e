/** The short form of the events within a map. */
import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { encodeCompact } from "../../src/protocol/compact-event.ts";
import {
  decodeEvent,
  decodeHistory,
  encodeEvent,
  type HistoryEvent,
} from "../../src/protocol/workflow-history.ts";
import { must } from "../../src/base/assert.ts";

const error = { name: "Error", message: "declined" };
const facts = {
  occurrence: 1,
  rules: 3,
  scope: "scope 1 pay/ann",
  type: "step",
  name: "pay/ann/send",
} as const;
const earlier: HistoryEvent[] = [
  { type: "scope", name: "pay", occurrence: 1, atMs: 1_000, rules: 3, event: "begun", items: 1 },
  {
    ...facts,
    type: "item",
    name: "pay/ann",
    scope: "scope 1 pay",
    atMs: 1_002,
    event: "done",
    cause: -1,
  },
  { ...facts, atMs: 1_010, startedAtMs: 1_003, event: "attempt", untilMs: 2_000, cause: 1, error },
  { ...facts, atMs: 9_010, event: "error", omitted: 8, error },
  { ...facts, atMs: 9_500, event: "done", hasUndo: true, value: "" },
];

test("stored compact records decode to their events", () => {
  const records = [
    '{"format":1}',
    encodeEvent(must(earlier[0])),
    '[0,5,0,"/ann",2,-1]',
    '[1,1,2,"/send",8,0,-7,"",{"untilMs":2000,"error":{"name":"Error","message":"declined"}}]',
    '[2,4,2,"",8000,"","","",{"omitted":8,"error":2}]',
    '[3,5,2,"",490,"","",1,"",""]',
  ].map((text) => Buffer.from(text));
  assert.deepEqual(decodeHistory(records).events, earlier);
  assert.throws(() => decodeHistory([must(records[0]), must(records[2])]), { code: "DATAVERSION" });
});

test("a compact event decodes like its full form, whatever its base is", async () => {
  const events = fc.record(
    {
      event: fc.constantFrom("begun", "attempt", "error", "done"),
      type: fc.constantFrom("step", "undo", "scope", "item"),
      name: fc.string({ maxLength: 2 }).map((suffix) => facts.name + suffix),
      occurrence: fc.constantFrom(1, 2),
      scope: fc.constantFrom(facts.scope, "scope 2 other"),
      atMs: fc.nat(),
      rules: fc.constant(3),
      cause: fc.integer({ min: -1, max: 4 }),
      startedAtMs: fc.nat(),
      hasUndo: fc.constant(true as const),
      error: fc.constantFrom(error, { ...error, code: "7" }),
    },
    { requiredKeys: ["event", "type", "name", "occurrence", "scope", "atMs", "rules"] },
  );
  const values = fc.constantFrom(undefined, '""', "null", '[{"value":1}]');
  const property = fc.property(events, values, fc.nat(4), (event, value, place) =>
    assert.deepEqual(
      decodeEvent(must(encodeCompact(event, value, { place, earlier })), earlier),
      decodeEvent(encodeEvent(event as HistoryEvent, value), []),
    ),
  );
  await fc.assert(property, { seed: 1, numRuns: 300 });
});
