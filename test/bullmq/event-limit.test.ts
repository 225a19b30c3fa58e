/** The front limits the events of its queues, and reports those that a listener misses. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { withTruba } from "../../src/bullmq.ts";
import { open } from "../../src/index.ts";
import { until } from "../support/checks.ts";

suite("the limit on the events of jobs", () => {
  test("is 20,000 for a new or adopted queue, and maxLen only raises it", async () => {
    await using db = await open({ memory: true });
    const { Queue } = withTruba(db);
    await db.queue("native").create();
    for (const [name, maxLen, expected] of [
      ["native", undefined, 20_000],
      ["small", 10, 20_000],
      ["large", 50_000, 50_000],
      ["large", undefined, 50_000],
      ["large", Infinity, 1_000_000],
    ] as const) {
      await new Queue(name, maxLen ? { streams: { events: { maxLen } } } : {}).close();
      assert.equal((await db.queue(name).stats()).maxEvents, expected);
    }
  });

  test("makes QueueEvents emit an error for missed events, but not for older gaps", async () => {
    await using db = await open({ memory: true });
    const { Queue, QueueEvents } = withTruba(db);
    const queue = new Queue("jobs");
    await queue.waitUntilReady();
    const tasks = db.queue("jobs");
    await tasks.alter({ maxEvents: 4 });
    const overflow = async () => {
      await queue.addBulk(Array.from({ length: 10 }, () => ({ name: "drained", data: {} })));
      await queue.drain();
    };
    const complete = async () => {
      await queue.add("kept", {});
      await (await tasks.pop())?.ack();
    };
    await complete();
    await overflow();
    const seen: string[] = [];
    const events = new QueueEvents("jobs")
      .on("completed", () => seen.push("completed"))
      .on("error", ({ message }) => seen.push(message));
    await events.waitUntilReady();
    for (const [index, step] of [complete, overflow, complete].entries()) {
      await step();
      await until(() => seen.length > index);
    }
    await events.close();
    assert.match(
      seen.join(),
      /^completed,[^;]+ missed events after number 15[^;]+;[^,]+,completed$/,
    );
  });
});
