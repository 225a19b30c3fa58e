/** The warnings about definitions that do not have the effect that their program expects. */
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { json, queue, session } from "../../src/client/definitions.ts";
import { ways, world } from "./ways.ts";

function warningsOf(t: TestContext): () => string[] {
  const { mock } = t.mock.method(console, "warn", () => {});
  return () => mock.calls.map((call) => String(call.arguments[0]));
}

for (const way of ways)
  test(`create warns once of settings that it leaves unchanged ${way}`, async (t) => {
    await using here = await world(way);
    const { db } = here;
    const warnings = warningsOf(t);
    const first = queue("jobs", {
      result: json(),
      priorities: { min: 0, max: 5 },
      rate: { max: 5 },
      deadLetter: true,
      maxSize: 10,
      maxPayload: 100,
      dedupWindow: "1m",
      maxEvents: 100,
      maxLosses: 0,
      keepValues: false,
    });
    const kind = session("orders", { delay: "1500ms", spread: 0, silence: "1m", repeats: 3 });
    for (let time = 0; time < 2; time++) {
      await db.queue(first).create();
      await db.queue("kept", { keepDead: { count: 5 } }).create();
      await db.sessions(kind).create();
      await db.queue("jobs").alter({ concurrency: 2 });
    }
    assert.deepEqual(warnings(), []);
    const changed = db.queue("jobs", { maxDeliveries: 1, maxSize: 10 });
    for (let time = 0; time < 2; time++) await changed.create();
    await db.sessions("orders", { repeats: 5 }).create();
    assert.equal(warnings().length, 2);
    assert.match(
      String(warnings()[0]),
      /"jobs".*: maxDeliveries is 20 instead of 1; .*alter: true/,
    );
    assert.match(String(warnings()[1]), /"orders".*: maxRepeats is 3 instead of 5; .*alter: true/);
  });
