/** The library's queue guarantees, in process, over RESP and over HTTP. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { withLimits } from "../../../simulator/cluster/small-limits.ts";
import { setTimeout as sleep } from "node:timers/promises";
import { z } from "zod";
import { must } from "../../../src/base/assert.ts";
import { without } from "../../../src/base/present.ts";
import { queue } from "../../../src/client/definitions.ts";
import { until } from "../../support/checks.ts";
import { suiteWorld, ways } from "../ways.ts";

const numbers = queue("numbers", { schema: z.number(), lease: "1h" });

for (const way of ways) {
  suite(`a queue, ${way}`, () => {
    const here = suiteWorld(way);

    test("create applies a queue's settings once, alter changes them, and delete reports its effect", async () => {
      const jobs = here.db.queue(
        queue("jobs", {
          priorities: { min: -3, max: 3 },
          order: "highest",
          lease: "5s",
          maxSize: 7,
          maxPayload: 100,
          maxDeliveries: 4,
          deadLetter: true,
          dedupWindow: "1m",
        }),
      );
      assert.equal(await jobs.create(), true);
      assert.equal(await jobs.create(), false);
      const stats = await jobs.stats();
      assert.deepEqual(
        [stats.implementation, stats.order, stats.priorityMin, stats.priorityMax],
        ["range", "highest", -3, 3],
      );
      assert.deepEqual([stats.leaseMs, stats.maxSize, stats.maxPayloadBytes], [5_000, 7, 100]);
      assert.deepEqual([stats.deadLetter, stats.dedupMs], ["{jobs}.dead", 60_000]);
      await jobs.alter({ maxSize: null, lease: "7s" });
      assert.deepEqual([(await jobs.stats()).maxSize, (await jobs.stats()).leaseMs], [null, 7_000]);
      const [listed] = await here.db.queues({ after: "job", count: 1 });
      assert.equal(listed?.queue, "jobs");
      assert.equal(await jobs.delete(), true);
      assert.equal(await jobs.delete(), false);
    });

    test("stats tell tasks that wait for a retry from planned ones, and retry makes them due", async () => {
      const jobs = here.db.queue("retried");
      await jobs.create();
      const { task } = await jobs.push("failing");
      await jobs.push("planned", { delay: "1h" });
      await must(await jobs.pop()).nack({ delay: "1h", reason: "502" });
      const { retrying, planned, recent, error } = must((await jobs.stats()).health);
      assert.deepEqual([retrying, planned, error?.reason, error?.task], [1, 1, "502", task]);
      assert.deepEqual(recent, { added: 2, done: 0, failed: 1, dead: 0 });
      assert.equal(await jobs.retry(), 1);
      assert.deepEqual(await jobs.count(), { waiting: 1, delayed: 1, leased: 0, dead: 0 });
    });

    test("pop returns tasks in priority order with their metadata, and ack removes them", async () => {
      const jobs = here.db.queue(queue("ordered", { schema: z.string(), priorities: "any" }));
      await jobs.create();
      const beforeMs = Date.now();
      const first = await jobs.push("later", { priority: 9_223_372_036_854_775_807n });
      const second = await jobs.push("sooner", { priority: -9_223_372_036_854_775_808n });
      assert.ok(second.task > first.task);
      const task = must(await jobs.pop());
      assert.deepEqual(
        [task.value, task.task, task.priority, task.deliveries],
        ["sooner", second.task, -9_223_372_036_854_775_808n, 1],
      );
      const pushedMs = task.pushedAt.getTime();
      assert.ok(pushedMs >= beforeMs - 50 && pushedMs <= Date.now() + 50, `pushed at ${pushedMs}`);
      assert.ok(task.leaseEndsAt.getTime() > task.pushedAt.getTime());
      assert.deepEqual(await jobs.count(), { waiting: 1, delayed: 0, leased: 1, dead: 0 });
      await task.ack();
      assert.equal(task.settled, true);
      assert.deepEqual(await jobs.count(), { waiting: 1, delayed: 0, leased: 0, dead: 0 });
      assert.equal((await jobs.pop())?.value, "later");
      assert.equal(await jobs.pop(), undefined);
    });

    test("settling a task twice fails with an error that names the first settlement", async () => {
      const jobs = here.db.queue("default");
      await jobs.push("x");
      const task = must(await jobs.pop());
      await task.ack();
      await assert.rejects(task.nack(), /task \d+ of queue "default" was already acknowledged/);
      await assert.rejects(task.ack(), { code: "LEASELOST" });
    });

    test("nack returns a task after an optional delay, and dispose returns it uncounted", async () => {
      const jobs = await here.queue(numbers);
      await jobs.push(1);
      {
        await using task = await jobs.pop();
        assert.equal(task?.deliveries, 1);
      }
      const again = await jobs.pop();
      assert.equal(again?.deliveries, 1, "what left its scope unsettled was not counted");
      await again?.nack({ delay: "1h" });
      assert.deepEqual(await jobs.count(), { waiting: 0, delayed: 1, leased: 0, dead: 0 });
    });

    test("a waiting pop gets a task that is pushed meanwhile, or undefined after its wait time", async () => {
      const jobs = await here.queue(numbers);
      const waiting = jobs.pop({ wait: "1m" });
      const alsoWaiting = jobs.pop({ wait: "1m" });
      // Waiting pops do not block the client's other requests.
      await jobs.push(1);
      await jobs.push(2);
      const values = [(await waiting)?.value, (await alsoWaiting)?.value];
      assert.deepEqual(
        values.toSorted((a, b) => Number(a) - Number(b)),
        [1, 2],
      );
      assert.equal(await jobs.pop({ wait: "30ms" }), undefined);
      assert.deepEqual(await jobs.count(), { waiting: 0, delayed: 0, leased: 2, dead: 0 });
    });

    test("Q26, P4: an aborted pop loses no task", async () => {
      const jobs = await here.queue(numbers);
      const giveUp = new AbortController();
      const waiting = jobs.pop({ wait: "1m", signal: giveUp.signal });
      await sleep(30);
      giveUp.abort(new Error("enough"));
      await assert.rejects(waiting, /enough/);
      await jobs.push(1);
      const task = await jobs.pop({ wait: "1m" });
      assert.deepEqual([task?.value, task?.deliveries], [1, 1]);
    });

    test("consume yields tasks in order within its prefetch limit, and returns the rest on exit", async () => {
      const jobs = await here.queue(numbers);
      for (let i = 0; i < 40; i++) await jobs.push(i);
      const seen: number[] = [];
      for await (const task of jobs.consume({ prefetch: 4 })) {
        seen.push(task.value);
        const { leased } = await jobs.count();
        assert.ok(leased <= 4, `${leased} are leased`);
        await task.ack();
        if (seen.length === 30) break;
      }
      assert.deepEqual(
        seen,
        Array.from({ length: 30 }, (_, i) => i),
      );
      await until(async () => (await jobs.count()).waiting === 10, "the rest is back");
      const [next] = await jobs.peek({ count: 1 });
      assert.deepEqual([next?.value, next?.deliveries], [30, 0]);
    });

    test("consume ends without an error when its signal aborts", async () => {
      const jobs = await here.queue(numbers);
      const stop = new AbortController();
      const ended = (async () => {
        for await (const task of jobs.consume({ signal: stop.signal })) await task.ack();
      })();
      await jobs.push(1);
      await until(async () => (await jobs.count()).waiting === 0, "it is consumed");
      stop.abort();
      await ended;
    });

    test("dedup, delay, expiry, pause, resume, revive and purge work through the library", async () => {
      const jobs = await here.queue(numbers);
      const one = await jobs.push(1, { dedup: "a" });
      assert.deepEqual(await jobs.push(2, { dedup: "a" }), { task: one.task, duplicate: true });
      await jobs.push(3, { delay: "1h" });
      assert.deepEqual(await jobs.count(), { waiting: 1, delayed: 1, leased: 0, dead: 0 });
      assert.equal(await jobs.pause(), true);
      assert.equal(await jobs.pause(), false);
      assert.equal(await jobs.pop(), undefined);
      assert.equal(await jobs.resume(), true);
      await (await jobs.pop())?.nack({ dead: true });
      assert.deepEqual(await jobs.count(), { waiting: 0, delayed: 1, leased: 0, dead: 1 });
      assert.equal(await jobs.revive(), 1);
      assert.equal(await jobs.purge(), 2);
      await jobs.push(4, { expiry: "20ms" });
      await until(async () => (await jobs.count()).waiting === 0, "it has expired");
    });

    test("a waiting caller learns of a purge, and a purge of done tasks takes several slices", () =>
      withLimits({ sweepMaxRows: 2, bundleEventsCount: 2 }, async () => {
        const jobs = await here.queue(numbers);
        await jobs.alter({ keep: "1h", keepValues: true });
        await jobs.pushMany([1, 2, 3, 4, 5]);
        for (const task of await jobs.popMany(4)) await task.ack();
        const { task } = await jobs.push(6);
        const ended = assert.rejects(jobs.result(task), { code: "TASKFAILED" });
        assert.equal(await jobs.purge(), 2);
        await ended;
        assert.equal(await jobs.purge({ state: "done" }), 4);
        assert.deepEqual(
          [(await jobs.stats()).done, await jobs.task(task)],
          [undefined, undefined],
        );
      }));

    test("a slightly negative delay is treated as zero", async () => {
      const jobs = await here.queue(numbers);
      await jobs.push(1, { delay: Date.now() - 5 - Date.now() });
      const task = await jobs.pop();
      await task?.nack({ delay: -5 });
      assert.deepEqual([task?.value, (await jobs.count()).waiting], [1, 1]);
    });

    test("create with alter resets a queue to its definition, including omitted settings", async () => {
      const first = { lease: "1m", maxDeliveries: 5, maxSize: 7, deadLetter: true } as const;
      const limited = {
        ...first,
        concurrency: 2,
        rate: { max: 3, per: "4s" },
        keep: "5s",
      } as const;
      const jobs = here.db.queue(queue("altered", { lease: "10m", maxPayload: 100 }));
      assert.equal(await jobs.create({ alter: true }), true);
      await jobs.push("kept");
      const defined = without(await jobs.stats(), "health");
      await here.db.queue(queue("altered", limited)).create({ alter: true });
      assert.equal(await here.db.queue("altered").create(), false, "it stays as it is");
      const { leaseMs, concurrency, rate, ratePeriodMs, keepMs } = await jobs.stats();
      assert.deepEqual(
        [leaseMs, concurrency, rate, ratePeriodMs, keepMs],
        [60_000, 2, 3, 4_000, 5_000],
      );
      assert.equal(await jobs.create({ alter: true }), false);
      assert.deepEqual(without(await jobs.stats(), "health"), defined);
    });

    test("a task that fails the schema can be peeked and popped; only reading its value throws", async () => {
      const jobs = await here.queue(numbers);
      await here.db.queue(jobs.name).push("no number");
      await jobs.push(2);
      const [old, good] = await jobs.peek();
      assert.deepEqual([old?.task !== undefined, good?.value], [true, 2]);
      assert.throws(() => old?.value, { code: "BADVALUE" });
      const task = await jobs.pop();
      assert.throws(() => task?.value, { code: "BADVALUE" });
      await task?.ack();
      assert.equal((await jobs.count()).leased, 0);
    });
  });
}
