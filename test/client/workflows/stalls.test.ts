import assert from "node:assert/strict";
import { test } from "node:test";
import { SeededRandom } from "../../../src/base/seeded-random.ts";
import { Truba } from "../../../src/client/truba.ts";
import { workflow } from "../../../src/index.ts";
import { WorkerProcess } from "./random/random-process.ts";
import { sampleWorld } from "./stored-workflow.ts";

test("a worker whose log time lags starts no step of a delivery that it reads too late", async () => {
  await using opened = await sampleWorld();
  const { clock, node } = opened.world;
  const definition = workflow("w", { silence: "3s" });
  const process: WorkerProcess = new WorkerProcess(node, clock, {
    delivered: () => process.stall(),
    write: (_requests, send) => send(),
  });
  const channel = { ...process.channel, serverNowMs: () => process.channel.serverNowMs() - 900 };
  const ran: string[] = [];
  const work = (db: Truba, name: string) =>
    db.workflows(definition).work({ onError() {} }, (ctx) => ctx.step("a", () => ran.push(name)));
  work(new Truba(channel, { clock: process.clock, random: new SeededRandom(3) }), "stalled");
  await opened.db.workflows(definition).start();
  await clock.advance(100);
  work(opened.db, "successor");
  await clock.advance("3s");
  process.resume();
  await clock.advance("1s");
  process.kill();
  assert.deepEqual(ran, ["successor"]);
});
