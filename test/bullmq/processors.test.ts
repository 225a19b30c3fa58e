/** What the comparison with BullMQ cannot show about processors, logs, keys and long lists. */
import assert from "node:assert/strict";
import { after, before, suite, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { must } from "../../src/base/assert.ts";
import { silentLogger } from "../../src/base/logger.ts";
import { type BullMq, type Job, type JobsOptions, withTruba } from "../../src/bullmq.ts";
import { Queue as NativeQueue } from "../../src/client/queues/queue.ts";
import { Task } from "../../src/client/queues/task.ts";
import { open, type Truba, VirtualClock } from "../../src/index.ts";
import { pluck } from "../support/checks.ts";

suite("truba/bullmq beyond the comparison", { timeout: 60_000 }, () => {
  const lines: unknown[][] = [];
  let db: Truba;
  let front: BullMq;
  before(async () => {
    const [info, warn] = ["info", "warn"].map((level) => (fields: object, text: string) => {
      lines.push([level, text, fields]);
    });
    const logger = { ...silentLogger, info: must(info), warn: must(warn) };
    front = withTruba((db = await open({ memory: true, logger })));
  });
  after(() => db.close());

  /** Runs one job to its end. */
  async function run(
    name: string,
    processor: (job: Job) => unknown,
    opts: JobsOptions,
    options = {},
  ) {
    const errors: string[] = [];
    const worker = new front.Worker(name, async (job) => processor(job), options);
    worker.on("error", ({ message }) => errors.push(message));
    const queue = new front.Queue(name);
    const added = await queue.add("a", "first", opts);
    await added.waitUntilFinished({}).catch(() => {});
    await worker.close();
    return { job: must(await queue.getJob(must(added.id))), errors };
  }

  test("a refusal that escapes a processor fails its job without retries", async () => {
    for (const moves of [false, true]) {
      const { job } = await run(
        "escaping",
        async (running) => {
          if (moves) await running.moveToWait();
          await Reflect.get(running, "getChildrenValues").call(running);
        },
        { attempts: 3 },
      );
      assert.equal(job.attemptsStarted, 1);
      assert.match(job.failedReason, /does not support getChildrenValues/);
    }
    assert.equal(lines.filter(([, text]) => /getChildrenValues/.test(String(text))).length, 1);
  });

  test("job.log writes to the logger", async () => {
    const { job } = await run("logging", (running) => void running.log("half done"), {});
    assert.deepEqual(lines.at(-1), ["info", "half done", { queue: "logging", job: job.id }]);
  });

  test("data that is too large is reported, also if nobody awaits the update", async () => {
    const { job, errors } = await run(
      "large",
      (each) => void each.updateData("x".repeat(2 ** 20)),
      {},
    );
    assert.deepEqual([await job.getState(), job.data], ["completed", "first"]);
    assert.match(errors.join(), /1048578 bytes/);
  });

  test("a retry waits for a slow updateData that nobody awaits", async (t) => {
    const update = Reflect.get(Task.prototype, "update");
    t.mock.method(Task.prototype, "update", async function (this: unknown, changes: object) {
      await sleep(50);
      return Reflect.apply(update, this, [changes]);
    });
    const seen: unknown[] = [];
    const processor = (job: Job) => {
      if (seen.push(job.data) > 1) return;
      void job.updateData("second");
      throw new Error("later");
    };
    await run("slow", processor, { attempts: 2 });
    assert.deepEqual(seen, ["first", "second"]);
  });

  test("updateData is refused once the processor has ended", async () => {
    let kept: Job | undefined;
    await run("late", (job) => void (kept = job), {});
    await assert.rejects(must(kept).updateData(2), { message: /outside the job's processor/ });
  });

  test("a job without a backoff is retried at once, and a native task keeps its own", async () => {
    const clock = new VirtualClock();
    await using own = await open({ memory: true, clock, logger: silentLogger });
    const { Queue, Worker } = withTruba(own);
    await new Queue("eager").add("a", "job", { attempts: 3 });
    const tasks = own.queue("eager");
    await tasks.push('"task"', { maxDeliveries: 3, backoff: { first: "1h" } });
    const worker = new Worker("eager", async () => assert.fail("broken"));
    await clock.advance(100);
    assert.deepEqual(await tasks.count(), { waiting: 0, delayed: 1, leased: 0, dead: 1 });
    await worker.close();
  });

  test("a missing or failing backoffStrategy is reported, and the job fails with its own error", async () => {
    const opts = { attempts: 3, backoff: { type: "custom" } };
    const failing = { backoffStrategy: () => Promise.reject(new Error("no strategy today")) };
    for (const [settings, error] of [
      [{}, /settings.backoffStrategy is undefined.* the backoff type "custom"/],
      [failing, /no strategy today/],
    ] as const) {
      const { job, errors } = await run("strategy", () => assert.fail("broken"), opts, {
        settings,
      });
      assert.deepEqual([job.failedReason, job.attemptsMade], ["broken", 1]);
      assert.match(errors.join(), error);
    }
  });

  test("options that are too large are refused by their name", async () => {
    const opts = { note: "я".repeat(1_100) } as JobsOptions;
    for (const repeat of [{}, { repeat: { every: 1_000 } }])
      await assert.rejects(new front.Queue("own").add("a", 1, { ...opts, ...repeat }), {
        code: "TOOLARGE",
        message: /the options of a job are 22\d\d bytes as JSON; the limit is 2048/,
      });
  });

  test("a repeatable job also has the id and the key of earlier releases of BullMQ", async () => {
    const queue = new front.Queue("older");
    await queue.add("tick", 1, { jobId: "due", repeat: { pattern: "0 0 1 1 *" } });
    assert.deepEqual(pluck(await queue.getRepeatableJobs(), "id"), ["due"]);
    assert.equal(await queue.removeRepeatableByKey("tick:due:::0 0 1 1 *"), true);
    assert.deepEqual(await queue.getRepeatableJobs(), []);
  });

  test("a range of a long list reads only its own jobs", async (t) => {
    const queue = new front.Queue("long");
    await queue.addBulk(
      Array.from({ length: 2_100 }, (_, data) => ({
        name: "a",
        data,
        opts: { priority: data % 2 },
      })),
    );
    const { mock } = t.mock.method(NativeQueue.prototype, "peek");
    const jobs = [...(await queue.getWaiting(-2, -1)), ...(await queue.getPrioritized(900, 900))];
    assert.deepEqual(pluck(jobs, "data"), [2_096, 2_098, 1_801]);
    const pages = await Promise.all(mock.calls.map(async ({ result }) => must(await result)));
    assert.deepEqual(pluck(pages, "length"), [2, 1]);
  });
});
