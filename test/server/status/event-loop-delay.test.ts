import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { EventLoopDelay } from "../../../src/server/status/event-loop-delay.ts";

test("an idle process is sampled less often, and a long block is still seen", async (t) => {
  const delay = new EventLoopDelay();
  delay.start();
  t.after(() => delay.stop());
  const samplesIn = async (ms: number) => {
    delay.take();
    await sleep(ms);
    return delay.read(({ count }) => count);
  };
  let tries = 0;
  while ((await samplesIn(500)) > 6) assert.ok(++tries < 20, "the timer has not slowed down");
  for (const endMs = performance.now() + 350; performance.now() < endMs;);
  await sleep(1);
  assert.ok(delay.take().maxMs >= 140);
  assert.ok((await samplesIn(500)) > 6, "the timer has not sped up");
});
