/** The quick tier's share of the comparison. test/processes/bullmq/engines.test.ts has all of it. */
import { after, before, suite, test } from "node:test";
import { assertObserves, recordOf } from "./comparison.ts";
import { noRedis, onRedis } from "./redis-system.ts";
import { adding } from "./scenarios/adding.ts";
import { failing } from "./scenarios/failing.ts";
import type { System } from "./stage.ts";
import { inDirectory } from "./truba-systems.ts";

suite("truba/bullmq in a directory behaves like BullMQ", { skip: noRedis }, () => {
  let bullmq: System;
  let truba: System;
  before(async () => ([bullmq, truba] = await Promise.all([onRedis(), inDirectory()])));
  after(() => Promise.all([bullmq, truba].map((system) => system[Symbol.asyncDispose]())));

  for (const [title, scenario] of Object.entries({ ...adding, ...failing }))
    test(title, async () => assertObserves(scenario, truba, await recordOf(scenario, bullmq)));
});
