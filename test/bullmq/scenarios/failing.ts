/** Scenarios of failed attempts, backoff and retries by hand. */
import { once } from "node:events";
import { must } from "../../../src/base/assert.ts";
import { endless, hourMs, nextMillisecond, type Scenarios } from "../stage.ts";

export const failing: Scenarios = {
  async "a job fails after its attempts, or succeeds in one of them"(s) {
    const queue = s.queue();
    await s.queueEvents();
    const jobs = [
      await queue.add("once", 9),
      await queue.add("thrice", 9, { attempts: 3 }),
      await queue.add("recovers", 1, { attempts: 3 }),
    ];
    await s.work(6, async (job) => {
      if (job.attemptsMade < job.data) throw new TypeError(`attempt: ${job.attemptsMade}`);
      return "at last";
    });
    await s.emitted(3, "QueueEvents completed", "QueueEvents failed");
    for (const job of jobs) await s.seeJob(job.name, queue, job);
  },

  async "an error named UnrecoverableError ends the attempts"(s) {
    const queue = s.queue();
    class Derived extends s.classes.UnrecoverableError {}
    const errors = [
      new s.classes.UnrecoverableError("never"),
      new s.classes.UnrecoverableError(),
      new Derived("derived"),
      Object.assign(new Error("named"), { name: "UnrecoverableError" }),
    ];
    s.see("names", errors.map(String));
    const jobs = await queue.addBulk(
      errors.map((_, data) => ({ name: "a", data, opts: { attempts: 5 } })),
    );
    s.worker((job) => Promise.reject(errors[job.data])).on("failed", (job, error) =>
      s.see("the same error", error === errors[job?.data]),
    );
    await s.attempts(errors.length);
    for (const job of jobs) await s.seeJob("failed", queue, job);
  },

  async "failedReason is the error's own message"(s) {
    const queue = s.queue();
    const thrown = [
      new Error("two\nlines"),
      new RangeError("Error: é"),
      new Error("outer", { cause: new Error("inner") }),
    ];
    await s.queueEvents();
    const jobs = await queue.addBulk(thrown.map((_, data) => ({ name: "a", data })));
    s.worker((job) => {
      throw thrown[job.data];
    });
    await s.emitted(thrown.length, "QueueEvents failed");
    for (const job of jobs) await s.seeJob("failed", queue, job);
  },

  async "a result that is not JSON fails the attempt"(s) {
    const queue = s.queue();
    const job = await queue.add("a", 1, { attempts: 2 });
    // BullMQ also emits it as `error`.
    s.muteErrors();
    await s.work(2, async () => 1n);
    await s.seeJob("at the end", queue, job);
  },

  async "backoff delays the next attempt"(s) {
    const queue = s.queue();
    s.worker();
    let attempts = 0;
    for (const backoff of [
      hourMs,
      { type: "fixed", delay: hourMs },
      { type: "exponential", delay: hourMs },
    ]) {
      const job = await queue.add("bad", 1, { attempts: 4, backoff });
      for (let made = 1; made <= 4; made++) {
        await s.attempts(++attempts);
        await s.seeJob(`after attempt ${made}`, queue, job);
        if (made < 4) await job.promote();
      }
    }
  },

  async "a job runs again when its backoff is over"(s) {
    const queue = s.queue();
    await queue.add("a", 1, { attempts: 2, backoff: 30 });
    const times: number[] = [];
    await s.work(2, async () => {
      if (times.push(Date.now()) === 1) throw new Error("first");
    });
    s.see("not early", must(times[1]) - must(times[0]) >= 29);
  },

  async "retry gives a failed job one more attempt, or all of them again"(s) {
    const queue = s.queue();
    await queue.add("bad", 1, { jobId: "a", attempts: 2 });
    await s.work(2);
    const job = must(await queue.getJob("a"));
    s.see("retry", [await job.retry(), job]);
    await s.seeJob("retried", queue, job);
    await s.work(3);
    await s.seeJob("failed again", queue, job);
    await job.retry("failed", { resetAttemptsMade: true, resetAttemptsStarted: true });
    await s.seeJob("reset", queue, s.see("own fields", job));
  },

  async "retry refuses a job that has not failed, and promote one that has"(s) {
    const queue = s.queue();
    const job = await queue.add("a", 1, { delay: hourMs });
    await s.outcome("delayed", () => job.retry());
    await job.promote();
    await s.outcome("waiting", () => job.retry());
    await s.work(1, async () => {
      await s.outcome("active", () => job.retry());
      await s.outcome("promote an active job", () => job.promote());
    });
    await s.outcome("completed", () => job.retry());
    await job.remove();
    await s.outcome("removed", () => job.retry());
    const bad = await queue.add("bad", 1);
    await s.work(2);
    await s.outcome("promote a failed job", () => bad.promote());
    await s.seeQueue("at the end", queue);
  },

  async "retryJobs retries all failed jobs, whatever its count"(s) {
    const queue = s.queue();
    s.see("without jobs", await queue.retryJobs());
    for (const name of ["bad-a", "bad-b", "bad-c", "good"])
      await queue.add(name, 1, { attempts: 2, jobId: name });
    await s.work(7);
    await nextMillisecond();
    await queue.retryJobs({ timestamp: Date.now() - hourMs });
    await s.seeQueue("none is that old", queue);
    await queue.retryJobs({ count: 2, state: "failed" });
    await s.seeQueue("retried", queue);
    await s.seeJob("one of them", queue, { id: "bad-a" });
    await s.work(10);
    await s.seeQueue("failed again", queue);
  },

  async "jitter shortens the backoff by at most its share"(s) {
    const queue = s.queue();
    // Its events would show the random delays.
    s.worker().removeAllListeners("failed");
    const backoff = { type: "fixed", delay: hourMs, jitter: 0.25 };
    for (let count = 0; count < 6; count++) await queue.add("bad", 1, { attempts: 2, backoff });
    await queue.add("last", 1).then(() => s.attempts(1));
    const shares = (await queue.getDelayed()).map((job) => job.delay / hourMs);
    s.see("delays", [new Set(shares).size > 1, shares.map((share) => share >= 0.75 && share <= 1)]);
  },

  async "a listener can retry or remove its job at once"(s) {
    const queue = s.queue();
    const removed = s.gate();
    s.worker(async (job) => job.attemptsMade === 0 && Promise.reject(new Error("first")))
      .on("failed", (job) => void job?.retry())
      .on("completed", (job) => void job.remove().then(removed.open));
    await queue.add("a", 1, { jobId: "a" });
    await removed.opened;
    await s.seeQueue("at the end", queue);
  },

  async "a job that stalls more than maxStalledCount fails, and a retry keeps its count"(s) {
    const queue = s.queue();
    await s.queueEvents();
    const job = await queue.add("a", 1, { attempts: 3 });
    for (const [at, maxStalledCount] of [0, 1].entries()) {
      const options = { maxStalledCount, stalledInterval: 20, lockDuration: hourMs };
      const lost = s.worker(endless, { ...options, lockDuration: 1_000 });
      await once(lost, "active");
      await lost.close(true);
      const next = s.worker(undefined, options);
      await s.attempts(at + 1);
      await next.close();
      await s.seeJob("after the stall", queue, job);
      await job.retry();
    }
    await s.work(3);
    await s.emitted(1, "QueueEvents completed");
  },
};
