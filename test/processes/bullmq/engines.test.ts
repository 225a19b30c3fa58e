/** Every scenario observes the same on the real BullMQ and on each engine of Truba. */
import assert from "node:assert/strict";
import { after, before, mock, suite, test } from "node:test";
import { assertObserves, recordOf } from "../../bullmq/comparison.ts";
import { knownDifferences } from "../../bullmq/known-differences.ts";
import type { Observation } from "../../bullmq/observation.ts";
import { noRedis, onRedis } from "../../bullmq/redis-system.ts";
import { scenarios } from "../../bullmq/scenario-list.ts";
import type { Scenario, System } from "../../bullmq/stage.ts";
import { engines } from "../../bullmq/truba-systems.ts";
import { Usage } from "../../bullmq/usage.ts";

suite("truba/bullmq behaves like BullMQ", { skip: noRedis, concurrency: true }, () => {
  const usage = new Usage();
  const records = new Map<Scenario, Promise<Observation[]>>();
  let bullmq: System;
  before(async () => (bullmq = usage.watch(await onRedis())));
  after(async () => {
    mock.restoreAll();
    await bullmq[Symbol.asyncDispose]();
  });

  function expected(scenario: Scenario): Promise<Observation[]> {
    const record = records.get(scenario) ?? recordOf(scenario, bullmq);
    records.set(scenario, record);
    return record;
  }

  for (const { where, start, skip } of engines)
    suite(where, { skip, concurrency: 1 }, () => {
      let truba: System;
      before(async () => (truba = await start()));
      after(() => truba[Symbol.asyncDispose]());
      for (const [title, scenario] of Object.entries(scenarios))
        test(title, async () => assertObserves(scenario, truba, await expected(scenario)));
      for (const [title, difference] of Object.entries(knownDifferences))
        test(`unlike in BullMQ, ${title}`, async () => {
          const scenario: Scenario = async (s) => void s.see(title, await difference.play(s));
          const both = [await recordOf(scenario, bullmq), await recordOf(scenario, truba)];
          assert.deepEqual(
            both.map((record) => record[0]?.[1]),
            [difference.bullmq, difference.truba],
          );
        });
    });

  test("the scenarios use every supported member, option and event", async () => {
    for (const scenario of Object.values(scenarios)) usage.noteFields(await expected(scenario));
    assert.deepEqual(usage.unused(), []);
  });
});
