/** Calls that nobody awaits in between. */
import assert from "node:assert/strict";
import { after, before, suite, test } from "node:test";
import { type Queue, withTruba } from "../../src/bullmq.ts";
import { open, type Truba } from "../../src/index.ts";
import { pluck } from "../support/checks.ts";

suite("truba/bullmq keeps the order of calls", () => {
  let db: Truba;
  before(async () => (db = await open({ memory: true })));
  after(() => db.close());

  const deduplication = { id: "d", ttl: 3_600_000 };
  async function failedJob(queue: Queue) {
    const job = await queue.add("old", 1, { deduplication });
    await (await db.queue(queue.name).pop())?.nack({ delay: 0, reason: "broken" });
    return job;
  }

  function leaves(title: string, waiting: string[], calls: (queue: Queue) => Promise<unknown[]>) {
    test(title, async () => {
      const queue = new (withTruba(db).Queue)(title.replaceAll(" ", "-"));
      await queue.waitUntilReady();
      await Promise.all(await calls(queue));
      assert.deepEqual(pluck(await queue.getWaiting(), "name"), waiting);
    });
  }

  leaves("remove, deduplicated add", ["new"], async (queue) => {
    const job = await queue.add("old", 1, { deduplication });
    return [job.remove(), queue.add("new", 1, { deduplication })];
  });
  leaves("clean, deduplicated add", ["new"], async (queue) => {
    await failedJob(queue);
    return [queue.clean(0, 0, "failed"), queue.add("new", 1, { deduplication })];
  });
  leaves("obliterate, add", ["new"], async (queue) => [queue.obliterate(), queue.add("new", 1)]);
  leaves("retry, drain", [], async (queue) => [(await failedJob(queue)).retry(), queue.drain()]);
  leaves("retryJobs, drain", [], async (queue) => {
    await failedJob(queue);
    return [queue.retryJobs(), queue.drain()];
  });
  leaves("drain, promote", ["old"], async (queue) => {
    const job = await queue.add("old", 1, { delay: 3_600_000 });
    return [queue.drain(), job.promote()];
  });
  leaves("drain, add, drain, add", ["b"], async (queue) =>
    ["a", "b"].flatMap((name) => [queue.drain(), queue.add(name, 1)]),
  );
  leaves("addBulk, add", ["a", "b"], async (queue) => [
    queue.addBulk([{ name: "a", data: 1 }]),
    queue.add("b", 1),
  ]);
  leaves("P11 remove, add with its id, add", ["a", "b", "c"], async (queue) => {
    await queue.add("old", 1, { jobId: "x" });
    const first = [queue.remove("x"), queue.add("a", 1, { jobId: "x" })];
    return [...first, queue.add("b", 1), queue.add("c", 1, { jobId: "y" })];
  });
  leaves("P11 adds that find the queue deleted", ["a", "b", "c"], async (queue) => {
    await db.queue(queue.name).delete();
    const bulk = (name: string) => queue.addBulk([{ name, data: 1 }]);
    return [bulk("a"), queue.add("b", 1), bulk("c")];
  });
  for (const length of [0, 1_001])
    leaves(
      `drain of ${length} beside another client's first scheduler`,
      ["daily"],
      async (queue) => {
        await queue.addBulk(Array.from({ length }, () => ({ name: "old", data: 1 })));
        const other = new (withTruba(db).Queue)(queue.name);
        await other.waitUntilReady();
        return [queue.drain(), other.upsertJobScheduler("daily", { every: 86_400_000 })];
      },
    );

  test("remove, resume, pause", async () => {
    const queue = new (withTruba(db).Queue)("paused");
    const job = await queue.add("a", 1);
    const events: string[] = [];
    for (const event of ["removed", "resumed", "paused"] as const)
      queue.on(event, () => events.push(event));
    await Promise.all([job.remove(), queue.resume(), queue.pause()]);
    assert.deepEqual(events, ["removed", "resumed", "paused"]);
  });
});
