/** A response that arrives late does not prove that the worker still holds its run. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { silentLogger } from "../../../src/base/logger.ts";
import { SeededRandom } from "../../../src/base/seeded-random.ts";
import { delay } from "../../../src/base/time/clock.ts";
import { VirtualClock } from "../../../src/base/time/virtual-clock.ts";
import { Truba } from "../../../src/client/truba.ts";
import { keepAlive, openNode, stopNode } from "../../support/node-builder.ts";
import { WorkerProcess } from "./random/random-process.ts";

test("a worker starts no step after it has lost the run during a write", async () => {
  using _ = keepAlive();
  const clock = new VirtualClock();
  const node = await openNode({ clock });
  const process = new WorkerProcess(node, clock, {
    delivered() {},
    write: (_requests, send) => send().finally(() => delay(clock, 1_000)),
  });
  const seams = { clock: process.clock, random: new SeededRandom(1), logger: silentLogger };
  const runs = new Truba(process.channel, seams).workflows("w");
  const ran: string[] = [];
  try {
    runs.work(async (ctx) => {
      for (const name of ["reserve", "pay"]) await ctx.step(name, () => ran.push(name));
    });
    await runs.start(undefined, { id: "r" });
    await clock.advance(500);
    await runs.remove("r");
    await clock.advance(5_000);
    assert.deepEqual(ran, ["reserve"]);
  } finally {
    process.kill();
    await stopNode(node);
  }
});
