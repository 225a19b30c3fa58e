/** What `queue.stats()` and the metrics say about late, failing and slow queues, in virtual time. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { must } from "../../../src/base/assert.ts";
import { silentLogger } from "../../../src/base/logger.ts";
import { limits } from "../../../src/base/limits.ts";
import { VirtualClock, open, queue as defineQueue } from "../../../src/index.ts";
import { troubleOf } from "../../../src/protocol/health-text.ts";

const minute = 60_000;
const quiet = { onError() {} };
const items = (count: number) => Array.from({ length: count }, (_, at) => `item ${at}`);
const never = () => new Promise<void>(() => {});

async function openWorld(settings = {}) {
  const clock = new VirtualClock(1_800_000_000_000);
  const db = await open({ memory: true, clock, logger: silentLogger, partitions: 4 });
  const queue = db.queue(defineQueue("jobs", settings));
  await queue.create();
  const health = async () => must((await queue.stats()).health);
  return {
    clock,
    db,
    queue,
    health,
    sleep: (ms: number) => new Promise<void>((resolve) => clock.after(ms, resolve)),
    /** Lets time pass in steps of ten seconds, and returns each different cause on the way. */
    async causesOver(ms: number, eachStep?: () => Promise<unknown>) {
      const causes = new Set();
      for (let passed = 0; passed < ms; passed += 10_000) {
        await eachStep?.();
        await clock.advance(10_000);
        causes.add(troubleOf(await health())?.cause);
      }
      return [...causes].filter(Boolean);
    },
    async sample(name: string) {
      const line = (await db.metrics()).split("\n").find((each) => each.startsWith(`${name} `));
      return line && Number(line.slice(name.length));
    },
    async [Symbol.asyncDispose]() {
      const closing = db.close();
      await clock.advance("1m");
      await closing;
    },
  };
}

suite("the health of groups with groupConcurrency", () => {
  test("Q97: a group is hung only if the handlers in all its slots are", async () => {
    await using world = await openWorld({ groupConcurrency: 2 });
    const { queue } = world;
    await queue.pushMany(["hangs", ...items(15), "hangs", ...items(5)], { group: "a" });
    queue.work({ ...quiet, concurrency: 3 }, (task) =>
      world.sleep(task.text() === "hangs" ? 100 * minute : 10_000),
    );
    const other = () => queue.push("quick", { group: "b" });
    assert.deepEqual(await world.causesOver(3 * minute, other), []);
    assert.deepEqual(await world.causesOver(3 * minute, other), ["hung"]);
    assert.equal(
      (await world.health()).blockedBy,
      (await queue.peek({ state: "leased" }))[1]?.task,
    );
  });

  test("Q97: a backlog that grows at the limit of its group is not blamed on the workers", async () => {
    await using world = await openWorld({ groupConcurrency: 1 });
    world.queue.work({ ...quiet, concurrency: 50 }, () => world.sleep(7_000));
    const flood = () => world.queue.pushMany(items(10), { group: "a" });
    assert.deepEqual(await world.causesOver(5 * minute, flood), ["limit"]);
  });
});

suite("the wait of a queue", () => {
  test("Q96: a task that one atomic group returns and moves waits from then on", async () => {
    await using world = await openWorld({ lease: "1h" });
    const { task } = await world.queue.push("a");
    const held = must(await world.queue.pop());
    await world.clock.advance("10m");
    await world.db.atomic((group) => {
      group.nack(held);
      group.queue("jobs").move(task, { delay: 0 });
    });
    assert.equal((await world.health()).oldestWaitMs, 0);
  });

  test("Q96: the wait counts from the due time, not from the push", async () => {
    await using world = await openWorld();
    const { queue, clock } = world;
    await queue.push("by delay", { delay: "1h" });
    await queue.push("by time", { at: new Date(clock.wallMs() + 65 * minute) });
    await clock.advance("59m");
    assert.deepEqual(await world.health(), {
      oldestWaitMs: 0,
      retrying: 0,
      planned: 2,
      recent: { added: 0, done: 0, failed: 0, dead: 0 },
      drainMs: 0,
    });
    await clock.advance("3m");
    await queue.push("plain");
    await clock.advance("8m");
    const waits = [];
    for (let i = 0; i < 3; i++) {
      waits.push(Math.round((await world.health()).oldestWaitMs / minute));
      await must(await queue.pop()).ack();
    }
    assert.deepEqual(waits, [10, 8, 8]);
  });

  test("a task that returns, is revived or is moved in waits from then on", async () => {
    await using world = await openWorld();
    const { queue, clock, db } = world;
    const other = db.queue("{jobs}.other");
    await other.create();
    const { task } = await other.push("old");
    const waitAfter = async (change: () => Promise<unknown>) => {
      await clock.advance("20s");
      await change();
      await clock.advance("5s");
      return (await world.health()).oldestWaitMs;
    };
    assert.equal(await waitAfter(() => other.move(task, { to: queue.name })), 5_000);
    assert.equal(await waitAfter(() => queue.move(task, { priority: 0 })), 30_000);
    assert.equal(await waitAfter(async () => must(await queue.pop()).nack({ delay: 0 })), 5_000);
    await must(await queue.pop()).nack({ dead: true });
    assert.equal(await waitAfter(() => queue.revive()), 5_000);
  });

  test("the oldest task is found behind more urgent ones, and behind many that were delayed", async () => {
    await using world = await openWorld({ priorities: "any" });
    const { queue, clock } = world;
    for (let i = 0; i < 3; i++) await queue.pushMany(items(500), { delay: "2m" });
    await queue.push("oldest", { priority: 9 });
    await clock.advance("3m");
    // The first read skips only part of the delayed tasks.
    assert.equal((await world.health()).oldestWaitMs, minute);
    assert.equal((await world.health()).oldestWaitMs, 3 * minute);
  });
});

suite("late and failing queues", () => {
  for (const prefetch of [undefined, 100])
    test(`Q97: a hung handler makes its queue late, with prefetch ${prefetch}`, async () => {
      await using world = await openWorld();
      const first = (await world.queue.pushMany(items(51)))[0]?.task;
      world.queue.work({ name: "biller", ...(prefetch && { prefetch }) }, never);
      assert.deepEqual(await world.causesOver(50_000), []);
      assert.deepEqual(await world.causesOver(2 * minute), ["hung"]);
      const { longest, late } = await world.health();
      assert.deepEqual(
        [late, longest],
        ["hung", { task: first, runMs: 170_000, worker: "biller" }],
      );
    });

  test("a handler that hangs after many quick tasks makes its queue late", async () => {
    await using world = await openWorld();
    await world.queue.pushMany(items(500));
    world.queue.work((task) => (task.text() === "item 480" ? never() : undefined));
    assert.deepEqual(await world.causesOver(3 * minute), ["hung"]);
  });

  for (const [others, count] of [
    ["nothing else waits", 0],
    ["the other handlers go on", 5],
  ] as const)
    test(`Q97: one hung handler is reported after ten minutes, although ${others}`, async () => {
      await using world = await openWorld();
      const { task } = await world.queue.push("hangs");
      world.queue.work({ concurrency: 8 }, async (it) => {
        if (it.text() === "hangs") return never();
        await it.progress("half");
      });
      const push = () => world.queue.pushEach(items(count).map((value) => ({ value })));
      assert.deepEqual(await world.causesOver(9 * minute, push), []);
      assert.deepEqual(await world.causesOver(2 * minute, push), ["hung"]);
      assert.equal((await world.health()).longest?.task, task);
      assert.equal(await world.sample('truba_queue_late{queue="jobs"}'), 1);
    });

  test("a long task is reported only when its reports of progress have ended", async () => {
    await using world = await openWorld();
    await world.queue.push("long");
    world.queue.work(async (task) => {
      for (let i = 0; i < 4; i++) await world.sleep(5 * minute).then(() => task.progress(i));
      await never();
    });
    assert.deepEqual(await world.causesOver(29 * minute), []);
    assert.deepEqual(await world.causesOver(2 * minute), ["hung"]);
  });

  test("one hung handler does not hide that the other deliveries fail", async () => {
    await using world = await openWorld();
    await world.queue.push("hangs");
    world.queue.work({ ...quiet, concurrency: 8 }, (it) =>
      it.text() === "hangs" ? never() : assert.fail("down"),
    );
    await world.clock.advance("11m");
    await world.queue.pushMany(items(9));
    assert.deepEqual(await world.causesOver(minute), ["failing"]);
  });

  test("long tasks are no finding once one has ended, or while they report progress", async () => {
    await using world = await openWorld();
    const first = (await world.queue.pushMany(items(9)))[0]?.task;
    world.queue.work(async (task) => {
      for (let i = 0; i < 10; i++) {
        await world.sleep(30_000);
        if (task.task === first) await task.progress(i);
      }
    });
    assert.deepEqual(await world.causesOver(20 * minute), []);
  });

  test("Q97: a queue without a worker is late, unless it is paused or its tasks are planned", async () => {
    await using world = await openWorld();
    await world.queue.push("planned", { delay: "7d", group: "a" });
    await world.queue.push("behind the planned one", { group: "a" });
    assert.deepEqual(await world.causesOver(3 * minute), []);
    assert.equal((await world.health()).oldestWaitMs, 0);
    await world.queue.cancel(must((await world.queue.peek())[0]).task);
    await world.queue.pause();
    await world.queue.push("now");
    assert.deepEqual(await world.causesOver(3 * minute), []);
    await world.queue.resume();
    assert.deepEqual(await world.causesOver(minute), ["unattended"]);
  });

  test("Q97: a paused queue is not late, although its backlog grows", async () => {
    await using world = await openWorld();
    await world.clock.advance("1h");
    await world.queue.pause();
    assert.deepEqual(await world.causesOver(4 * minute, () => world.queue.pushMany(items(5))), []);
    assert.equal((await world.health()).growing, true);
  });

  test("Q97: a backlog that drains is no finding, and has a time to drain", async () => {
    await using world = await openWorld();
    await world.clock.advance("1h");
    await world.queue.pushMany(items(600));
    world.queue.work(() => world.sleep(1_000));
    assert.deepEqual(await world.causesOver(4 * minute, () => world.queue.pushMany(items(5))), []);
    // 480 tasks are left, and each second removes half a task.
    const { drainMs = 0 } = await world.health();
    assert.ok(Math.abs(drainMs / (16 * minute) - 1) < 0.1, `${drainMs}`);
  });

  for (const [cause, settings, runMs] of [
    ["backlog", {}, 1_000],
    ["limit", { rate: { max: 1, per: "1s" } }, 1],
  ] as const)
    test(`Q97: a growing backlog makes its queue late, with the cause ${cause}`, async () => {
      await using world = await openWorld(settings);
      world.queue.work(() => world.sleep(runMs));
      const push = () => world.queue.pushMany(items(20));
      assert.deepEqual(await world.causesOver(5 * minute, push), [cause]);
      assert.equal((await world.health()).growing, true);
      await world.causesOver(minute);
      assert.deepEqual(await world.causesOver(minute), []);
    });

  test("a worker that catches up after its absence ends the finding at once", async () => {
    await using world = await openWorld();
    const push = () => world.queue.pushMany(items(10));
    assert.deepEqual(await world.causesOver(10 * minute, push), ["unattended"]);
    world.queue.work(() => world.sleep(500));
    assert.deepEqual(await world.causesOver(5 * minute, push), []);
  });

  test("Q97: a failing queue names its most common error, whatever ids the messages have", async () => {
    await using world = await openWorld();
    await world.queue.pushMany(items(200));
    await world.queue.push("planned", { delay: "7d" });
    world.queue.work(quiet, ({ task }) => {
      throw new Error(task % 4 === 0 ? "timeout" : `502 Bad Gateway (request 7f${task})`);
    });
    assert.deepEqual(await world.causesOver(20 * minute), ["failing"]);
    const { error, retrying, planned } = await world.health();
    assert.deepEqual([retrying, planned], [200, 1]);
    assert.equal(error?.reason, `502 Bad Gateway (request 7f${error?.task})`);
  });

  test("after an outage, the tasks that wait for a retry have a time to drain", async () => {
    await using world = await openWorld();
    let isDown = true;
    world.queue.work(quiet, () => assert.ok(!isDown));
    await world.causesOver(7 * minute, () => world.queue.pushMany(items(10)));
    assert.equal((await world.health()).growing, true);
    isDown = false;
    await world.causesOver(minute);
    const { drainMs = 0, oldestWaitMs } = await world.health();
    assert.deepEqual([drainMs > minute && drainMs < 10 * minute, oldestWaitMs], [true, 0]);
  });

  test("a queue in which a tenth of the deliveries fail is not failing", async () => {
    await using world = await openWorld();
    let count = 0;
    world.queue.work(quiet, () => assert.notEqual(++count % 10, 0));
    assert.deepEqual(await world.causesOver(5 * minute, () => world.queue.pushMany(items(9))), []);
  });

  for (const [late, handle] of [
    ["hung", never],
    ["failures", () => assert.fail("no")],
  ] as const)
    test(`a group that is blocked is late among busy ones, with the cause ${late}`, async () => {
      await using world = await openWorld();
      const { task } = await world.queue.push("bad", { group: "a" });
      await world.queue.push("behind", { group: "a" });
      world.queue.work({ ...quiet, concurrency: 2 }, (it) => it.text() === "bad" && handle());
      const push = () => world.queue.pushMany(items(20));
      assert.deepEqual(await world.causesOver(3 * minute, push), [late]);
      assert.equal((await world.health()).blockedBy, task);
    });

  test("after an outage, the advice for a blocked group is a retry, which loses no task", async () => {
    await using world = await openWorld();
    await world.queue.pushMany(items(2), { group: "a" });
    let isDown = true;
    world.queue.work({ ...quiet, backoff: { first: "1h" } }, () => assert.ok(!isDown));
    await world.clock.advance("5m");
    isDown = false;
    assert.match(must(troubleOf(await world.health())).advice, /then retry the tasks\./);
    await world.queue.retry();
    assert.deepEqual(await world.causesOver(10_000), []);
    assert.equal((await world.health()).recent.done, 2);
  });
});

test("the longest step that has run for ten minutes is reported, until it ends", async () => {
  await using world = await openWorld();
  const orders = world.db.workflows("order");
  const seconds = () => world.sample('truba_workflow_long_step_seconds{workflow="order"}');
  orders.work({ concurrency: 20 }, (ctx, minutes: number) =>
    ctx.step("charge", () => world.sleep(minutes * minute)),
  );
  await orders.start(20);
  await world.clock.advance("1m");
  // These spread over all partitions.
  for (let i = 0; i < 12; i++) await orders.start(15);
  await world.clock.advance("8m");
  assert.equal(await seconds(), 0);
  await world.clock.advance("3m");
  assert.equal(await seconds(), 12 * 60);
  await world.clock.advance("9m");
  assert.equal(await seconds(), 0);
});

suite("retry all", () => {
  test("Q98: retry makes the tasks that wait for a retry due, and leaves planned ones", async () => {
    await using world = await openWorld();
    const { queue, clock } = world;
    const count = limits.sweepMaxRows + 76;
    for (const part of [1_000, count - 1_000]) await queue.pushMany(items(part));
    await queue.push("planned", { delay: "7d" });
    let isDown = true;
    const seen = { failed: 0, done: 0 };
    queue.work({ ...quiet, backoff: { first: "1h" } }, () => {
      seen[isDown ? "failed" : "done"]++;
      assert.ok(!isDown);
    });
    await clock.advance("10s");
    assert.equal(await queue.retry(), count);
    await clock.advance("10s");
    assert.deepEqual(seen, { failed: 2 * count, done: 0 });
    isDown = false;
    assert.equal(await queue.retry(), count);
    await clock.advance("1s");
    assert.deepEqual(seen, { failed: 2 * count, done: count });
    const { retrying, planned, failing } = await world.health();
    assert.deepEqual([retrying, planned, failing, await queue.retry()], [0, 1, undefined, 0]);
  });
});

suite("the figures of a queue", () => {
  test("stats and metrics have the counts and times of deliveries", async () => {
    await using world = await openWorld({ maxDeliveries: 1 });
    await world.queue.pushMany(items(20));
    world.queue.work({ ...quiet, concurrency: 20 }, async (task) => {
      await world.sleep(Number(task.text().slice(5)) < 18 ? 200 : 2_000);
      assert.notEqual(task.text(), "item 0");
    });
    await world.clock.advance("1m");
    const { recent, run } = await world.health();
    assert.deepEqual(recent, { added: 20, done: 19, failed: 1, dead: 1 });
    assert.deepEqual(run, { p50Ms: 200, p95Ms: 2_000 });
    const samples = {
      'truba_queue_done_total{queue="jobs"}': 19,
      'truba_queue_failed_total{queue="jobs"}': 1,
      'truba_queue_dead_total{queue="jobs"}': 1,
      'truba_queue_run_seconds_bucket{queue="jobs",le="0.25"}': 18,
      'truba_queue_run_seconds_count{queue="jobs"}': 20,
      'truba_queue_wait_seconds_bucket{queue="jobs",le="0.01"}': 20,
    };
    for (const [name, value] of Object.entries(samples))
      assert.equal(await world.sample(name), value, name);
    await world.clock.advance("5m");
    assert.equal((await world.health()).run, undefined);
  });

  test("a late queue has metrics whatever its name, and the series stay bounded", async () => {
    await using world = await openWorld();
    const names = Array.from({ length: 400 }, (_, at) => `a${at}`);
    await Promise.all(names.map((name) => world.db.queue(name).create()));
    await Promise.all(names.map((name) => world.db.queue(name).push("forgotten")));
    await world.clock.advance("1h");
    await world.queue.pushMany(items(2));
    world.queue.work(never);
    await world.clock.advance("2m");
    assert.equal(await world.sample('truba_queue_late{queue="jobs"}'), 1);
    assert.equal(await world.sample('truba_queue_oldest_wait_seconds{queue="jobs"}'), 120);
    const shown = must((await world.db.metrics()).match(/^truba_queue_late\{/gm) ?? undefined);
    assert.ok(shown.length <= limits.queuesShownMaxCount + limits.troubledQueuesInMetricsMaxCount);
  });
});
