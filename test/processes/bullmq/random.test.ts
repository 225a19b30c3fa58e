/** Random calls leave the same jobs in BullMQ and in Truba. The engines take turns with the seeds. */
import { after, before, suite, test } from "node:test";
import { assertObserves, recordOf } from "../../bullmq/comparison.ts";
import { randomCalls } from "../../bullmq/random-calls.ts";
import { noRedis, onRedis } from "../../bullmq/redis-system.ts";
import type { System } from "../../bullmq/stage.ts";
import { engines } from "../../bullmq/truba-systems.ts";

const firstSeed = Number(process.env["SEED"] ?? 1);
const seeds = Array.from({ length: Number(process.env["SEEDS"] ?? 6) }, (_, at) => firstSeed + at);

for (const [turn, { where, start, skip }] of engines.entries())
  suite(`random calls of BullMQ ${where}`, { skip: noRedis || skip, concurrency: 2 }, () => {
    let bullmq: System;
    let truba: System;
    before(async () => ([bullmq, truba] = await Promise.all([onRedis(), start()])));
    after(() => Promise.all([bullmq, truba].map((system) => system[Symbol.asyncDispose]())));

    for (const seed of seeds.filter((each) => each % engines.length === turn))
      test(`both agree after each call with SEED=${seed} SEEDS=1`, async () => {
        const scenario = randomCalls({ seed, steps: 80 });
        await assertObserves(scenario, truba, await recordOf(scenario, bullmq));
      });
  });
