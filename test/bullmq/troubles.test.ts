/** What the comparison with BullMQ cannot show: shared settings, a missing database, refusals. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { after, before, suite, test, type TestContext } from "node:test";
import { DelayedError, RateLimitError, WaitingChildrenError, WaitingError } from "bullmq";
import { silentLogger } from "../../src/base/logger.ts";
import { type BullMq, type Worker, withTruba } from "../../src/bullmq.ts";
import { Queue as NativeQueue } from "../../src/client/queues/queue.ts";
import { open, type Truba, TrubaError } from "../../src/index.ts";
import { TestNode } from "../client/test-node.ts";
import { clientOf } from "../client/ways.ts";
import { until } from "../support/checks.ts";

const idle = async (): Promise<void> => {};
const limiter = { max: 7, duration: 3_600_000 };

/** Returns a function that fires the intervals, and waits for them. */
function manualIntervals(t: TestContext): (times: number) => Promise<void> {
  const { mock } = t.mock.method(globalThis, "setInterval");
  const cleared = t.mock.method(globalThis, "clearInterval").mock;
  return async (times) => {
    for (let time = 0; time < times; time++)
      for (const { result, arguments: given } of mock.calls)
        if (cleared.calls.every((call) => call.arguments[0] !== result))
          await Promise.resolve(given[0]());
  };
}

suite("truba/bullmq in trouble", { timeout: 60_000 }, () => {
  let db: Truba;
  let front: BullMq;
  before(
    async () => (front = withTruba((db = await open({ memory: true, logger: silentLogger })))),
  );
  after(() => db.close());

  const rateOf = async (name: string) => (await db.queue(name).stats()).rate;
  const queueAt = (connection: object, prefix = "bull") =>
    new front.Queue("twice", { connection, prefix });
  async function started(name: string, options = {}): Promise<Worker> {
    const worker = new front.Worker(name, idle, options);
    await once(worker, "drained");
    return worker;
  }

  test("refuses two queues of one name that differ only in their Redis database", async () => {
    const queues = [
      queueAt({ host: "127.0.0.1", port: 6379 }),
      queueAt({ url: "redis://:secret@localhost" }),
      queueAt({ options: { host: "localhost", db: 0 } }),
      queueAt({}),
      queueAt({ db: 1 }, "other"),
    ];
    assert.throws(() => new front.Worker("twice", idle, { connection: { db: 1 } }), {
      code: "NOTSUPPORTED",
      message: /localhost:6379\/0 and localhost:6379\/1.* prefix/,
    });
    for (const queue of queues) await queue.close();
  });

  test("a limiter holds while its worker lives, and is lifted after it", async (t) => {
    const check = manualIntervals(t);
    const limited = await started("mixed", { limiter });
    await started("mixed");
    for (let time = 0; time < 6; time++, await check(1)) assert.equal(await rateOf("mixed"), 7);
    await limited.close();
    await check(4);
    assert.equal(await rateOf("mixed"), undefined);
  });

  test("of two limiters, the later one holds while its worker lives", async (t) => {
    const check = manualIntervals(t);
    await started("two", { limiter });
    const later = await started("two", { limiter: { ...limiter, max: 9 } });
    await check(6);
    assert.equal(await rateOf("two"), 9);
    await later.close();
    await check(5);
    assert.equal(await rateOf("two"), 7);
  });

  test("a worker without a limiter leaves a rate that alter has set", async (t) => {
    const check = manualIntervals(t);
    await new front.Queue("altered").waitUntilReady();
    await db.queue("altered").alter({ rate: { max: 3, per: "1s" } });
    await started("altered");
    await check(6);
    assert.equal(await rateOf("altered"), 3);
  });

  test("a worker that was paused during obliterate keeps its limiter", async () => {
    const worker = await started("obliterated", { limiter });
    const queue = new front.Queue("obliterated");
    await worker.pause();
    await queue.obliterate();
    await queue.add("a", 1);
    await Promise.all([once(worker, "active"), worker.resume()]);
    assert.equal(await rateOf("obliterated"), 7);
  });

  test("a worker restores the settings that a native create has reset", async (t) => {
    const check = manualIntervals(t);
    await started("reset", { limiter, maxStalledCount: 3 });
    await db.queue("reset").create({ alter: true });
    await check(1);
    const { rate, maxLosses, keepValues } = await db.queue("reset").stats();
    assert.deepEqual([rate, maxLosses, keepValues], [7, 3, true]);
  });

  test("waiters, events and kept jobs outlast a native create", async () => {
    const queue = new front.Queue("native");
    await started("native");
    const run = async (jobId: string) => (await queue.add("a", 1, { jobId })).waitUntilFinished({});
    await run("first");
    const job = await queue.add("a", 1, { delay: 3_600_000 });
    await db.queue("native").create({ alter: true });
    await assert.rejects(job.waitUntilFinished({}, 20), /timed out/);
    assert.equal(await queue.getJobState("first"), "completed");

    const ids: string[] = [];
    const events = new front.QueueEvents("native").on("completed", ({ jobId }) => ids.push(jobId));
    await events.waitUntilReady();
    await Promise.all([once(events, "error"), db.queue("native").create({ alter: true })]);
    await events.waitUntilReady();
    await run("second");
    await until(() => ids.length > 0);
    assert.deepEqual(ids, ["second"]);
  });

  test("a long addBulk is not repeated if its queue is deleted between two parts", async () => {
    const node = await TestNode.start();
    await using _ = { [Symbol.asyncDispose]: () => node.stop() };
    // A deletion by the same client would wait for the last part (P11).
    await using own = await clientOf(node, "in process");
    await using other = await clientOf(node, "in process");
    const queue = new (withTruba(own).Queue)("halfway");
    await queue.waitUntilReady();
    const jobs = Array.from({ length: 5_000 }, () => ({ name: "a", data: 1 }));
    const tasks = other.queue(queue.name);
    await Promise.all([
      assert.rejects(queue.addBulk(jobs), { code: "NOQUEUE" }),
      tasks.pop({ wait: "1m" }).then(() => tasks.delete()),
    ]);
    assert.equal(await queue.count(), 0);
  });

  test("a worker ends if the database did not open", async () => {
    const failed = withTruba(Promise.reject(new TrubaError("NOCONNECTION", "refused")));
    const worker = new failed.Worker("q", idle, { autorun: false });
    worker.on("error", () => void worker.close());
    await assert.rejects(worker.run(), { retryable: false, message: /refused; restart/ });
  });

  test("BullMQ's errors for a job that was not moved are refused, unlike others of their names", async () => {
    const foreign = Object.assign(new Error("429"), { name: "RateLimitError" });
    const own = [DelayedError, RateLimitError, WaitingChildrenError, WaitingError];
    const errors = [foreign, ...own.map((Class) => new Class())];
    const worker = new front.Worker("thrown", (job) => Promise.reject(errors[job.data]));
    for (const [at, { name }] of errors.entries()) {
      const job = await new front.Queue(worker.name).add("a", at, { attempts: 2 });
      const message = at === 0 ? "429" : new RegExp(`does not support ${name}.*; (use|call) `);
      await assert.rejects(job.waitUntilFinished({}), { message });
      assert.equal((await db.queue("thrown").task(Number(job.id)))?.deliveries, at === 0 ? 2 : 1);
    }
  });

  test("a processor can give up its attempts, and is told that it cannot add any", async () => {
    const seen: string[] = [];
    new front.Worker("attempts", async (job) => {
      seen.push(job.name);
      if (job.name === "made") job.attemptsMade = 3;
      else job.opts.attempts = job.name === "fewer" ? 1 : 5;
      throw new Error("broken");
    }).on("error", (error) => seen.push((error as TrubaError).code));
    for (const [name, attempts] of Object.entries({ fewer: 3, made: 3, more: 1 })) {
      const job = await new front.Queue("attempts").add(name, 1, { attempts });
      await assert.rejects(job.waitUntilFinished({}), /broken/);
    }
    assert.deepEqual(seen, ["fewer", "made", "more", "NOTSUPPORTED"]);
  });

  test("a processor's this is its worker, whose pause waits for that job", async () => {
    const seen: string[] = [];
    const worker = new front.Worker("pausing", async function (this: Worker) {
      void this.pause();
    });
    for (const event of ["completed", "paused"] as const) worker.on(event, () => seen.push(event));
    await (await new front.Queue("pausing").add("a", 1)).waitUntilFinished({});
    await until(() => seen.length === 2);
    assert.deepEqual(seen, ["completed", "paused"]);
  });

  test("a backlog is not searched for a type that it lacks, nor for a drain", async (t) => {
    const queue = new front.Queue("backlog");
    await queue.waitUntilReady();
    await db.queue("backlog").pushMany(Array.from({ length: 1_001 }, () => "1"));
    const { mock } = t.mock.method(NativeQueue.prototype, "peek");
    assert.deepEqual(await queue.getPrioritized(), []);
    await queue.drain();
    assert.deepEqual([mock.callCount(), await queue.count()], [0, 0]);
  });
});
