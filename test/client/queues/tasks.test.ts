/** The guides about tasks through the library: in process, over RESP and over HTTP. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { z } from "zod";
import { must } from "../../../src/base/assert.ts";
import { queue } from "../../../src/client/definitions.ts";
import type { QueueOptions } from "../../../src/client/queues/queue-settings.ts";
import { until } from "../../support/checks.ts";
import { suiteWorld, ways } from "../ways.ts";

const schema = z.string();
const trace = (digit: number): string => `00-${String(digit).repeat(32)}-${"a".repeat(16)}-01`;
const quiet = { backoff: { first: 1, max: 1 }, onError() {} };

for (const way of ways) {
  suite(`tasks, ${way}`, () => {
    const here = suiteWorld(way);

    let made = 0;
    async function make(options: QueueOptions<typeof schema, z.ZodNumber> = {}) {
      const definition = queue(`{t}${++made}`, { schema, ...options });
      await here.db.queue(definition).create();
      return { jobs: here.db.queue(definition), other: (await here.other()).queue(definition) };
    }

    test("pushMany returns the task ids, and takes effect once for a request id", async () => {
      const { jobs } = await make();
      const values = ["a", "REQUEST", "ü"];
      const pushed = await jobs.pushMany(values, { requestId: "bulk" });
      assert.deepEqual(await jobs.pushMany(values, { requestId: "bulk" }), pushed);
      assert.deepEqual(
        (await jobs.peek()).map(({ task, value }) => [task, value]),
        pushed.map(({ task }, i) => [task, values[i]]),
      );
      for (const count of [0, 5_000])
        assert.equal((await jobs.pushMany(Array<string>(count).fill("x"))).length, count);
      assert.equal((await jobs.count()).waiting, 5_003);
    });

    test("tasks that are acknowledged in one turn keep their own results", async () => {
      const { jobs, other } = await make({ result: z.number() });
      await jobs.pushMany(["a", "bb", "ccc"]);
      const held = [must(await jobs.pop()), must(await jobs.pop()), must(await jobs.pop())];
      await Promise.all(held.map((task) => task.ack({ result: task.value.length })));
      assert.deepEqual(await Promise.all(held.map(({ task }) => other.result(task))), [1, 2, 3]);
    });

    test("a traceparent is delivered with its task, and does not affect request deduplication", async () => {
      const { jobs } = await make();
      const first = await jobs.push("a", { traceparent: trace(1), group: "é", requestId: "t" });
      assert.deepEqual(await jobs.push("a", { group: "é", requestId: "t" }), first);
      const task = must(await jobs.pop());
      assert.deepEqual([task.traceparent, task.group, task.value], [trace(1), "é", "a"]);
    });

    test("cancelling a leased task aborts its holder's signal and rejects its result", async () => {
      const { jobs, other } = await make({ keep: "1m" });
      const { task } = await jobs.push("a");
      const held = must(await jobs.pop());
      const failed = assert.rejects(other.result(task), {
        code: "TASKFAILED",
        message: /cancelled/,
      });
      await assert.rejects(other.move(task, { delay: 0 }), { code: "TASKLEASED" });
      assert.deepEqual([await other.cancel(task), await other.cancel(task)], [true, false]);
      await assert.rejects(held.progress(1), { code: "LEASELOST" });
      assert.ok(held.signal.aborted);
      await failed;
    });

    test("move changes a task's due time, priority or queue", async () => {
      const { jobs } = await make({ priorities: "any", keep: "1m" });
      const { jobs: next } = await make();
      const at = new Date(Date.now() + 3_600_000);
      const { task } = await jobs.push("a", { at });
      await jobs.move(task, { priority: 4 });
      const { state, priority, dueAtMs } = must(await jobs.task(task));
      assert.deepEqual([state, priority, dueAtMs], ["delayed", 4, at.getTime()]);
      await jobs.move(task, { to: next, delay: 0 });
      assert.equal((await next.pop())?.task, task);
      assert.equal((await jobs.task(task))?.to, next.name);
      await jobs.push("past", { at: "2020-01-01T00:00:00+02:00" });
      assert.equal((await jobs.pop({ wait: "1m" }))?.value, "past");
    });

    test("a dead task keeps the failure reasons from nacks and workers, truncating long ones", async () => {
      const { jobs } = await make({ maxDeliveries: 2, deadLetter: "{t}.dead", keep: "1m" });
      const { task } = await jobs.push("a");
      await must(await jobs.pop()).nack({ delay: 0, reason: "ü".repeat(9_000) });
      await using _worker = jobs.work(quiet, ({ deliveries }) => {
        throw new Error(`try ${deliveries}`);
      });
      await assert.rejects(jobs.result(task), /is dead: try 2/);
      const { value, deliveries, failures } = must((await jobs.peek({ state: "dead" }))[0]);
      const reasons = failures?.map(({ reason }) => reason);
      assert.deepEqual([value, deliveries, reasons], ["a", 2, ["ü".repeat(512), "try 2"]]);
      assert.deepEqual((await here.db.queue("{t}.dead").peek())[0]?.failures, failures);
    });

    test("results and progress reach another client that waits before or after completion", async () => {
      const { jobs, other } = await make({ result: z.number() });
      const { task } = await jobs.push("a");
      const held = must(await jobs.pop());
      await held.progress({ step: 1 });
      const told: unknown[] = [];
      const result = other.result(task, { onProgress: (progress) => told.push(progress) });
      await until(() => told.length === 1, "the present progress is told");
      await held.progress(50);
      const untyped: unknown = "seven";
      await assert.rejects(held.ack({ result: untyped }), { code: "BADVALUE" });
      await here.db.atomic((group) => group.ack(held, { result: 7 }));
      assert.deepEqual([await result, await other.result(task), told], [7, 7, [{ step: 1 }, 50]]);

      const numbers = Array.from({ length: 40 }, (_, i) => i);
      const pushed = await other.pushMany(numbers.map(String));
      const results = Promise.all(pushed.map((one) => other.result(one.task)));
      const signal = AbortSignal.timeout(5);
      await assert.rejects(other.result(must(pushed[0]).task, { signal }), {
        name: "TimeoutError",
      });
      await using _worker = jobs.work({ concurrency: 8 }, ({ value }) => Number(value));
      assert.deepEqual(await results, numbers);
      await assert.rejects(other.result(9e9), { code: "NOTASK" });
      assert.equal(await other.task(9e9), undefined);
    });

    test("events arrive in order, resume after a given number, and end when the queue is deleted", async () => {
      const { jobs, other } = await make({ keep: "1m", maxDeliveries: 1 });
      const types: string[] = [];
      const read = async (): Promise<void> => {
        for await (const { type } of other.events({ after: 0 })) types.push(type);
      };
      const ended = assert.rejects(read(), { code: "NOQUEUE" });
      await jobs.pushMany(["a", "b"]);
      await must(await jobs.pop()).nack({ delay: 0 });
      await must(await jobs.pop()).ack();
      await until(() => types.length === 4, "four events came");
      assert.deepEqual(types, ["failed", "dead", "done", "empty"]);
      assert.equal((await jobs.events({ after: 2 }).next()).value.type, "done");
      assert.ok((await jobs.events({ signal: AbortSignal.timeout(5) }).next()).done);
      await jobs.delete();
      await ended;
    });

    test("a waiting pop is served when a group, concurrency or rate limit releases a task", async () => {
      for (const limit of [{}, { concurrency: 1 }, { rate: { max: 1, per: 40 } }]) {
        const { jobs, other } = await make(limit);
        await jobs.pushMany(["a", "b"], Object.keys(limit).length === 0 ? { group: "g" } : {});
        const first = await jobs.popMany(2);
        assert.equal(first.length, 1);
        const second = other.pop({ wait: "1m" });
        await other.count();
        await first[0]?.ack();
        assert.equal((await second)?.value, "b");
      }
    });

    test("closing the database ends event iterators and rejects pending results", async () => {
      const { jobs } = await make({ keep: "1m" });
      const { task } = await jobs.push("a");
      const next = jobs.events().next();
      const closed = assert.rejects(jobs.result(task), { code: "CLOSED" });
      await jobs.count();
      await here.db.close();
      assert.ok((await next).done);
      await closed;
    });
  });
}
