/** The idempotency key of a task that no workflow run has pushed. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { VirtualClock, open, queue } from "../../../src/index.ts";
import { pluck, until } from "../../support/checks.ts";
import { suiteWorld, ways } from "../ways.ts";

for (const way of ways)
  suite(`idempotency keys, ${way}`, () => {
    const here = suiteWorld(way);

    test("Q111: a task has one key in every attempt, queue and list", async () => {
      const jobs = await here.queue(queue("jobs"));
      const letters = here.db.queue(`{${jobs.name}}.dead`);
      await jobs.alter({ deadLetter: letters.name });
      const { task } = await jobs.push("a");
      const first = must(await jobs.pop());
      assert.match(first.idempotencyKey, /^[\w-]{1,38}$/);
      await first.nack({ dead: true });
      const keys = [(await jobs.task(task))?.idempotencyKey];
      keys.push(...pluck(await letters.peek(), "idempotencyKey"));
      await jobs.revive();
      await jobs.move(task, { to: letters });
      keys.push((await letters.pop())?.idempotencyKey);
      assert.deepEqual(keys, Array(3).fill(first.idempotencyKey));
    });

    test("a worker gets the key of each task, and stores no result for it", async () => {
      const jobs = await here.queue(queue("jobs"));
      await jobs.pushMany(["a", "b"]);
      const { task } = await jobs.push("c", { name: "named" });
      const listed = pluck(await jobs.peek(), "idempotencyKey");
      const seen: string[] = [];
      const worker = jobs.work({ concurrency: 3 }, (each) => seen.push(each.idempotencyKey));
      await until(() => seen.length === 3);
      await worker.stop();
      assert.deepEqual([seen, new Set(seen).size], [listed, 3]);
      assert.equal(await jobs.task(task), undefined);
    });
  });

async function firstTask() {
  await using db = await open({ memory: true, clock: new VirtualClock() });
  await db.queue("default").push("a");
  const { task, pushedAt, idempotencyKey } = must(await db.queue("default").pop());
  return { task, pushedAt, idempotencyKey };
}

suite("idempotency keys of two databases", () => {
  test("Q111: tasks with the same number and time have different keys", async () => {
    const [one, other] = [await firstTask(), await firstTask()];
    assert.deepEqual([one.task, one.pushedAt], [other.task, other.pushedAt]);
    assert.notEqual(one.idempotencyKey, other.idempotencyKey);
  });
});
