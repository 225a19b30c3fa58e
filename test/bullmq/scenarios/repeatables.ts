/** What only BullMQ 5 has: the count `paused`, and `repeat`, whose delayed jobs are not observed. */
import type { JobsOptions, Queue } from "bullmq5";
import { must } from "../../../src/base/assert.ts";
import { without } from "../../../src/base/present.ts";
import { hourMs, type Scenarios, type Stage } from "../stage.ts";

const month = ((new Date().getMonth() + 6) % 12) + 1;
const pattern = `0 0 1 ${month} *`;
/** Its next multiple is about half a year away. */
const every = Math.floor((Date.now() + 180 * 24 * hourMs) / 100);

function queueOf(s: Stage): Queue {
  return s.queue() as unknown as Queue;
}

/** Only Truba has the `id`, which BullMQ had before version 5.10. */
async function listOf(queue: Queue, ...range: Parameters<Queue["getRepeatableJobs"]>) {
  return (await queue.getRepeatableJobs(...range)).map((each) => without(each, "id"));
}

export const repeatables: Scenarios = {
  async "the counts of waiting and paused jobs can be added"(s) {
    const queue = queueOf(s);
    await queue.add("a", 1);
    for (const change of ["pause", "resume"] as const) {
      await queue[change]();
      const { waiting, paused } = await queue.getJobCounts();
      s.see(change, [must(waiting) + must(paused), await queue.getWaitingCount()]);
      s.see("listed", (await queue.getJobs(["waiting", "paused"])).length);
    }
  },

  async "each name, jobId and timing is one repeatable job, however often it is added"(s) {
    const queue = queueOf(s);
    const all: [string, JobsOptions][] = [
      ["a", { repeat: { pattern } }],
      ["b", { repeat: { pattern: `1 ${pattern}` } }],
      ["a", { repeat: { pattern: `2 ${pattern}` }, jobId: "due" }],
      ["a", { repeat: { pattern: `3 ${pattern}`, tz: "Asia/Tokyo" } }],
      ["a", { repeat: { pattern: `4 ${pattern}`, utc: true } }],
      ["a", { repeat: { pattern: `5 ${pattern}`, key: "own" } }],
      ["a", { repeat: { cron: `6 ${pattern}` } as object }],
      ["a", { repeat: { every } }],
    ];
    for (const [name, opts] of [...all, ...all]) {
      const job = await queue.add(name, 1, opts);
      s.see("added", [job.name, job.data, job.repeatJobKey, job.delay > hourMs]);
    }
    await queue.add("a", 1, { repeat: { pattern: `7 ${pattern}`, key: "own" } });
    s.see("listed", [await listOf(queue), await listOf(queue, 1, 2, true)]);
    s.see("waiting", await queue.getWaitingCount());
    for (const [name, { repeat = {}, jobId }] of [...all.slice(0, 6), ...all.slice(0, 1)])
      s.see("removeRepeatable", await queue.removeRepeatable(name, repeat, jobId));
    const left = s.see("left", await listOf(queue));
    for (const { key } of [...left, ...left])
      s.see("removeRepeatableByKey", await queue.removeRepeatableByKey(key));
    s.see("at the end", await listOf(queue));
  },

  async "a repeatable job runs at the multiples of its interval, with its options"(s) {
    s.muteEvents();
    const queue = queueOf(s);
    const repeat = { every: 1_000 };
    const { repeatJobKey } = await queue.add("tick", { a: 1 }, { repeat, attempts: 2, jobId: "t" });
    const nextTimes: number[] = [];
    const second = s.gate();
    s.worker(async (job) => {
      if (nextTimes.length === 2) return;
      s.see("runs", [job.name, job.data, job.opts.attempts, job.repeatJobKey === repeatJobKey]);
      nextTimes.push(must((await queue.getRepeatableJobs())[0]?.next) % repeat.every);
      if (nextTimes.length === 2) second.open();
    });
    await second.opened;
    s.see("offsets", nextTimes);
    s.see("removed", await queue.removeRepeatable("tick", repeat, "t"));
  },

  async "with immediately, a repeatable job also runs now"(s) {
    s.muteEvents();
    const queue = queueOf(s);
    for (const repeat of [{ pattern }, { every }])
      await queue.add("a", 1, { repeat: { ...repeat, immediately: true } });
    s.see("waiting", await queue.getWaitingCount());
    await s.work(2);
    s.see("listed", (await listOf(queue)).map(({ key }) => key).toSorted());
  },
};
