/** Every scenario observes the same on the real BullMQ 5 and 6, and on each engine of Truba. */
import assert from "node:assert/strict";
import { after, before, mock, suite, test } from "node:test";
import { assertObserves, recordOf } from "../../bullmq/comparison.ts";
import { knownDifferences } from "../../bullmq/known-differences.ts";
import type { Observation } from "../../bullmq/observation.ts";
import { noRedis, onRedis } from "../../bullmq/redis-system.ts";
import { scenarios } from "../../bullmq/scenario-list.ts";
import { repeatables } from "../../bullmq/scenarios/repeatables.ts";
import type { Scenario, System } from "../../bullmq/stage.ts";
import { engines } from "../../bullmq/truba-systems.ts";
import { Usage } from "../../bullmq/usage.ts";

/** Its observations of the type `paused` hold only for version 6. */
const pausedCounts = "the counts agree with the states, also while paused";

suite("truba/bullmq behaves like BullMQ", { skip: noRedis, concurrency: true }, () => {
  const usage = new Usage();
  const records = { 5: new Map<Scenario, Promise<Observation[]>>(), 6: new Map() };
  let bullmq: Record<5 | 6, System>;
  before(
    async () => (bullmq = { 5: usage.watch(await onRedis(5)), 6: usage.watch(await onRedis()) }),
  );
  after(async () => {
    mock.restoreAll();
    for (const system of Object.values(bullmq)) await system[Symbol.asyncDispose]();
  });

  function expected(scenario: Scenario, version: 5 | 6): Promise<Observation[]> {
    const record = records[version].get(scenario) ?? recordOf(scenario, bullmq[version]);
    records[version].set(scenario, record);
    return record;
  }

  for (const { where, start, skip } of engines)
    suite(where, { skip, concurrency: 1 }, () => {
      let truba: System;
      before(async () => (truba = await start()));
      after(() => truba[Symbol.asyncDispose]());
      for (const [title, scenario] of Object.entries(scenarios))
        test(title, async () => {
          const versions = title === pausedCounts ? ([6] as const) : ([6, 5] as const);
          const all = await Promise.all(versions.map((version) => expected(scenario, version)));
          await assertObserves(scenario, truba, ...all);
        });
      for (const [title, scenario] of Object.entries(repeatables))
        test(`as in version 5, ${title}`, async () =>
          assertObserves(scenario, truba, await expected(scenario, 5)));
      for (const [title, difference] of Object.entries(knownDifferences))
        test(`unlike in BullMQ, ${title}`, async () => {
          const scenario: Scenario = async (s) => void s.see(title, await difference.play(s));
          const systems = [bullmq[6], bullmq[5], truba];
          const all = await Promise.all(systems.map((system) => recordOf(scenario, system)));
          assert.deepEqual(
            all.map((record) => record[0]?.[1]),
            [difference.bullmq, difference.bullmq5 ?? difference.bullmq, difference.truba],
          );
        });
    });

  test("the scenarios use every supported member, option and event", async () => {
    for (const scenario of Object.values(scenarios)) usage.noteFields(await expected(scenario, 6));
    for (const scenario of Object.values(repeatables)) await expected(scenario, 5);
    assert.deepEqual(usage.unused(), []);
  });
});
