/** Options that narrow a cancel, move, purge, revive or count: in process, over RESP and HTTP. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { json, queue } from "../../../src/index.ts";
import { pluck } from "../../support/checks.ts";
import { noTasks, suiteWorld, ways } from "../ways.ts";

const definition = queue("jobs", { schema: json<number>(), priorities: "any", maxDeliveries: 2 });

for (const way of ways)
  suite(`selecting tasks, ${way}`, () => {
    const here = suiteWorld(way);

    test("cancel and move with a state leave tasks in other states alone (Q80)", async () => {
      const jobs = await here.queue(definition);
      const key = "k";
      const { task } = await jobs.push(1, { key, delay: "1h" });
      assert.equal(await jobs.cancel(task, { state: "waiting" }), false);
      await assert.rejects(jobs.move({ key }, { state: "dead", delay: 0 }), {
        code: "NOTASK",
        message: /has no dead task with the key "k"/,
      });
      await jobs.move(task, { state: "delayed", delay: 0 });
      const held = must(await jobs.pop());
      await jobs.push(2, { key, ifExists: "replace" });
      assert.equal(await jobs.cancel({ key }, { state: "delayed" }), true);
      await held.ack();
      assert.deepEqual(await jobs.count(), noTasks);
    });

    test("an offset counts by number, also if the list needs several requests", async () => {
      const jobs = await here.queue(queue("large", { priorities: "any" }));
      const value = "x".repeat(400_000);
      const items = [9, 8, 7, 6, 5, 4, 0, 2].map((priority) => ({ value, priority }));
      await jobs.pushEach(items);
      const found = await jobs.peek({ offset: 1, count: 6 });
      assert.deepEqual(pluck(found, "priority"), [8, 7, 6, 5, 4, 0]);
    });

    test("keepDeliveries gives a dead task one more attempt (Q81)", async () => {
      const jobs = await here.queue(definition);
      const { task } = await jobs.push(1, { key: "k" });
      await must(await jobs.pop()).nack({ delay: 0 });
      for (const which of [{}, { task }, { key: "k" }, { match: "k" }]) {
        await must(await jobs.pop()).nack({ delay: 0 });
        assert.equal(await jobs.revive({ ...which, keepDeliveries: true }), 1);
      }
      assert.equal((await jobs.task(task))?.deliveries, 5);
    });

    test("counts by priority, and purges without the delayed tasks (Q82)", async () => {
      const jobs = await here.queue(definition);
      await jobs.pushEach([
        { value: 1 },
        { value: 2, priority: 5 },
        { value: 3, priority: 5, group: "g" },
        { value: 4, delay: "1h" },
      ]);
      assert.deepEqual(await jobs.count({ priority: 5n }), { ...noTasks, waiting: 2, delayed: 1 });
      assert.equal((await jobs.count({ priority: 0 })).waiting, 1);
      await assert.rejects(jobs.purge({ state: "dead", keepDelayed: true }), /keepDelayed/);
      assert.equal(await jobs.purge({ keepDelayed: true }), 3);
      assert.deepEqual(await jobs.count({ priority: 5 }), { ...noTasks, delayed: 1 });
    });
  });
