/** What a client remembers in order to check the pushes in SQL transactions. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { limits } from "../../../src/base/limits.ts";
import { SystemClock } from "../../../src/base/time/system-clock.ts";
import { PushLimits } from "../../../src/client/queues/push-limits.ts";
import { LocalChannel } from "../../../src/node/local-channel.ts";
import { TestNode } from "../test-node.ts";

test("a client remembers the limits of only so many queues", async (t) => {
  await using node = await TestNode.start({ gateway: false });
  const clock = new SystemClock();
  const channel = new LocalChannel(node.node, clock, () => Promise.resolve());
  const names = Array.from({ length: limits.unusedQueuesKeptCount + 1 }, (_, at) => `tenant-${at}`);
  const priorities = { implementation: "priority" } as const;
  await Promise.all(names.map((queue) => channel.call("queue.create", { queue, ...priorities })));
  const pushLimits = new PushLimits({ channel, clock });
  const reads = t.mock.method(channel, "call").mock;
  const check = (queue: string) =>
    pushLimits.check(
      { verb: "queue.push", request: { queue, priority: 1, payload: new Uint8Array() } },
      { implementation: "fifo" },
    );
  await check("tenant-0");
  await check("tenant-0");
  assert.equal(reads.callCount(), 1);
  for (const queue of [...names, "tenant-0"]) await check(queue);
  assert.equal(reads.callCount(), names.length + 1);
  await channel.close();
});
