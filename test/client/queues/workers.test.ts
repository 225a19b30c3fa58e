/** Queue workers, in process, over RESP and over HTTP. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { suite, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { z } from "zod";
import { TrubaError } from "../../../src/base/errors.ts";
import { queue } from "../../../src/client/definitions.ts";
import { until } from "../../support/checks.ts";
import { noTasks, suiteWorld, ways } from "../ways.ts";
import { withoutStall } from "../../support/durations.ts";

const numbers = queue("numbers", { schema: z.number(), lease: "1h" });
const quick = { first: "1ms", max: "5ms" } as const;

for (const way of ways) {
  suite(`a worker, ${way}`, () => {
    const here = suiteWorld(way);

    test("a worker acknowledges a task when its handler returns, and respects its concurrency", async () => {
      const jobs = await here.queue(numbers);
      for (let i = 0; i < 50; i++) await jobs.push(i);
      const done = new Set<number>();
      let running = 0;
      let most = 0;
      await using worker = jobs.work({ concurrency: 5 }, async (task): Promise<void> => {
        most = Math.max(most, ++running);
        assert.ok(worker.inHand <= 5);
        await sleep(1);
        done.add(task.value);
        running--;
      });
      await until(() => done.size === 50, "all are done");
      await worker.stop();
      assert.equal(most, 5);
      assert.deepEqual(await jobs.count(), noTasks);
    });

    test("a worker retries a failing task with back-off until it succeeds or is dead", async () => {
      const jobs = await here.queue(queue("failing", { schema: z.number(), maxDeliveries: 3 }));
      await jobs.push(1);
      await jobs.push(2);
      const tries: string[] = [];
      const errors: string[] = [];
      const worker = jobs.work(
        { backoff: quick, onError: (error) => void errors.push((error as Error).message) },
        (task) => {
          tries.push(`${task.value}/${task.deliveries}`);
          if (task.value === 1 || task.deliveries < 2) throw new Error(`no ${task.value}`);
        },
      );
      await until(async () => (await jobs.count()).dead === 1, "one is dead");
      await until(() => tries.includes("2/2"), "the other is done");
      await worker.stop();
      assert.deepEqual(tries.toSorted(), ["1/1", "1/2", "1/3", "2/1", "2/2"]);
      assert.deepEqual(errors.toSorted(), ["no 1", "no 1", "no 1", "no 2"]);
    });

    test("a handler that times out has its signal aborted, and its task is redelivered", async () => {
      const jobs = await here.queue(numbers);
      await jobs.push(1);
      const reasons: unknown[] = [];
      const deliveries: number[] = [];
      await using worker = jobs.work(
        { timeout: "30ms", backoff: quick },
        async (task, { signal }) => {
          deliveries.push(task.deliveries);
          if (task.deliveries > 1) return;
          await once(signal, "abort");
          reasons.push(signal.reason);
        },
      );
      await until(async () => {
        const { waiting, delayed, leased } = await jobs.count();
        return waiting + delayed + leased === 0;
      }, "the second try has succeeded");
      assert.deepEqual([deliveries, reasons.length], [[1, 2], 1]);
      assert.match(String(reasons[0]), /TimeoutError: the handler took longer than 30 ms/);
      await worker.stop();
    });

    test("stop finishes running tasks and returns prefetched ones uncounted", async () => {
      const jobs = await here.queue(numbers);
      for (let i = 0; i < 10; i++) await jobs.push(i);
      const begun: number[] = [];
      const finished: number[] = [];
      let isStopping = false;
      const worker = jobs.work({ concurrency: 2, prefetch: 6 }, async (task) => {
        begun.push(task.value);
        await until(() => isStopping, "the worker is told to stop");
        await sleep(40);
        finished.push(task.value);
      });
      await until(() => begun.length === 2, "two have begun");
      isStopping = true;
      await worker.stop();
      assert.deepEqual(begun, [0, 1]);
      assert.equal(finished.length, 2);
      assert.deepEqual(await jobs.count(), { waiting: 8, delayed: 0, leased: 0, dead: 0 });
      const ahead = await jobs.peek({ count: 8 });
      assert.ok(
        ahead.every(({ deliveries }) => deliveries === 0),
        "and uncounted",
      );
    });

    test("a task that fails the schema never reaches the handler, and dies after maxDeliveries", async () => {
      const jobs = await here.queue(queue("strict", { schema: z.number(), maxDeliveries: 2 }));
      await here.db.queue(jobs.name).push("no number");
      let calls = 0;
      const errors: unknown[] = [];
      await using worker = jobs.work(
        { backoff: quick, onError: (error) => void errors.push(error) },
        () => {
          calls++;
        },
      );
      await until(async () => (await jobs.count()).dead === 1, "it is dead");
      assert.equal(calls, 0);
      assert.ok(errors.every((error) => error instanceof TrubaError && error.code === "BADVALUE"));
      await worker.stop();
    });

    test("a worker does not settle a task that its handler has already settled", async () => {
      const jobs = await here.queue(numbers);
      await jobs.push(1);
      await using worker = jobs.work({}, async (task) => task.nack({ delay: "1h" }));
      await until(async () => (await jobs.count()).delayed === 1, "it was put off");
      await worker.stop();
    });

    const skip = way === "in process" && "the lease outlasts the stall; see busy-handlers.test.ts";
    test("onError reports a lease that was lost during the handler once", { skip }, () =>
      withoutStall(async () => {
        const jobs = await here.queue(queue("blocked", { lease: "1h", maxDeliveries: 1 }));
        await jobs.push("x");
        const told: string[] = [];
        const onError = (error: unknown): void => void told.push((error as TrubaError).code);
        await using worker = jobs.work({ onError }, async (task) => {
          // On a busy machine, a lease that is short from the start ends before the handler begins.
          await task.extend("200ms");
          // Blocks the event loop, so that the lease cannot be extended.
          for (const endMs = performance.now() + 350; performance.now() < endMs;);
          await until(async () => (await jobs.count()).dead === 1, "it is dead");
        });
        await until(() => told.length > 0, "it is told");
        await worker.stop();
        assert.deepEqual(told, ["LEASELOST"]);
      }),
    );
  });
}
