/** Scenarios of counts, lists and states. */
import { pluck } from "../../support/checks.ts";
import { nextMillisecond, type Scenarios, states } from "../stage.ts";
import { fill } from "./removing.ts";

const kinds = ["Waiting", "Prioritized", "Delayed", "Active", "Completed", "Failed"] as const;

export const reading: Scenarios = {
  async "a new queue is empty"(s) {
    const queue = s.queue();
    await s.seeQueue("empty", queue);
    for (const id of ["a", "99999999", "", "-1", "9".repeat(30)])
      await s.seeJob("unknown", queue, { id });
    s.see("without an id", await queue.getJob(undefined as never));
  },

  async "the counts agree with the states, also while paused"(s) {
    const { queue } = await fill(s, 2);
    await queue.add("more", 1);
    for (const change of ["resume", "pause"] as const) {
      await queue[change]();
      await s.seeQueue(change, queue);
      s.see("count", await queue.count());
      for (const kind of kinds) s.see(kind, await queue[`get${kind}Count`]());
      for (const types of [
        [],
        ["wait"],
        ["waiting", "failed", "failed"],
        ["wait", "waiting"],
        ["paused" as "wait"],
        ["waiting-children"],
      ] as const)
        s.see(`of ${types.join()}`, [
          await queue.getJobCounts(...types),
          await queue.getJobCountByTypes(...types),
        ]);
      s.see("by priority", await queue.getCountsPerPriority([0, 1, 1, 7]));
      s.see("children", await queue.getWaitingChildrenCount());
    }
  },

  async "lists have an order and a range"(s) {
    const { queue } = await fill(s, 3);
    for (const kind of kinds) {
      s.see(kind, await queue[`get${kind}`]());
      s.see(`${kind} 1 to 5`, pluck(await queue[`get${kind}`](1, 5), "name"));
    }
    for (const types of [
      ...states,
      "wait" as const,
      ["failed" as const, "waiting" as const],
      [],
      undefined,
    ])
      for (const range of [[], [0, 0], [1, -1], [-2, -1], [2, 1], [0, 1, true], [1, -1, true]] as [
        number?,
        number?,
        boolean?,
      ][])
        s.see(JSON.stringify([types, range]), pluck(await queue.getJobs(types, ...range), "name"));
  },

  async "a job reports its state"(s) {
    const { queue, jobs } = await fill(s, 1);
    for (const job of jobs) {
      const answers = [
        job.getState(),
        job.isWaiting(),
        job.isDelayed(),
        job.isActive(),
        job.isCompleted(),
        job.isFailed(),
        job.isWaitingChildren(),
      ];
      s.see(job.name, await Promise.all(answers));
      s.see("as JSON", JSON.parse(JSON.stringify((await queue.getJob(job.id ?? ""))?.toJSON())));
    }
  },

  async "calls cover more jobs than one page has"(s) {
    const queue = s.queue();
    await queue.addBulk(Array.from({ length: 1_100 }, (_, data) => ({ name: "a", data })));
    s.see("across pages", pluck(await queue.getWaiting(998, 1_002), "data"));
    s.see("newest", pluck(await queue.getJobs("waiting", 0, 1), "data"));
    await nextMillisecond();
    s.see("cleaned", [(await queue.clean(0, 0, "wait")).length, await queue.count()]);
  },

  async "a range of a long list can be anywhere, also among jobs with priorities"(s) {
    const queue = s.queue();
    await queue.addBulk(
      Array.from({ length: 2_200 }, (_, data) => ({
        name: "a",
        data,
        opts: { priority: data % 2, ...(data % 3 === 0 && { jobId: `j${data}` }) },
      })),
    );
    for (const type of ["waiting", "prioritized"] as const)
      for (const asc of [true, false])
        for (const [start, end] of [
          [-1, -1],
          [-5, -3],
          [1_097, -1],
          [1_096, -2],
          [-4, 1_097],
          [1_098, 1_200],
          [1_100, 1_101],
          [-1_200, 1],
          [-2, -3],
          [50, 1_060],
        ])
          s.see(
            `${type} ${start} ${end} ${asc}`,
            pluck(await queue.getJobs(type, start, end, asc), "data"),
          );
  },

  async "a job with a jobId has no numeric id as well"(s) {
    const queue = s.queue();
    const [{ id = "" } = {}] = await queue.addBulk(
      [{}, { jobId: "a" }].map((opts) => ({ name: "a", data: 1, opts })),
    );
    await queue.remove(String(Number(id) + 1));
    await s.seeQueue("at the end", queue);
  },
};
