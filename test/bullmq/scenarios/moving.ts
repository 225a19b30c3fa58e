/** Scenarios that change a job after it was added, and those of own options and limits. */
import type { Job, JobsOptions } from "bullmq";
import { must } from "../../../src/base/assert.ts";
import { pluck, until } from "../../support/checks.ts";
import { byName, clockPasses, endless, hourMs, type Scenarios } from "../stage.ts";

export const moving: Scenarios = {
  async "global concurrency limits all workers together"(s) {
    const queue = s.queue();
    s.see("at first", [await queue.getGlobalConcurrency(), await queue.getRateLimitTtl()]);
    s.see("rate", await queue.getGlobalRateLimit());
    await queue.setGlobalConcurrency(2);
    s.see("set", await s.queue().getGlobalConcurrency());
    const gate = s.gate();
    await queue.addBulk([1, 2, 3, 4].map((data) => ({ name: "a", data })));
    for (const _ of [1, 2]) await s.worker(() => gate.opened, { concurrency: 4 }).waitUntilReady();
    await s.emitted(2, "Worker active");
    await clockPasses(Date.now() + 100);
    await s.seeQueue("limited", queue);
    await queue.removeGlobalConcurrency();
    s.see("removed", await queue.getGlobalConcurrency());
    // BullMQ's workers notice the change only with the next job.
    await queue.add("a", 5);
    await s.emitted(5, "Worker active");
    gate.open();
    await s.attempts(5);
  },

  async "changeDelay moves only a delayed job"(s) {
    const queue = s.queue();
    const later = await queue.add("later", 1, { delay: hourMs });
    const sooner = await queue.add("sooner", 2, { delay: 2 * hourMs, jobId: "mail-7" });
    await later.changeDelay(3 * hourMs);
    s.see("order", [later.delay, pluck(await queue.getDelayed(), "name")]);
    await sooner.changeDelay(10);
    await s.work(1);
    await s.outcome("completed", () => sooner.changeDelay(hourMs));
    await sooner.remove();
    await s.outcome("removed", () => sooner.changeDelay(hourMs));
    await s.seeQueue("at the end", queue);
  },

  async "changePriority reorders waiting jobs, and leaves others in their state"(s) {
    const queue = s.queue();
    const failed = await queue.add("bad", 0);
    await s.work(1);
    const first = await queue.add("first", 1);
    const second = await queue.add("second", 2, { priority: 7 });
    const delayed = await queue.add("delayed", 3, { delay: hourMs });
    await queue.add("third", 4, { priority: 3 });
    for (const job of [first, delayed, failed]) await job.changePriority({ priority: 5 });
    await second.changePriority({});
    await s.seeQueue("changed", queue);
    for (const job of [first, second, delayed])
      s.see(job.name, [job.priority, (await queue.getJob(job.id ?? ""))?.priority]);
    await s.work(4, async ({ name }) => s.see("runs", name));
    await first.remove();
    await s.outcome("removed", () => first.changePriority({ priority: 1 }));
  },

  async "promoteJobs ends all delays"(s) {
    const queue = s.queue();
    for (const name of ["a", "b"]) await queue.add(name, 1, { delay: hourMs });
    await queue.promoteJobs();
    await s.seeQueue("promoted", queue);
  },

  async "a retry sees the data of updateData, awaited or not"(s) {
    const queue = s.queue();
    const options = { attempts: 3, jobId: "order-7" };
    const added = await queue.add("order", { step: 0 }, options);
    await s.work(3, async (job) => {
      const { step } = s.see("runs with", job.data);
      if (step === 0) await job.updateData({ step: 1 });
      else for (const next of [9, step + 1]) void job.updateData({ step: next });
      if (step < 2) throw new Error("later");
    });
    await s.seeJob("at the end", queue, added);
    await added.remove();
    await s.seeJob("with the same id", queue, await queue.add("order", { step: 0 }, options));
  },

  async "moveToDelayed and moveToWait keep the attempt, the data and the progress"(s) {
    const { DelayedError, WaitingError } = s.classes;
    const queue = s.queue();
    const added = await queue.add("poll", 0, { removeOnComplete: 5 });
    s.worker(async (job, token) => {
      const { data, progress, attemptsMade, attemptsStarted, opts } = job;
      s.see("runs with", { data, progress, made: attemptsMade, attemptsStarted, opts });
      if (data === 2) return;
      await job.updateProgress(data + 10);
      if (data === 1) {
        await job.updateData(2);
        s.see("moveToWait", await job.moveToWait(token));
        throw new WaitingError();
      }
      // BullMQ's manual has this order.
      await job.moveToDelayed(Date.now() + hourMs, token);
      await job.updateData(1);
      throw new DelayedError();
    });
    await until(
      async () => (await added.isDelayed()) && (await queue.getJob(added.id ?? ""))?.data === 1,
    );
    s.see("minutes", Math.round(must(await queue.getJob(added.id ?? "")).delay / 60_000));
    await added.promote();
    await s.attempts(1);
    await s.seeJob("at the end", queue, added);
  },

  async "a job that has stalled once is not reported again after each move"(s) {
    const queue = s.queue();
    const added = await queue.add("poll", 1);
    const lost = s.worker(endless, { stalledInterval: 20, lockDuration: 1_000 });
    await s.emitted(1, "Worker active");
    await lost.close(true);
    let runs = 0;
    const poll = async (job: Job, token?: string): Promise<void> => {
      if (++runs === 3) return;
      await job.moveToWait(token);
      throw new s.classes.WaitingError();
    };
    s.worker(poll, { stalledInterval: 20, lockDuration: hourMs });
    await s.attempts(1);
    await s.seeJob("at the end", queue, added);
  },

  async "a moved job stays moved if its processor returns or fails"(s) {
    s.muteErrors();
    const queue = s.queue();
    for (const name of ["good", "bad"]) await queue.add(name, 1);
    const errors: string[] = [];
    s.worker(async (job, token) => {
      await job.moveToDelayed(Date.now() + hourMs, token);
      return byName(job);
    }).on("error", ({ message }) => errors.push(message.slice(0, 20)));
    await until(async () => errors.length >= 2 && (await queue.getDelayedCount()) === 2);
    s.see("errors", [...new Set(errors)]);
    await s.seeQueue("at the end", queue);
  },

  async "backoffStrategy names each delay, or ends the job"(s) {
    const queue = s.queue();
    const backoff = { type: "custom", delay: 7 };
    const added = await queue.add("bad", 1, { attempts: 9, backoff });
    const delays = [0, hourMs, -1];
    s.worker(byName, {
      settings: {
        async backoffStrategy(attemptsMade, type, error, job) {
          s.see("asked", [attemptsMade, type, error, job?.opts.backoff, job?.failedReason]);
          return must(delays[attemptsMade - 1]);
        },
      },
    });
    await s.attempts(2);
    await s.seeJob("in back-off", queue, added);
    await added.promote();
    await s.attempts(3);
    await s.seeJob("at the end", queue, added);
  },

  async "a job keeps options of its application, and those that do not change its run"(s) {
    const queue = s.queue();
    const own = { internal: true, tenant: { id: 7 }, attempts: 3, keepLogs: 5 } as JobsOptions;
    const added: Job[] = [];
    for (const stackTraceLimit of [0, 1])
      added.push(s.see("added", await queue.add("bad", 1, { ...own, stackTraceLimit })));
    s.worker(byName, { metrics: { maxDataPoints: 60 } });
    await s.attempts(6);
    for (const job of added) await s.seeJob("at the end", queue, job);
  },

  async "log calls do not disturb a job, and Bull Board recognizes the queue"(s) {
    const queue = s.queue();
    const added = await queue.add("a", 1);
    await s.work(1, async (job) => s.see("log", typeof (await job.log("a line"))));
    s.see("addJobLog", typeof (await queue.addJobLog(added.id ?? "", "another")));
    await added.clearLogs();
    s.see("cleared", await queue.getJobLogs(added.id ?? ""));
    s.see("version", String(queue.metaValues["version"]).startsWith("bullmq:"));
  },
};
