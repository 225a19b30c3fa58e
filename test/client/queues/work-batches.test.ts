/** When the calls of `workBatches` start, and how their tasks end, in virtual time. */
import assert from "node:assert/strict";
import { AsyncLocalStorage } from "node:async_hooks";
import { suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { silentLogger } from "../../../src/base/logger.ts";
import {
  type BatchContext,
  type BatchOptions,
  type QueueOptions,
  type Task,
  FatalError,
  VirtualClock,
  json,
  open,
} from "../../../src/index.ts";
import { pluck } from "../../support/checks.ts";
import { noTasks } from "../ways.ts";

const schema = json<number>();
const numbers = (count: number) => Array.from({ length: count }, (_, at) => at);

type Handler = (tasks: readonly Task<number>[], context: BatchContext) => unknown;

async function openWorld(settings: QueueOptions<undefined, typeof schema> = {}) {
  const clock = new VirtualClock(1_800_000_000_000);
  const db = await open({ memory: true, clock, logger: silentLogger });
  const queue = db.queue("rows", { ...settings, schema });
  await queue.create();
  const calls: number[][] = [];
  const errors: string[] = [];
  const onError = (error: unknown, task?: Task<number>) =>
    errors.push(`${task?.value}: ${(error as Error).message}`);
  return {
    clock,
    db,
    queue,
    calls,
    errors,
    sleep: (ms: number) => new Promise<void>((resolve) => clock.after(ms, resolve)),
    work(options: BatchOptions<number>, handler: Handler = () => {}) {
      return queue.workBatches(
        { onError, backoff: { first: "1h", max: "1h" }, ...options },
        (tasks, context) => {
          calls.push(pluck(tasks, "value"));
          return handler(tasks, context) as void;
        },
      );
    },
    async [Symbol.asyncDispose]() {
      const closing = db.close();
      await clock.advance("1m");
      await closing;
    },
  };
}

suite("Q102: the start of a call", () => {
  test("a call starts when it is full, or when its first task has waited", async () => {
    await using world = await openWorld();
    world.work({ size: 3, wait: "10s" });
    await world.queue.pushMany(numbers(4));
    await world.clock.advance("9s");
    await world.queue.push(4);
    await world.clock.advance(999);
    assert.deepEqual(world.calls, [[0, 1, 2]]);
    await world.clock.advance(1);
    assert.deepEqual(world.calls.at(-1), [3, 4]);
    assert.deepEqual(await world.queue.count(), noTasks);
  });

  for (const end of ["stop", "pause"] as const)
    test(`a call starts at ${end}`, async () => {
      await using world = await openWorld();
      const worker = world.work({ wait: "1h" });
      await world.queue.pushMany([0, 1]);
      await world.clock.advance("1s");
      const ended = worker[end]();
      await world.clock.advance(0);
      await ended;
      assert.deepEqual([world.calls, await world.queue.count()], [[[0, 1]], noTasks]);
    });

  test("close starts no call, and returns the waiting tasks uncounted", async () => {
    await using world = await openWorld();
    const worker = world.work({ wait: "1h" });
    await world.queue.pushMany([0, 1]);
    await world.clock.advance("1s");
    worker.close();
    await world.clock.advance(0);
    await worker.finished();
    assert.deepEqual([world.calls, pluck(await world.queue.peek(), "deliveries")], [[], [0, 0]]);
  });

  test("concurrency counts calls, and the worker holds no further task", async () => {
    await using world = await openWorld();
    await world.queue.pushMany(numbers(200));
    let callMs = 0;
    const worker = world.work({ size: 5, concurrency: 2 }, () =>
      world.calls.length > 10 ? world.sleep((callMs = 10_000)) : undefined,
    );
    await world.clock.advance(1);
    const state = async () => [world.calls.length, (await world.queue.count()).leased];
    assert.deepEqual([callMs, await state()], [10_000, [12, 10]]);
    worker.setConcurrency(3);
    await world.clock.advance(1);
    assert.deepEqual(await state(), [13, 15]);
    assert.throws(() => worker.setConcurrency(2_001), { message: /10005 tasks in flight/ });
  });

  test("a short call does not split the backlog that follows it", async () => {
    await using world = await openWorld();
    world.work({ size: 10, wait: 100 }, () => world.sleep(1_000));
    await world.queue.pushMany(numbers(2));
    await world.clock.advance(200);
    await world.queue.pushMany(numbers(30));
    await world.clock.advance("5s");
    assert.deepEqual(pluck(world.calls, "length"), [2, 10, 10, 10]);
  });

  test("tasks that have waited start as soon as the call before them ends", async () => {
    await using world = await openWorld();
    world.work({ size: 10, wait: 100 }, () => world.sleep(1_000));
    await world.queue.push(0);
    await world.clock.advance(200);
    await world.queue.push(1);
    await world.clock.advance(899);
    assert.deepEqual(world.calls, [[0]]);
    await world.clock.advance(1);
    assert.deepEqual(world.calls, [[0], [1]]);
  });

  test("a cancelled task and an invalid value stay out of the call", async () => {
    await using world = await openWorld();
    world.work({ wait: "1s", onError() {} });
    const [first] = await world.queue.pushMany([0, 1]);
    await world.db.queue("rows").push("{");
    await world.clock.advance(10);
    await world.queue.cancel(must(first).task);
    await world.clock.advance("1s");
    assert.deepEqual(world.calls, [[1]]);
  });

  test("a call runs in the context in which the worker was started", async () => {
    await using world = await openWorld();
    const storage = new AsyncLocalStorage<string>();
    const seen: unknown[] = [];
    storage.run("worker", () => world.work({ size: 2 }, () => seen.push(storage.getStore())));
    await storage.run("push", () => world.queue.pushMany(numbers(3)));
    await world.clock.advance("1s");
    storage.disable();
    assert.deepEqual(seen, ["worker", "worker"]);
  });

  test("wrong options are refused", async () => {
    await using world = await openWorld();
    for (const [options, message] of [
      [{ prefetch: 9 }, /prefetch.*size times concurrency/],
      [{ size: 0 }, /size is 0; it must be a whole number from 1 to 10000/],
      [{ size: 5_001, concurrency: 2 }, /10002 tasks in flight; the limit is 10000/],
      [{ wait: "soon" }, /wait/],
    ] as const)
      assert.throws(() => world.work(options as BatchOptions), { code: "BADVALUE", message });
  });
});

suite("Q103: the end of a call", () => {
  test("fail fails one task, and a handler may settle another itself", async () => {
    await using world = await openWorld();
    let late: (() => void) | undefined;
    world.work({ size: 4 }, async ([first, second, third], { fail }) => {
      fail(must(first), new Error("later"));
      fail(must(second), new FatalError("never"));
      await third?.nack({ delay: "1h" });
      late = () => fail(must(first), "too late");
    });
    await world.queue.pushMany(numbers(4));
    await world.clock.advance("1s");
    assert.deepEqual(world.errors, ["0: later", "1: never"]);
    assert.deepEqual(await world.queue.count(), { ...noTasks, delayed: 2, dead: 1 });
    assert.throws(must(late), { code: "BADVALUE", message: /before that call ends/ });
  });

  test("throwing fails all tasks, and each keeps the error that fail gave it", async () => {
    await using world = await openWorld();
    world.work({ size: 2 }, ([first], { fail }) => {
      fail(must(first), new Error("own"));
      throw new Error("shared");
    });
    await world.queue.pushMany(numbers(2));
    await world.clock.advance("1s");
    assert.deepEqual(world.errors, ["0: own", "1: shared"]);
  });

  test("the timeout starts with the call, and leases last through the wait", async () => {
    await using world = await openWorld({ lease: "1s" });
    const signals: AbortSignal[] = [];
    world.work({ wait: "10s", timeout: "2s" }, ([task], { signal }) => {
      signals.push(signal, must(task).signal);
      return world.sleep(5_000);
    });
    await world.queue.push(0);
    await world.clock.advance(11_999);
    assert.deepEqual([world.errors, pluck(signals, "aborted")], [[], [false, false]]);
    await world.clock.advance(1);
    assert.deepEqual(world.errors, ["0: the handler took longer than 2000 ms"]);
    assert.deepEqual(pluck(signals, "aborted"), [true, true]);
  });

  test("the signal of a call aborts only once all its tasks are cancelled", async () => {
    await using world = await openWorld();
    let signal: AbortSignal | undefined;
    const worker = world.work(
      { size: 2 },
      (_, context) => ((signal = context.signal), world.sleep(9_000)),
    );
    const aborted = [];
    for (const { task } of await world.queue.pushMany(numbers(2))) {
      await world.clock.advance(10);
      await world.queue.cancel(task);
      await world.clock.advance(10);
      aborted.push(signal?.aborted);
    }
    assert.deepEqual(aborted, [false, true]);
    assert.equal(worker.inHand, 2, "the tasks count until their call has ended");
  });

  test("a stop with a timeout returns the tasks of a hung call and of a waiting one", async () => {
    await using world = await openWorld();
    const worker = world.work({ wait: 10 }, () => world.sleep(50_000));
    for (const value of [0, 1]) await world.queue.push(value).then(() => world.clock.advance(100));
    const stopped = worker.stop({ timeout: "1s" });
    await world.clock.advance("2s");
    await stopped;
    assert.deepEqual([world.calls, pluck(await world.queue.peek(), "deliveries")], [[[0]], [0, 0]]);
  });

  test("only a retry that is a last attempt runs alone", async () => {
    for (const [maxDeliveries, sizes] of [
      [1, [3]],
      [3, [3, 3, 1, 1, 1]],
    ] as const) {
      await using world = await openWorld({ maxDeliveries });
      world.work({ size: 3, backoff: { first: 1 } }, () => Promise.reject(new Error("down")));
      await world.queue.pushMany(numbers(3));
      await world.clock.advance("1s");
      assert.deepEqual(pluck(world.calls, "length"), sizes);
    }
  });

  test("Q68: tasks that keep losing their worker run alone, without the wait", async () => {
    await using world = await openWorld();
    await world.queue.pushMany(numbers(2));
    for (let i = 0; i < 3; i++) {
      await world.queue.popMany(2, { lease: "1s" });
      await world.clock.advance("2s");
    }
    const sizes: number[] = [];
    world.work({ wait: "1h" }, async () => {
      await world.sleep(1_000);
      sizes.push(world.calls.length);
    });
    await world.clock.advance("10s");
    assert.deepEqual(
      [world.calls, sizes],
      [
        [[0], [1]],
        [1, 2],
      ],
    );
  });

  test("without a result schema, the returned value does not matter", async () => {
    await using world = await openWorld();
    world.work({}, () => ["one too few"]);
    await world.queue.pushMany(numbers(2));
    await world.clock.advance("1s");
    assert.deepEqual(await world.queue.count(), noTasks);
  });

  test("results that cannot be matched with the tasks make them dead, with the reason", async () => {
    await using world = await openWorld({ result: schema });
    world.work({}, (tasks) => (assert.ok(Object.isFrozen(tasks)), [1]));
    await world.queue.pushMany(numbers(2));
    await world.clock.advance("1s");
    const dead = await world.queue.peek({ state: "dead" });
    assert.equal(dead.length, 2);
    assert.match(must(dead[0]?.failures?.[0]).reason, /returned 1 results; .* each of its 2 tasks/);
  });
});
