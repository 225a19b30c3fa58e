/** Scenarios of the option `deduplication`. */
import { byName, clockPasses, hourMs, type Scenarios } from "../stage.ts";

export const deduplication: Scenarios = {
  async "an id without ttl is taken until its job completes or finally fails"(s) {
    const queue = s.queue();
    const options = { deduplication: { id: "d" }, attempts: 2 };
    for (const [name, attempts] of [
      ["good", 1],
      ["bad", 3],
      ["last", 4],
    ] as const) {
      s.see("added", await queue.add(name, 1, options));
      s.see("while waiting", await queue.add("second", 2, options));
      await s.work(attempts, async (job) => {
        s.see("while active", (await queue.add("third", 3, options)).id);
        return byName(job);
      });
    }
    await s.seeQueue("at the end", queue);
  },

  async "an id with ttl outlasts its job, and ends while its job waits"(s) {
    const queue = s.queue();
    const long = { deduplication: { id: "long", ttl: hourMs }, removeOnComplete: true };
    await queue.add("first", 1, { ...long, jobId: "mine" });
    await s.work(1);
    s.see("after the job", await queue.add("second", 2, long));
    s.see("without ttl", await queue.add("third", 2, { deduplication: { id: "long" } }));
    await queue.add("short", 1, { deduplication: { id: "short", ttl: 5 } });
    await clockPasses(Date.now() + 20);
    await queue.add("after the ttl", 1, { deduplication: { id: "short", ttl: 5 } });
    await s.seeQueue("at the end", queue);
  },

  async "only extend sets a new ttl"(s) {
    const queue = s.queue();
    for (const extend of [false, true]) {
      const id = `extend-${extend}`;
      await queue.add("first", 1, { deduplication: { id, ttl: hourMs, extend } });
      await queue.add("second", 2, { deduplication: { id, ttl: 5, extend } });
      await clockPasses(Date.now() + 20);
      await queue.add("third", 3, { deduplication: { id, ttl: hourMs, extend } });
      await s.seeQueue(id, queue);
    }
  },

  async "replace replaces only a delayed job"(s) {
    const queue = s.queue();
    for (const more of [{ id: "a" }, { id: "b", ttl: hourMs, extend: true }]) {
      const options = { deduplication: { ...more, replace: true }, delay: hourMs };
      const first = await queue.add("first", 1, options);
      const second = s.see("replacement", await queue.add("second", 2, options));
      await s.seeJob("replaced", queue, first);
      await second.promote();
      s.see("while waiting", await queue.add("third", 3, options));
      await s.seeQueue("at the end", queue);
    }
  },

  async "removing a job frees its deduplication id"(s) {
    const queue = s.queue();
    const removals = {
      remove: (id: string) => queue.remove(id),
      drain: () => queue.drain(),
      clean: () => queue.clean(0, 0, "wait"),
    };
    for (const [how, remove] of Object.entries(removals))
      for (const more of [{}, { ttl: hourMs }]) {
        const options = { deduplication: { id: how + more.ttl, ...more } };
        const { id = "" } = await queue.add("first", 1, options);
        await clockPasses(Date.now() + 1);
        await remove(id);
        await queue.add("second", 2, { ...options, jobId: `${how}-${more.ttl}` });
        s.see(`${how}, ttl ${more.ttl}`, await queue.count());
        await queue.drain();
      }
  },

  async "removing a finished job frees its id with ttl"(s) {
    const queue = s.queue();
    const add = (name: string) => queue.add(name, 1, { deduplication: { id: name, ttl: hourMs } });
    const jobs = [await add("good"), await add("bad")];
    await s.work(2);
    for (const job of jobs) await job.remove().then(() => add(job.name));
    await s.seeQueue("at the end", queue);
  },

  async "jobId is checked before the deduplication id"(s) {
    const queue = s.queue();
    for (const [jobId, id] of [
      ["a", "x"],
      ["b", "x"],
      ["a", "y"],
      ["c", "y"],
      ["a", "y"],
    ] as const)
      s.see(
        `${jobId} with ${id}`,
        (await queue.add(jobId + id, 1, { jobId, deduplication: { id } })).id,
      );
    await s.seeQueue("at the end", queue);
  },

  async "a retried job does not take its deduplication id again"(s) {
    const queue = s.queue();
    const options = { deduplication: { id: "d" } };
    const job = await queue.add("bad", 1, options);
    await s.work(1);
    await job.retry();
    await queue.add("second", 2, { ...options, delay: hourMs });
    await s.work(2);
    await queue.add("third", 3, options);
    await s.seeQueue("at the end", queue);
  },

  async "obliterate frees all ids"(s) {
    const queue = s.queue();
    const options = { jobId: "a", deduplication: { id: "d", ttl: hourMs } };
    await queue.add("first", 1, options);
    await s.work(1);
    await queue.obliterate();
    await queue.add("second", 2, options);
    await s.seeQueue("at the end", queue);
  },
};
