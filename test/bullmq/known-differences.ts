/** Scenarios in which Truba differs from BullMQ, with the result on each. */
import type { Job, Processor, Queue } from "bullmq";
import { must } from "../../src/base/assert.ts";
import { pluck } from "../support/checks.ts";
import { byName, clockPasses, hourMs, type Stage } from "./stage.ts";

interface Difference {
  readonly play: (stage: Stage) => Promise<unknown>;
  readonly bullmq: unknown;
  /** If it differs from that of version 6. */
  readonly bullmq5?: unknown;
  readonly truba: unknown;
}

/** Runs one job to its end, and reads it. */
async function ended(s: Stage, processor: Processor, attempts = 1): Promise<Job> {
  const queue = s.queue();
  await queue.add("bad", 1, { jobId: "a", attempts });
  s.worker(processor, { name: "mailer" });
  await s.attempts(attempts);
  return must(await queue.getJob("a"));
}

async function withIdOfRemovedJob(s: Stage): Promise<Queue> {
  const queue = s.queue();
  const deduplication = { id: "d", ttl: hourMs };
  await queue.add("first", 1, { jobId: "a", deduplication, removeOnComplete: true });
  await s.work(1);
  return queue;
}

async function statusOf(calls: Promise<unknown>[]): Promise<string[]> {
  return pluck(await Promise.allSettled(calls), "status");
}

export const knownDifferences: Readonly<Record<string, Difference>> = {
  "a retried or promoted job keeps its place": {
    async play(s) {
      const queue = s.queue();
      const promoted = await queue.add("promoted", 1, { delay: hourMs });
      await queue.add("bad", 1, { attempts: 2 });
      await queue.add("last", 1);
      await promoted.promote();
      const names: string[] = [];
      await s.work(4, (job) => (names.push(job.name), byName(job)));
      return names.join();
    },
    bullmq: "bad,last,promoted,bad",
    truba: "promoted,bad,bad,last",
  },
  "retryJobs respects a job's priority, as it does from BullMQ 6.9 on": {
    async play(s) {
      const queue = s.queue();
      const job = await queue.add("bad", 1, { priority: 1 });
      await s.work(1);
      await queue.retryJobs();
      return job.getState();
    },
    bullmq: "prioritized",
    bullmq5: "waiting",
    truba: "prioritized",
  },
  "a job's age frees its id even if no other job ends": {
    async play(s) {
      const queue = s.queue();
      await queue.add("first", 1, { jobId: "a", removeOnComplete: { age: 1 } });
      await s.work(1);
      await clockPasses(Date.now() + 1_020);
      await queue.add("second", 1, { jobId: "a" });
      return (await queue.getJob("a"))?.name;
    },
    bullmq: "first",
    truba: "second",
  },
  "another job's limits spare a job that has only an age": {
    async play(s) {
      const queue = s.queue();
      await queue.add("long", 1, { jobId: "a", removeOnComplete: { age: 3_600 } });
      await s.work(1);
      await clockPasses(Date.now() + 2);
      await queue.add("short", 1, { removeOnComplete: 1 });
      await s.work(2);
      return (await queue.getJob("a"))?.name;
    },
    bullmq: undefined,
    truba: "long",
  },
  "obliterate also frees the deduplication id of a job that is gone": {
    async play(s) {
      const queue = await withIdOfRemovedJob(s);
      await queue.obliterate();
      await queue.add("second", 1, { deduplication: { id: "d" } });
      return queue.count();
    },
    bullmq: 0,
    truba: 1,
  },
  "replace spares a later job that has only the same jobId": {
    async play(s) {
      const queue = await withIdOfRemovedJob(s);
      await queue.add("unrelated", 1, { jobId: "a", delay: hourMs });
      await queue.add("duplicate", 1, { deduplication: { id: "d", replace: true } });
      return pluck(await queue.getJobs(), "name");
    },
    bullmq: ["duplicate"],
    truba: ["unrelated"],
  },
  "a delay ends without a worker": {
    async play(s) {
      const queue = s.queue();
      const job = await queue.add("a", 1, { delay: 1 });
      await clockPasses(Date.now() + 20);
      await queue.add("b", 1);
      return job.getState();
    },
    bullmq: "delayed",
    truba: "waiting",
  },
  "a jobId may have a colon, and a priority may not be negative": {
    play: (s) =>
      statusOf([{ jobId: "a:b" }, { priority: -1 }].map((opts) => s.queue().add("a", 1, opts))),
    bullmq: ["rejected", "fulfilled"],
    truba: ["fulfilled", "rejected"],
  },
  "the highest priority is that of the earlier releases of version 5": {
    play: (s) => statusOf([s.queue().add("a", 1, { priority: 2_097_152 })]),
    bullmq: ["rejected"],
    truba: ["fulfilled"],
  },
  "the jobs of a paused queue are waiting, as in version 6": {
    async play(s) {
      const queue = s.queue();
      await queue.pause();
      await queue.add("a", 1);
      return queue.getJobCountByTypes("paused" as "wait");
    },
    bullmq: 0,
    bullmq5: 1,
    truba: 0,
  },
  "a job is moved only when its processor ends": {
    async play(s) {
      await s.queue().add("a", 1);
      return new Promise((resolve) =>
        s.worker(async (job, token) => {
          await job.moveToDelayed(Date.now() + hourMs, token);
          resolve(await job.getState());
          throw new s.classes.DelayedError();
        }),
      );
    },
    bullmq: "delayed",
    truba: "active",
  },
  "changePriority leaves the stored priority of a running job": {
    play: async (s) => (await ended(s, (job) => job.changePriority({ priority: 3 }))).priority,
    bullmq: 3,
    truba: 0,
  },
  "after changeDelay, the stored delay still counts from the job's timestamp": {
    async play(s) {
      const queue = s.queue();
      const job = await queue.add("a", 1, { jobId: "a", delay: 2 * hourMs });
      await clockPasses(Date.now() + 5);
      await job.changeDelay(hourMs);
      return must(await queue.getJob("a")).delay > hourMs;
    },
    bullmq: false,
    truba: true,
  },
  "a worker's limiter is the rate of its queue": {
    async play(s) {
      await s.queue().add("a", 1);
      s.worker(byName, { limiter: { max: 7, duration: hourMs } });
      await s.attempts(1);
      return s.queue().getGlobalRateLimit();
    },
    bullmq: null,
    truba: { max: 7, duration: hourMs },
  },
  "log lines are not stored": {
    async play(s) {
      await ended(s, (job) => job.log("a line"));
      return (await s.queue().getJobLogs("a")).logs;
    },
    bullmq: ["a line"],
    truba: [],
  },
  "waitUntilFinished knows the end of a job that was removed at once": {
    async play(s) {
      const job = await s.queue().add("a", 1, { removeOnComplete: true });
      await s.work(1);
      return statusOf([job.waitUntilFinished(await s.queueEvents())]);
    },
    bullmq: ["rejected"],
    truba: ["fulfilled"],
  },
  "after resetAttemptsMade, the first attempt sees no earlier progress or error": {
    async play(s) {
      const seen: string[] = [];
      const report: Processor = (job) => {
        seen.push(JSON.stringify([job.progress, job.stacktrace?.length]));
        return job.updateProgress(50).then(() => byName(job));
      };
      await (await ended(s, report, 2)).retry("failed", { resetAttemptsMade: true });
      await s.attempts(4);
      return seen.join(" ");
    },
    bullmq: "[0,0] [50,1] [50,2] [50,3]",
    truba: "[0,0] [50,1] [0,0] [50,3]",
  },
  "a thrown text is the failedReason, as it is from BullMQ 6.9 on": {
    play: async (s) => (await ended(s, () => Promise.reject("text"))).failedReason,
    bullmq: "text",
    bullmq5: "null",
    truba: "text",
  },
  "an error without a message is stored by its name": {
    play: async (s) => (await ended(s, () => Promise.reject(new TypeError()))).failedReason,
    bullmq: undefined,
    truba: "TypeError",
  },
  "a stored job has ten errors of 1 KiB, and no processedBy": {
    async play(s) {
      const job = await ended(s, () => Promise.reject(new Error("x".repeat(2_000))), 11);
      return [job.stacktrace?.length, job.failedReason.length, job.processedBy];
    },
    bullmq: [11, 2_000, "mailer"],
    truba: [10, 1_024, undefined],
  },
  "a job completes without a progress or result that is too large": {
    async play(s) {
      const job = await ended(s, (running) =>
        running.updateProgress("x".repeat(2_000)).then(() => "x".repeat(2 ** 20)),
      );
      return [await job.getState(), job.progress !== 0, job.returnvalue !== null];
    },
    bullmq: ["completed", true, true],
    truba: ["completed", false, false],
  },
};
