/** Job schedulers. Their next job is stored only once it is due, so delayed jobs are not observed. */
import type { Queue } from "bullmq";
import { until } from "../../support/checks.ts";
import {
  byName,
  clockPasses,
  hourMs,
  nextMillisecond,
  type Scenarios,
  type Stage,
} from "../stage.ts";

const hourly = { every: hourMs };
const month = ((new Date().getMonth() + 6) % 12) + 1;
const yearly = { pattern: `0 0 1 ${month} *` };

async function seeDue(s: Stage, label: string, queue: Queue): Promise<void> {
  const schedulers = await queue.getJobSchedulers();
  const jobs = await queue.getJobs(["waiting", "prioritized"]);
  s.see(label, {
    jobs: jobs.map(({ name, data, repeatJobKey }) => [name, data, repeatJobKey]),
    // An interval's times depend on the moment of its upsert.
    schedulers: schedulers.map((each) =>
      each.every
        ? { ...each, offset: 0, next: (each.next ?? 0) > Date.now() }
        : { ...each, offset: 0 },
    ),
  });
}

export const schedulers: Scenarios = {
  async "a scheduler's interval starts with one job, and again only if it changes"(s) {
    const queue = s.queue({ defaultJobOptions: { attempts: 3 } });
    await Promise.all(
      [queue, s.queue(), s.queue()].map((each) => each.upsertJobScheduler("s", hourly)),
    );
    const template = { name: "report", data: { a: 1 }, opts: { priority: 2 } };
    const job = s.see("upsert", await queue.upsertJobScheduler("s", hourly, template));
    await s.seeJob("its job", queue, job);
    await seeDue(s, "before it begins", queue);
    await s.work(1);
    await queue.upsertJobScheduler("s", hourly, { data: 2 });
    await seeDue(s, "the same interval", queue);
    await queue.upsertJobScheduler("s", { every: 2 * hourMs });
    await seeDue(s, "another interval", queue);
    await queue.upsertJobScheduler("s", yearly);
    await seeDue(s, "a pattern", queue);
  },

  async "with immediately, each upsert of a scheduler leaves one job that has not begun"(s) {
    const queue = s.queue();
    for (const round of [1, 2]) {
      for (const data of [1, 2]) {
        await nextMillisecond();
        await queue.upsertJobScheduler("s", { ...yearly, immediately: true }, { data });
      }
      await seeDue(s, `round ${round}`, queue);
      await s.work(round);
    }
  },

  async "schedulers have any id, and are listed by their next time"(s) {
    const queue = s.queue();
    const ids = ["a b", "a_b", "{x}}", "żółć", "a:b", "x".repeat(99), "x".repeat(100)];
    for (const [at, id] of ids.entries()) {
      const pattern = `0 ${at} ? ${month} 1/2`;
      const job = await queue.upsertJobScheduler(id, { pattern, tz: "Asia/Tokyo" });
      s.see(id, [job.name, job.repeatJobKey, job.delay > hourMs, await queue.getJobScheduler(id)]);
    }
    s.see("ranges", [
      await queue.getJobSchedulers(1, 2),
      await queue.getJobSchedulers(-2, -1, true),
    ]);
    for (const id of ["a b", "a b"]) s.see("remove", await queue.removeJobScheduler(id));
    s.see("removed", await queue.getJobScheduler("a b"));
    for (const repeat of [{}, { ...hourly, ...yearly }, { pattern: "x" }, { ...yearly, tz: "x" }])
      s.see("invalid", await queue.upsertJobScheduler("bad", repeat).catch(() => "refused"));
    s.see("counts", [await queue.getJobSchedulersCount(), await queue.getJobCounts("repeat")]);
    await queue.obliterate();
    await seeDue(s, "obliterated", queue);
  },

  async "a scheduler's due job cannot be drained, cleaned or removed"(s) {
    const queue = s.queue();
    const delaying = s.queue({ defaultJobOptions: { delay: hourMs } });
    await s.seeJob(
      "despite a default delay",
      queue,
      await delaying.upsertJobScheduler("s", hourly),
    );
    const job = await queue.upsertJobScheduler("s", hourly);
    const add = (jobId: string, opts = {}) => queue.add(jobId, 1, { jobId, ...opts });
    await Promise.all([add("w"), add("x", { priority: 1 }), add("y", { delay: hourMs })]);
    await Promise.all([queue.drain(), add("z")]);
    await seeDue(s, "drained", queue);
    await nextMillisecond();
    s.see("clean", [await queue.clean(0, 0, "wait"), await queue.getJobState("y")]);
    await queue.drain(true);
    s.see("the delayed job", await queue.getJobState("y"));
    await s.outcome("queue.remove", () => queue.remove(job.id ?? ""));
    s.see("job.remove", await job.remove().catch(({ code }: { code: number }) => code));
    await queue.removeJobScheduler("s");
    await seeDue(s, "without its scheduler", queue);
    await queue.drain();
    await seeDue(s, "drained again", queue);
  },

  async "without a worker, a scheduler keeps one job, which a pattern's upsert or removal drops"(
    s,
  ) {
    const queue = s.queue();
    await queue.upsertJobScheduler("kept", { every: 1_000 });
    for (const id of ["removed", "changed"])
      await queue.upsertJobScheduler(id, { pattern: "* * * * * *" });
    await clockPasses(Date.now() + 2_100);
    await until(async () => (await queue.count()) >= 3);
    s.see("jobs", await queue.count());
    await queue.removeJobScheduler("removed");
    await queue.upsertJobScheduler("changed", yearly);
    await queue.upsertJobScheduler("kept", { every: 1_000 });
    await seeDue(s, "afterwards", queue);
  },

  async "a scheduler continues while its jobs run or wait in back-off"(s) {
    const queue = s.queue();
    const [third, end] = [s.gate(), s.gate()];
    await queue.upsertJobScheduler(
      "s",
      { every: 1_000 },
      { opts: { attempts: 2, backoff: hourMs } },
    );
    let runs = 0;
    const processor = async () => {
      if (++runs === 1) throw new Error("later");
      if (runs === 3) third.open();
      await end.opened;
    };
    s.worker(processor, { concurrency: 2 });
    await third.opened;
    await clockPasses(Date.now() + 1_100);
    await until(async () => (await queue.count()) === 2);
    await queue.removeJobScheduler("s");
    await s.seeQueue("removed while the worker is busy", queue);
  },

  async "a job that its processor has moved back outlasts an upsert, and can be drained"(s) {
    s.muteEvents();
    const queue = s.queue();
    const { id = "" } = await queue.upsertJobScheduler("s", { ...yearly, immediately: true });
    const worker = s.worker(async (job, token) => {
      await job.moveToDelayed(Date.now() + hourMs, token);
      throw new s.classes.DelayedError();
    });
    await s.emitted(1, "Worker active");
    await worker.close();
    await (await queue.getJob(id))?.promote();
    await queue.upsertJobScheduler("s", yearly);
    const jobs = await queue.getWaiting();
    s.see(
      "waiting",
      jobs.map((job) => [job.attemptsStarted, job.failedReason, job.stacktrace?.length ?? 0]),
    );
    await queue.drain();
    s.see("drained", await queue.getWaitingCount());
  },

  async "a job does not fail by stalling while its scheduler exists"(s) {
    const queue = s.queue();
    const options = { maxStalledCount: 0, stalledInterval: 50 };
    for (const [at, id] of ["kept", "removed"].entries()) {
      await queue.upsertJobScheduler(id, hourly, { opts: { removeOnFail: true } });
      const lost = s.worker(() => new Promise(() => {}), { ...options, lockDuration: 1_000 });
      await s.emitted(2 * at + 1, "Worker active");
      if (id === "removed") await queue.removeJobScheduler(id);
      await lost.close(true);
      const next = s.worker(byName, options);
      await s.attempts(at + 1);
      await next.close();
    }
  },
};
