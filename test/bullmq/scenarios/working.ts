/** Scenarios of a worker's life, its options, and progress. */
import { type EventEmitter, once } from "node:events";
import type { Queue, Worker } from "bullmq";
import type { Redis } from "ioredis6";
import { byName, endless, hourMs, type Scenarios, type Stage } from "../stage.ts";

function addMany(queue: Queue, count: number): Promise<unknown> {
  return queue.addBulk(Array.from({ length: count }, (_, data) => ({ name: `at-${data}`, data })));
}

/** Records the events of a worker's life, in order with the other observations. */
function seeLife(s: Stage, worker: Worker): void {
  for (const event of ["paused", "resumed", "closing", "closed"] as const)
    worker.on(event, (...values: unknown[]) => s.see(event, values));
}

export const working: Scenarios = {
  async "concurrency limits the active jobs, and can be changed"(s) {
    const queue = s.queue();
    await addMany(queue, 6);
    const [first, rest] = [s.gate(), s.gate()];
    const worker = s.worker((job) => (job.data === 0 ? first : rest).opened, { concurrency: 2 });
    await s.emitted(2, "Worker active");
    await s.seeQueue("two", queue);
    worker.concurrency = 3;
    first.open();
    await s.emitted(4, "Worker active");
    await s.attempts(1);
    await s.seeQueue("three", queue);
    await s.outcome("check of 0", () => (worker.concurrency = 0));
    s.see("fields", [
      worker.concurrency,
      worker.opts.concurrency,
      worker.name,
      worker.qualifiedName,
      typeof worker.id,
    ]);
    rest.open();
    await s.attempts(6);
  },

  async "two workers of one name run each job once"(s) {
    const queue = s.queue();
    const gate = s.gate();
    for (let count = 0; count < 2; count++) s.worker(() => gate.opened, { name: "mailer" });
    await addMany(queue, 8);
    await s.emitted(2, "Worker active");
    gate.open();
    await s.attempts(8);
    await s.seeQueue("at the end", queue);
  },

  async "constructors refuse wrong names and options"(s) {
    const { classes, connection } = s;
    for (const name of ["", "a:b"])
      await s.outcome(`check of "${name}"`, () => new classes.Queue(name, { connection }).close());
    for (const options of [{ concurrency: 0 }, { concurrency: Infinity }, { maxStalledCount: -1 }])
      await s.outcome(
        `check of ${Object.entries(options).join()}`,
        () => void s.worker(byName, options),
      );
  },

  async "without autorun, a worker runs from run until close"(s) {
    const queue = s.queue();
    await addMany(queue, 1);
    const worker = s.worker(byName, { autorun: false });
    await once(worker, "ready");
    s.see("before", [await worker.waitUntilReady(), worker.isRunning(), worker.isPaused()]);
    await s.seeQueue("before", queue);
    let hasEnded = false;
    const running = worker.run().then(() => (hasEnded = true));
    s.see("at once", worker.isRunning());
    await s.attempts(1);
    await s.outcome("a second run", () => worker.run());
    s.see("has ended", hasEnded);
    await worker.close();
    await running;
    s.see("after", worker.isRunning());
  },

  async "Worker.pause waits for the active job, and resume continues"(s) {
    const queue = s.queue();
    await addMany(queue, 2);
    const gate = s.gate();
    const worker = s.worker(() => gate.opened);
    seeLife(s, worker);
    await s.emitted(1, "Worker active");
    await worker.resume();
    const pausing = worker.pause();
    await s.seeQueue("pausing", queue);
    gate.open();
    await pausing;
    await worker.pause();
    await s.seeQueue("paused", queue);
    s.see("flags", [worker.isPaused(), worker.isRunning(), await queue.isPaused()]);
    await worker.resume();
    await s.attempts(2);
    s.see("flags", [worker.isPaused(), worker.isRunning()]);
  },

  async "close waits for the active job, and starts no other"(s) {
    const queue = s.queue();
    await addMany(queue, 2);
    const gate = s.gate();
    const worker = s.worker((_job, token, signal) =>
      gate.opened.then(() => [typeof token, signal?.aborted]),
    );
    seeLife(s, worker);
    await s.emitted(1, "Worker active");
    s.see("closing before", worker.closing);
    const closing = [worker.close(), worker.close()];
    await s.seeQueue("closing", queue);
    gate.open();
    s.see("close", [await Promise.all(closing), worker.closing instanceof Promise]);
    await s.seeQueue("closed", queue);
    s.see("queue", [await queue.close(), await queue.close(), queue.closing instanceof Promise]);
  },

  async "a forced close does not wait, and leaves the job active"(s) {
    const queue = s.queue();
    await addMany(queue, 1);
    const worker = s.worker(endless, { lockDuration: hourMs });
    await s.emitted(1, "Worker active");
    await worker.close(true);
    await s.seeQueue("closed", queue);
  },

  async "jobs that have stalled together run again together"(s) {
    const queue = s.queue();
    await addMany(queue, 3);
    const options = { concurrency: 3, stalledInterval: 20 };
    const lost = s.worker(endless, { ...options, lockDuration: 1_000 });
    await s.emitted(3, "Worker active");
    await lost.close(true);
    const gate = s.gate();
    s.worker(() => gate.opened, { ...options, lockDuration: hourMs });
    await s.emitted(6, "Worker active");
    await s.seeQueue("again", queue);
  },

  async "a paused queue accepts jobs and starts none"(s) {
    const queue = s.queue();
    s.see("pause", [await queue.isPaused(), await queue.pause(), await queue.pause()]);
    await s.worker().waitUntilReady();
    await s.seeJob("added", queue, await queue.add("a", 1));
    s.see("for another Queue", await s.queue().isPaused());
    await s.seeQueue("paused", queue);
    s.see("resume", [await queue.resume(), await queue.isPaused()]);
    await s.attempts(1);
  },

  async "limiter holds jobs back across workers"(s) {
    const queue = s.queue();
    await addMany(queue, 5);
    for (let count = 0; count < 2; count++)
      s.worker(byName, { limiter: { max: 3, duration: hourMs }, concurrency: 4 });
    await s.attempts(3);
    await s.seeQueue("limited", queue);
  },

  async "limiter lets jobs run when its duration is over"(s) {
    await addMany(s.queue(), 3);
    const beforeMs = Date.now();
    s.worker(byName, { limiter: { max: 1, duration: 30 } });
    await s.attempts(3);
    s.see("not early", Date.now() - beforeMs >= 55);
  },

  async "drained fires each time that the worker runs out of jobs"(s) {
    const queue = s.queue();
    const worker = s.worker();
    s.see("at the start", await once(worker, "drained"));
    for (const count of [3, 6]) {
      let started = 0;
      worker.on("active", () => started++);
      const drained = once(worker, "drained").then(() => started);
      await addMany(queue, 3);
      s.see("jobs before drained", await drained);
      await s.attempts(count);
    }
  },

  async "progress reaches the listeners, the next attempt and the kept job"(s) {
    const queue = s.queue();
    await s.queueEvents();
    const job = await queue.add("a", 1, { attempts: 2 });
    await s.work(2, async (running) => {
      if (running.attemptsMade > 0) return running.progress;
      for (const progress of [40, 40, "half", false, { step: [1] }]) {
        s.see("update", [await running.updateProgress(progress), running.progress]);
        s.see("stored", (await queue.getJob(job.id ?? ""))?.progress);
      }
      throw new Error("once more");
    });
    await s.emitted(1, "QueueEvents completed");
    await s.seeJob("completed", queue, job);
  },

  async "a listener that throws does not change the job's fate"(s) {
    const queue = s.queue();
    const worker = s.worker();
    for (const event of ["active", "completed", "failed"] as const)
      worker.on(event, () => {
        throw new Error(`in ${event}`);
      });
    for (const [at, name] of ["good", "bad"].entries())
      await queue.add(name, 1).then(() => s.attempts(at + 1));
    await s.seeQueue("at the end", queue);
  },

  async "waitUntilFinished gives the result or the last error, before and after the end"(s) {
    const queue = s.queue();
    const events = await s.queueEvents({ autorun: false });
    const removed = { removeOnComplete: true, removeOnFail: true };
    const jobs = await queue.addBulk(
      ["good", "bad"].flatMap((name) =>
        [{ attempts: 2 }, removed, { ...removed, jobId: name }].map((opts) => ({
          name,
          data: { n: 1 },
          opts,
        })),
      ),
    );
    await s.outcome("too slow", () => jobs[0]?.waitUntilFinished(events, 5));
    const waits = Promise.allSettled(jobs.map((job) => job.waitUntilFinished(events, hourMs)));
    await s.seeQueue("waiting", queue);
    await s.work(7);
    s.see("before", await waits);
    await s.emitted(6, "QueueEvents completed", "QueueEvents failed");
    for (const job of jobs.filter(({ opts }) => !opts.removeOnFail))
      await s.outcome("after", () => job.waitUntilFinished(events));
  },

  async "QueueEvents reports only what happens while it is open"(s) {
    const queue = s.queue();
    s.worker();
    await queue.add("before", 1);
    await s.attempts(1);
    const events = await s.queueEvents();
    await s.outcome("a second run", () => events.run());
    await queue.add("during", 2, { jobId: "mine" });
    await s.emitted(1, "QueueEvents completed");
    s.see("close", [
      await events.close(),
      events.name,
      events.qualifiedName,
      events.closing instanceof Promise,
    ]);
    await queue.add("after", 3);
    await s.attempts(3);
  },

  async "progress that nobody awaits is stored before the job ends"(s) {
    const queue = s.queue();
    await s.queueEvents();
    const jobs = [await queue.add("good", 1), await queue.add("bad", 1)];
    // The worker's own event would show the job at a moment of chance.
    s.worker((job) => {
      for (const progress of [1, 2, 3]) void job.updateProgress(progress);
      return byName(job);
    }).removeAllListeners("progress");
    await s.emitted(2, "QueueEvents completed", "QueueEvents failed");
    for (const job of jobs) await s.seeJob(job.name, queue, job);
  },

  async "a job that fails while its worker closes uses an attempt"(s) {
    const queue = s.queue();
    const job = await queue.add("bad", 1, { attempts: 2 });
    for (const count of [1, 2]) {
      const worker: Worker = s.worker(async (running) => {
        void worker.close();
        await queue.count();
        return byName(running);
      });
      await s.attempts(count);
      await s.seeJob("after the close", queue, job);
    }
  },

  async "a worker that is paused or closed at once starts no job"(s) {
    const queue = s.queue();
    const [paused, closed] = [s.worker(), s.worker()];
    await Promise.all([paused.pause(), closed.close()]);
    await addMany(queue, 1);
    await s.seeQueue("before resume", queue);
    await paused.resume();
    await s.attempts(1);
  },

  async "all three classes are emitters, and can disconnect"(s) {
    // BullMQ's `disconnect` would end the connection that all scenarios share.
    const own = () => ({ connection: (s.connection as Partial<Redis>).duplicate?.() ?? {} });
    for (const made of [s.queue(own()), s.worker(byName, own()), await s.queueEvents()]) {
      const emitter = made as EventEmitter;
      const listener = (error: Error) => s.see("heard", error);
      emitter.on("error", listener);
      emitter.off("error", listener);
      emitter.once("error", listener);
      for (const text of ["first", "second"]) emitter.emit("error", new Error(text));
      s.see("options", typeof made.opts.connection);
      await made.waitUntilReady();
      await made.close();
      s.see("disconnect", await made.disconnect());
    }
  },
};
