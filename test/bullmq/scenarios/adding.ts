/** Scenarios of `add` and `addBulk`: data, ids, defaults, priorities and delays. */
import type { JobsOptions } from "bullmq";
import { pluck } from "../../support/checks.ts";
import { hourMs, type Scenarios } from "../stage.ts";

export const adding: Scenarios = {
  async "a job with default options waits, runs and is kept"(s) {
    const queue = s.queue();
    s.see("ready", [await queue.waitUntilReady(), queue.name, queue.defaultJobOptions]);
    const job = s.see("added", await queue.add("mail", { to: "ann" }));
    s.see("is a Job", job instanceof s.classes.Job);
    await s.seeJob("waiting", queue, job);
    await s.work(1, async (running) => {
      s.see("in the processor", running);
      await s.seeJob("active", queue, job);
      return { sent: true };
    });
    await s.seeJob("completed", queue, job);
    const {
      timestamp = 0,
      processedOn = 0,
      finishedOn = 0,
    } = (await queue.getJob(job.id ?? "")) ?? {};
    s.see("times ascend", timestamp <= processedOn && processedOn <= finishedOn);
  },

  async "data and results pass through JSON"(s) {
    const queue = s.queue();
    const values = [
      undefined,
      null,
      0,
      false,
      "",
      "é😀",
      '{"a":1}',
      [1, undefined],
      NaN,
      new Date(0),
      Buffer.from("a"),
    ];
    const jobs = [];
    for (const [at, value] of values.entries()) jobs.push(await queue.add(`at-${at}`, value));
    await s.queueEvents();
    await s.work(values.length, async (job) => values[Number(job.name.slice(3))]);
    await s.emitted(values.length, "QueueEvents completed");
    for (const job of jobs) s.see("result", (await queue.getJob(job.id ?? ""))?.returnvalue);
    await s.outcome("bigint", () => queue.add("big", 1n));
  },

  async "a name may be empty or have any characters"(s) {
    const queue = s.queue();
    for (const name of ["", "a b:c/{d}", "письмо"])
      await s.seeJob(name, queue, await queue.add(name, 1));
    await s.work(3);
  },

  async "a jobId stays taken in every state"(s) {
    const queue = s.queue();
    const again = async (jobId: string): Promise<void> => {
      s.see("added again", await queue.add("second", 2, { jobId, priority: 3 }));
      await s.seeJob("stored", queue, { id: jobId });
    };
    await queue.add("good", 1, { jobId: "a" });
    await queue.add("bad", 1, { jobId: "b" });
    await queue.add("later", 1, { jobId: "c", delay: hourMs });
    await again("a");
    await s.work(2, async (job) => {
      await again(job.id ?? "");
      if (job.name === "bad") throw new Error("no");
    });
    for (const id of ["a", "b", "c"]) await again(id);
    await s.seeQueue("nothing was added", queue);
    for (const id of ["a", "b", "c"]) await queue.remove(id).then(() => again(id));
  },

  async "some values of jobId are refused"(s) {
    const queue = s.queue();
    for (const jobId of [
      "7",
      "0",

      "-7",

      "a:b:c",
      "007",
      "1.5",
      "1e3",
      "a b/é",
      7,
    ])
      await s.outcome(`check of jobId ${JSON.stringify(jobId)}`, async () => {
        const { id = "" } = await queue.add("a", 1, { jobId: jobId as string });
        return [id, (await queue.getJob(id))?.opts];
      });
    await s.seeQueue("at the end", queue);
  },

  async "options at their limits are accepted or refused"(s) {
    const queue = s.queue();
    const cases = [
      ...[0, 1.5, 2_097_151, 2_097_153].map((priority) => ({ priority })),
      ...[0, NaN, hourMs + 0.5].map((delay) => ({ delay })),
      ...[0, 1_000_000, Number.MAX_SAFE_INTEGER].map((attempts) => ({ attempts })),
      ...[0, 500, { type: "fixed" }, { type: "fixed", delay: 1, jitter: 2 }].map((backoff) => ({
        backoff,
      })),
      { deduplication: { id: "" } },
      { jobId: undefined, delay: undefined, attempts: undefined, lifo: undefined },
      { lifo: false },
      { jobId: "" },
    ];
    for (const options of cases)
      await s.outcome(`check of ${JSON.stringify(options)}`, async () => {
        const job = await queue.add("a", 1, options as JobsOptions);
        return [job.opts, await job.getState()];
      });
  },

  async "a job's options override defaultJobOptions"(s) {
    const queue = s.queue({
      defaultJobOptions: { attempts: 2, priority: 4, removeOnComplete: true },
    });
    s.see("defaults", [queue.defaultJobOptions, queue.jobsOpts, queue.opts.defaultJobOptions]);
    await queue.add("bad", 1);
    await queue.add("kept", 1, { removeOnComplete: false });
    await queue.add("bad-once", 1, { attempts: undefined as never });
    await queue.addBulk([
      { name: "gone", data: 1 },
      { name: "bad-bulk", data: 1, opts: { attempts: 1 } },
    ]);
    await s.work(6);
    await s.seeQueue("at the end", queue);
  },

  async "addBulk applies each job's options"(s) {
    const queue = s.queue();
    s.see("empty", await queue.addBulk([]));
    const all = [
      {},
      { jobId: "a" },
      { jobId: "a" },
      { delay: hourMs },
      { priority: 2 },
      { deduplication: { id: "d" } },
      { deduplication: { id: "d" } },
    ];
    const jobs = await queue.addBulk(all.map((opts, at) => ({ name: `at-${at}`, data: at, opts })));
    for (const job of s.see("added", jobs)) await s.seeJob(job.name, queue, job);
    await s.outcome("check of each job", () =>
      queue.addBulk([
        { name: "right", data: 1 },
        { name: "wrong", data: 1, opts: { jobId: "5" } },
      ]),
    );
    await s.seeQueue("at the end", queue);
  },

  async "jobs run by priority, and those without one first"(s) {
    const queue = s.queue();
    await Promise.all(
      [5, 0, 1, 2_097_151, 5, 0, 1].map((priority, at) => queue.add(`at-${at}`, 1, { priority })),
    );
    await s.seeQueue("added", queue);
    s.see("prioritized", pluck(await queue.getPrioritized(), "name"));
    await s.work(7, async (job) => s.see("runs", job.name));
  },

  async "a delayed job runs when it is due, or promoted"(s) {
    const queue = s.queue();
    const later = await queue.add("later", 1, { delay: hourMs, priority: 2 });
    const beforeMs = Date.now();
    await queue.add("soon", 1, { delay: 30 });
    await s.work(1, async () => Date.now() >= beforeMs + 29);
    await s.seeJob("delayed", queue, later);
    s.see("promote", [await later.promote(), later]);
    await s.seeJob("promoted", queue, later);
    await s.outcome("promote a waiting job", () => later.promote());
    await queue.add("overdue", 1, { delay: -5 });
    await s.work(3);
    await s.outcome("promote a completed job", () => later.promote());
    await later.remove();
    await s.outcome("promote a removed job", () => later.promote());
  },

  async "a prefix separates queues of one name"(s) {
    const queues = [s.queue(), s.queue({ prefix: "bull" }), s.queue({ prefix: "{app}" })];
    await s.queueEvents({ prefix: "{app}" });
    for (const [at, queue] of queues.entries()) {
      const job = await queue.add(`at-${at}`, 1, { jobId: `id-${at}` });
      s.see("names", [queue.name, queue.qualifiedName, job.queueQualifiedName, job.prefix]);
    }
    s.worker(undefined, { prefix: "{app}" });
    await s.emitted(1, "QueueEvents completed");
    for (const queue of queues) await s.seeQueue("at the end", queue);
  },
};
