/** The warnings about definitions that do not have the effect that their program expects. */
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { test, type TestContext } from "node:test";
import { z } from "zod";
import { json, queue, session } from "../../src/client/definitions.ts";
import { until } from "../support/checks.ts";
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

test("a worker warns once of a schema that generates a default, but not of a constant one", async (t) => {
  await using here = await world("in process");
  const { db } = here;
  const warnings = warningsOf(t);
  let handled = 0;
  for (const [name, id] of [
    ["constant", () => "a"],
    ["random", () => randomUUID()],
  ] as const) {
    const schema = z.object({ id: z.string().default(id) });
    const jobs = db.queue(name, { schema });
    const orders = db.sessions(name, { record: schema });
    await Promise.all([jobs.create(), orders.create()]);
    await Promise.all([jobs.pushMany([{}, {}]), orders.start({}), orders.start({})]);
    jobs.work(() => {
      handled++;
    });
    orders.handle(() => (handled++, { delete: true }));
  }
  await until(() => handled === 8);
  assert.deepEqual(
    warnings()
      .map((text) => String(/the schema of (.*) generates a value/.exec(text)?.[1]))
      .sort(),
    ['queue "random"', 'session kind "random"'],
  );
});

test("json() warns once for each definition to which a Date is written", async (t) => {
  await using here = await world("in process");
  const { db } = here;
  const warnings = warningsOf(t);
  const at = new Date(0);
  const converting = db.queue("converting", { schema: z.object({ at: z.coerce.date() }) });
  const stamps = db.queue("stamps", { result: json<string>() });
  await Promise.all([converting.create(), stamps.create(), db.queue("dated").create()]);
  await converting.push({ at });
  await stamps.push({ at });
  await (await stamps.pop())?.ack({ result: at });
  await db.queue("dated", { schema: json() }).push({ at: at.toISOString() });
  assert.deepEqual(warnings(), []);

  for (const _ of [1, 2]) await db.queue("dated", { schema: json() }).push({ list: [{ at }] });
  await db.workflows("dated", { input: json<Date>() }).start(at);
  assert.equal(warnings().length, 2);
  assert.match(String(warnings()[0]), /queue "dated": field "at" is a Date.*string.*toISOString/);
  assert.match(String(warnings()[1]), /workflow "dated": the value is a Date/);
});
