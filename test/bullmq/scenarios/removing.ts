/** Scenarios of retention, and of the calls that remove jobs. */
import { setImmediate as nextTurn } from "node:timers/promises";
import type { Job, JobsOptions, Queue } from "bullmq";
import { pluck } from "../../support/checks.ts";
import {
  byName,
  clockPasses,
  hourMs,
  nextMillisecond,
  type Scenarios,
  type Stage,
} from "../stage.ts";

/** Leaves `count` jobs in each state. The active ones complete at `finish`. */
export async function fill(
  s: Stage,
  count: number,
): Promise<{ queue: Queue; jobs: Job[]; finish: () => Promise<void> }> {
  const queue = s.queue();
  const jobs: Job[] = [];
  const add = async (
    name: string,
    options = (_left: number): JobsOptions => ({}),
  ): Promise<void> => {
    for (let at = 0; at < count; at++)
      jobs.push(await queue.add(`${name}-${at}`, at, options(count - at)));
  };
  await add("good", (priority) => ({ priority }));
  await add("bad", (priority) => ({ priority }));
  await s.work(2 * count);
  await add("active");
  const gate = s.gate();
  const worker = s.worker(() => gate.opened, { concurrency: count });
  await s.emitted(3 * count, "Worker active");
  await worker.pause(true);
  await add("waiting");
  await add("prioritized", (priority) => ({ priority }));
  await add("delayed", (left) => ({ delay: left * hourMs }));
  await nextMillisecond();
  return { queue, jobs, finish: () => (gate.open(), s.attempts(3 * count)) };
}

/** Runs one job that completes and one that fails for each value of both retention options. */
async function retain(s: Stage, values: readonly JobsOptions["removeOnFail"][]): Promise<void> {
  const queue = s.queue();
  s.worker((job) => nextMillisecond().then(() => byName(job)));
  for (const [at, keep] of values.entries()) {
    const options = keep === undefined ? {} : { removeOnComplete: keep, removeOnFail: keep };
    for (const name of [`good-${at}`, `bad-${at}`])
      await queue.add(name, 1, { ...options, jobId: name });
    await s.attempts(2 * at + 2);
    await s.seeQueue(`after ${JSON.stringify(keep)}`, queue);
  }
  await queue.pause();
  for (const jobId of ["good-0", "bad-0"]) await queue.add("again", 1, { jobId });
  await s.seeQueue("the first ids again", queue);
}

export const removing: Scenarios = {
  "immediate removal frees the id, and spares other jobs": (s) =>
    retain(s, [true, false, undefined, true, 0, { count: 0 }]),
  "retention by count keeps the newest jobs": (s) =>
    retain(s, [2, 2, 2, { count: 2 }, { age: 3_600, count: 1 }]),
  "a job's count also removes jobs with other options": (s) =>
    retain(s, [false, undefined, { age: 3_600, count: 9 }, 5, 2, false, false]),

  async "retention by age removes old jobs"(s) {
    const queue = s.queue({
      defaultJobOptions: { removeOnComplete: { age: 1 }, removeOnFail: { age: 1 } },
    });
    const old = [await queue.add("good", 1, { jobId: "a" }), await queue.add("bad", 1)];
    await s.work(2);
    await clockPasses(Date.now() + 2_020);
    for (const name of ["good", "bad"]) await queue.add(name, 2);
    await s.work(4);
    for (const job of old) await s.seeJob("old", queue, job);
  },

  async "removeOnFail waits for the last attempt"(s) {
    const queue = s.queue();
    const job = await queue.add("bad", 1, { attempts: 2, backoff: hourMs, removeOnFail: true });
    await s.work(1);
    await s.seeJob("after the first", queue, job);
    await job.promote();
    await s.work(2);
    await s.seeJob("after the last", queue, job);
  },

  async "Queue.remove removes a job unless it is active"(s) {
    const { queue, jobs, finish } = await fill(s, 1);
    for (const job of jobs)
      s.see(job.name, [await queue.remove(job.id ?? ""), await job.getState()]);
    s.see("unknown", [await queue.remove("nobody"), await queue.remove("99999999")]);
    await finish();
    await s.seeQueue("at the end", queue);
  },

  async "Job.remove rejects for an active job"(s) {
    const { queue, jobs, finish } = await fill(s, 1);
    for (const job of [...jobs, ...jobs]) await s.outcome(job.name, () => job.remove());
    await finish();
    await s.seeQueue("at the end", queue);
  },

  async "a Job stands for whichever job has its jobId now"(s) {
    const queue = s.queue();
    const old = await queue.add("old", 1, { jobId: "a" });
    await old.remove();
    await queue.add("new", 2, { jobId: "a", delay: hourMs });
    s.see("state", await old.getState());
    await old.remove();
    await s.seeQueue("at the end", queue);
  },

  async "drain removes waiting jobs, and delayed ones on request"(s) {
    const { queue, finish } = await fill(s, 1);
    s.see("drain", await queue.drain());
    await s.seeQueue("drained", queue);
    await queue.drain(true);
    await finish();
    await s.seeQueue("with the delayed", queue);
  },

  async "clean removes the jobs of one state by age, up to a limit"(s) {
    const { queue } = await fill(s, 3);
    s.see("ids", pluck(await queue.getJobs(), "id"));
    for (const type of [
      undefined,
      "failed",
      "paused",
      "wait",
      "waiting",
      "prioritized",
      "delayed",
      "active",
    ] as const) {
      s.see(`${type}, an hour old`, await queue.clean(hourMs, 0, type));
      s.see(`${type}, one`, await queue.clean(0, 1, type));
      s.see(`clean all ${type}`, await queue.clean(0, 0, type));
      await s.seeQueue(`after ${type}`, queue);
    }
  },

  async "obliterate refuses while a job is active, and leaves a usable queue"(s) {
    const { queue, finish } = await fill(s, 1);
    await s.outcome("with an active job", () => queue.obliterate());
    s.see("paused", await queue.isPaused());
    await finish();
    s.see("obliterate", await queue.obliterate({ count: 2 }));
    s.see("paused", await queue.isPaused());
    await s.seeQueue("empty", queue);
    await s.queue().add("new", 1, { jobId: "new" });
    await s.work(4);
    await s.seeQueue("used again", queue);
  },

  async "a worker and QueueEvents continue after a forced obliterate"(s) {
    const queue = s.queue();
    const gate = s.gate();
    await s.queueEvents();
    s.worker(() => gate.opened);
    await queue.add("old", 1, { jobId: "old" });
    await s.emitted(1, "Worker active");
    // Only BullMQ emits `error` when the lost job ends.
    s.muteErrors();
    await queue.obliterate({ force: true });
    await s.seeQueue("empty", queue);
    gate.open();

    await queue.add("new", 1, { jobId: "new" });
    await s.emitted(1, "QueueEvents completed");
    await s.seeQueue("used again", queue);
  },

  async "calls that nobody awaits take effect in order"(s) {
    const queue = s.queue();
    const add = (name: string) => queue.add(name, 1, { jobId: "a" });
    await add("old");
    // Their events may come in either order.
    queue.removeAllListeners("removed");
    await Promise.all([queue.remove("a"), add("new")]);
    await s.seeQueue("remove, add", queue);
    await Promise.all([queue.drain(true), add("after drain")]);
    await s.seeQueue("drain, add", queue);
    await nextMillisecond();
    await Promise.all([queue.clean(0, 0, "wait"), add("after clean"), queue.add("other", 1)]);
    await s.seeQueue("clean, add", queue);
    await queue.drain();
    await Promise.all([add("removed"), nextTurn().then(() => queue.remove("a"))]);
    await s.seeQueue("add, remove", queue);
  },

  async "a short stream of events leaves the kept jobs and their ids"(s) {
    const queue = s.queue({ streams: { events: { maxLen: 2 } } });
    const jobs = ["a", "b", "c", "d", "bad"].map((name) => ({
      name,
      data: 1,
      opts: { jobId: name },
    }));
    await queue.addBulk(jobs);
    await s.work(jobs.length);
    for (const job of await queue.addBulk(jobs)) await s.seeJob(job.name, queue, job);
  },
};
