/** Names, overrides, long keys and `pushEach`: in process, over RESP and over HTTP. */
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { suite, test } from "node:test";
import { withLimits } from "../../../simulator/cluster/small-limits.ts";
import { must } from "../../../src/base/assert.ts";
import { present } from "../../../src/base/present.ts";
import { PushEachError, RetryLater, connect, json, queue, workflow } from "../../../src/index.ts";
import { eventually, pluck } from "../../support/checks.ts";
import { LossyProxy } from "../lossy-proxy.ts";
import { TestNode } from "../test-node.ts";
import { noTasks, suiteWorld, ways } from "../ways.ts";

const definition = queue("jobs", { schema: json<number>(), keep: "1h", maxPayload: 5 });
const key = "/é%&\u0001".repeat(170) + "last";
const inPairs = (run: () => Promise<void>) => () => withLimits({ pushPartMaxCount: 2 }, run);
const itemsUpTo = (length: number) => Array.from({ length }, (_, value) => ({ value }));

async function failureOf(call: Promise<unknown>): Promise<PushEachError> {
  const error = await call.catch((thrown: unknown) => thrown);
  assert.ok(error instanceof PushEachError, String(error));
  return error;
}

for (const way of ways)
  suite(`options of a push, ${way}`, () => {
    const here = suiteWorld(way);

    test("a name and a key of 1 KiB stay with a task until its last event", async () => {
      const jobs = await here.queue(definition);
      const { task } = await jobs.push(1, {
        name: "mail",
        key,
        dedup: key,
        maxDeliveries: 1,
        delay: "1h",
      });
      assert.deepEqual(await jobs.push(2, { dedup: key }), { task, duplicate: true });
      await jobs.move({ key }, { delay: 0 });
      for (const which of [{ key }, { match: "mail" }]) {
        const held = must(await jobs.pop());
        assert.deepEqual([held.name, held.key, held.maxDeliveries], ["mail", key, 1]);
        await held.nack();
        assert.equal(await jobs.revive(which), 1);
      }
      assert.equal(await jobs.cancel({ key }), true);
      assert.equal((await jobs.task({ key }))?.name, "mail");
      await assert.rejects(jobs.result({ key }), { code: "TASKFAILED" });
      for await (const event of jobs.events({ after: 0 })) {
        assert.deepEqual([event.name, event.key], ["mail", key]);
        break;
      }
      assert.equal((await jobs.push(3, { dedup: key.replace("last", "lost") })).duplicate, false);
    });

    test("tasks that are delivered together keep their own names and options", async () => {
      const jobs = await here.queue(definition);
      const mail = { name: "mail", metadata: "a", maxDeliveries: 3 };
      const changes = [{}, { key: "k" }, {}, { metadata: "b" }, {}, { maxDeliveries: 4 }];
      const all = [...changes.map((change) => ({ ...mail, ...change })), { name: "mail" }, {}];
      await jobs.pushEach(all.map((options, value) => ({ value, ...options })));
      const seen = [];
      for await (const task of jobs.consume({ prefetch: all.length })) {
        const { name, metadata, maxDeliveries } = task;
        await task.ack();
        if (seen.push(present({ name, metadata, maxDeliveries, key: task.key })) === all.length)
          break;
      }
      assert.deepEqual(seen, all);
    });

    test("pushes and schedules carry metadata and keep rules, and refuse wrong ones", async () => {
      const jobs = await here.queue(definition);
      const options = {
        metadata: key + key,
        keepDone: { for: "1d", count: 1 },
        keepDead: false,
      } as const;
      const { task } = await jobs.push(1, { key, ...options });
      await jobs.schedules.create("daily", 2, { every: "1d", ...options });
      await jobs.schedules.run("daily");
      for (const duplicate of [true, false]) {
        const held = must(await jobs.pop());
        assert.equal(held.metadata, options.metadata);
        await held.ack();
        assert.equal((await jobs.push(3, { key })).duplicate, duplicate);
      }
      const [kept] = await jobs.peek({ state: "done" });
      assert.deepEqual([kept?.value, kept?.keepDoneCount, kept?.keepDead], [2, 1, false]);
      assert.equal((await jobs.task(task))?.state, "done");
      await jobs.schedules.delete("daily");
      for (const [wrong, message] of [
        [{ metadata: `${key}${key}x` }, /metadata.*2048/],
        [{ keepDone: 5 }, /keepDone is 5; it must be true, false, or limits/],
        [{ keepDead: { age: 5 } }, /use for/],
        [{ keepDead: { count: -1 } }, /keepDeadCount is -1/],
      ] as const)
        await assert.rejects(jobs.push(1, wrong as object), { message });
    });

    test("a dedup id follows its own rule, and a wrong rule is refused by name", async () => {
      const jobs = await here.queue(definition);
      const timed = { dedup: key, dedupRule: { for: "90d", extend: true, replace: true } } as const;
      await jobs.push(1, { ...timed, delay: "1h" });
      const pushed = await jobs.pushEach([2, 3].map((value) => ({ value, ...timed })));
      assert.deepEqual(pluck(pushed, "duplicate"), [false, true]);
      assert.equal(await jobs.purge(), 1);
      for (const value of [4, 5]) {
        await jobs.push(value, { dedup: key, dedupRule: { for: "pending" } });
        await must(await jobs.pop()).ack();
      }
      for (const [wrong, message] of [
        [{}, /dedupRule.for is undefined; it must be "pending", or/],
        [{ ttl: 5 }, /use for/],
        [{ for: 0 }, /dedupRule.for is 0/],
        [{ for: "pending", extend: true }, /must be a duration/],
      ] as const)
        await assert.rejects(jobs.push(6, { dedup: "a", dedupRule: wrong as never }), {
          code: "BADVALUE",
          message,
        });
      await assert.rejects(jobs.pushMany([6], timed), /use pushEach/);
      await assert.rejects(jobs.push(6, { dedupRule: { for: 1 } }), /dedupRule requires dedup/);
      assert.deepEqual(await jobs.count(), noTasks);
    });

    test("a worker uses the task's back-off, unless its handler throws RetryLater", async () => {
      const jobs = await here.queue(definition);
      await jobs.pushMany([1], { name: "mail", backoff: { first: "1h" } });
      await using _ = jobs.work({ backoff: { first: 0 }, onError() {} }, (task) => {
        throw task.deliveries === 1 ? new RetryLater("busy", 0) : new Error(task.name);
      });
      await eventually(async () => (await jobs.count()).delayed === 1);
      const seen = must((await jobs.peek({ state: "delayed" }))[0]);
      assert.deepEqual(
        [seen.deliveries, seen.backoffMaxMs, seen.failures?.at(-1)?.reason],
        [2, 16 * 3_600_000, "mail"],
      );
    });

    test(
      "Q43: pushEach applies its items in order, as single pushes would",
      inPairs(async () => {
        const jobs = await here.queue(definition);
        const pushed = await jobs.pushEach([
          { value: 0, key: "a" },
          { value: 1, key: "a" },
          { value: 2, key: "b" },
          { value: 3, delay: "1h" },
          { value: 4, key: "b", ifExists: "replace" },
        ]);
        assert.deepEqual(pushed[1], { task: pushed[0]?.task, duplicate: true });
        const [later] = await here.db.atomic((group) =>
          group.queue(jobs.name).pushEach([{ value: "5" }]),
        );
        assert.deepEqual(pluck(await jobs.peek(), "task"), [
          pushed[0]?.task,
          pushed[4]?.task,
          later?.value.task,
        ]);
        assert.deepEqual(await jobs.pushEach([]), []);
      }),
    );

    test(
      "Q43: a wrong item in the last part is named, and nothing is stored",
      inPairs(async () => {
        const jobs = await here.queue(definition);
        for (const [item, message] of [
          [null, /must be an object/],
          [{ key: "k" }, /value is missing/],
          [{ data: 1 }, /use value/],
          [{ value: 1, name: "" }, /name is 0 bytes/],
          [{ value: 1, ifExists: "keep" }, /requires a key/],
          [{ value: 1, backoff: { first: "2s", max: "1s" } }, /begins at 2s, above its max of 1s/],
          [{ value: 1, priority: 1 }, /no priorities/],
          [{ value: 1, delay: "2h", expiry: "1h" }, /could never run/],
          [{ value: 123_456 }, /allows 5/],
        ] as const) {
          const error = await failureOf(jobs.pushEach([...itemsUpTo(3), item as never]));
          assert.match(error.message, /^item 3 of pushEach: .*; no item was stored$/);
          assert.match(error.message, message);
        }
        assert.deepEqual(await jobs.count(), noTasks);
      }),
    );

    test(
      "Q44: a failed pushEach reports what it stored, and its request id continues it",
      inPairs(async () => {
        const jobs = await here.queue(definition);
        await jobs.alter({ maxSize: 5 });
        const requestId = randomUUID();
        const { code, index, pushed, unknownCount, retryable } = await failureOf(
          jobs.pushEach(itemsUpTo(7), { requestId }),
        );
        assert.deepEqual([code, index, unknownCount, retryable], ["QUEUEFULL", 5, 0, true]);
        assert.deepEqual(pluck(pushed, "task"), pluck(await jobs.peek(), "task"));
        await jobs.alter({ maxSize: 9 });
        const all = await jobs.pushEach(itemsUpTo(7), { requestId: requestId.toUpperCase() });
        assert.deepEqual(pluck(all, "task"), pluck(await jobs.peek(), "task"));
        assert.equal((await failureOf(jobs.pushEach(itemsUpTo(4)))).retryable, false);
      }),
    );
  });

suite("options of a push", () => {
  const here = suiteWorld("over RESP");

  test("a request id stores the results of many duplicates, and the refusal of a long key", async () => {
    const jobs = await here.queue(definition);
    const items = itemsUpTo(500).map((item) => ({ ...item, key: "same" }));
    const first = await jobs.pushEach(items, { requestId: "each" });
    assert.deepEqual(await jobs.pushEach(items, { requestId: "each" }), first);
    for (let round = 0; round < 2; round++)
      await assert.rejects(jobs.move({ key: "\u0001".repeat(1_024) }, { requestId: "move" }), {
        code: "NOTASK",
      });
  });

  test(
    "Q43: a part whose response is lost is stored once",
    inPairs(async () => {
      await using node = await TestNode.start();
      await using proxy = await LossyProxy.before(node.address);
      await using db = await connect(proxy.address, { discover: false });
      const jobs = db.queue("default");
      proxy.loseAnswerTo("third");
      const pushed = await jobs.pushEach(["a", "b", "third", "d", "e"].map((value) => ({ value })));
      assert.equal(proxy.lost, 1);
      assert.deepEqual(pluck(pushed, "task"), pluck(await jobs.peek(), "task"));
    }),
  );

  test("Q44: an abort leaves the part in flight in doubt", async () => {
    const jobs = await here.queue(definition);
    const controller = new AbortController();
    const call = jobs.pushEach(itemsUpTo(3), { signal: controller.signal });
    await Promise.resolve().then(() => {});
    controller.abort();
    const { code, unknownCount } = await failureOf(call);
    assert.deepEqual([code, unknownCount], ["UNKNOWNOUTCOME", 3]);
  });

  test("ctx.task passes a name and overrides on", async () => {
    const jobs = await here.queue(definition);
    const runs = here.db.workflows(workflow("named"));
    const options = { name: "mail", maxDeliveries: 2, backoff: { max: 20 } };
    await using _ = runs.work((ctx) => ctx.task("send", jobs.name, "1", options));
    await runs.start(null);
    await eventually(async () => (await jobs.count()).waiting === 1);
    const { name, maxDeliveries, backoffMs } = must((await jobs.peek())[0]);
    assert.deepEqual([name, maxDeliveries, backoffMs], ["mail", 2, 20]);
  });

  test("the refusal of an option of BullMQ names its counterpart", async () => {
    const jobs = here.db.queue("default");
    const calls = {
      push: (options: never) => jobs.push("x", options),
      queue: (options: never) => queue("q", options),
      work: (options: never) => jobs.work(options, () => {}),
    };
    for (const [call, options, message] of [
      ["push", { attempts: 3 }, /use maxDeliveries/],
      ["push", { jobId: "7" }, /use key/],
      ["push", { backoff: { delay: 5 } }, /use first/],
      ["push", { backoff: 500 }, /\{ first: 500 \}/],
      ["push", { to: "ann" }, /push\(data, \{ name \}\)/],
      ["queue", { removeOnFail: 5 }, /use keepDead/],
      ["queue", { rate: { max: 1, duration: 5 } }, /use per/],
      ["work", { maxStalledCount: 1 }, /use maxLosses/],
      ["work", { limiter: {} }, /use rate/],
    ] as const)
      await assert.rejects(async () => calls[call](options as never), {
        code: "BADVALUE",
        message,
      });
  });
});
