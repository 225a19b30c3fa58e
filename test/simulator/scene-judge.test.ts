/** The judge of living workers, on scripted scenes. */
import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { type JobStory, type Run, brokenRule } from "../../simulator/living/scene-judge.ts";
import type { Job, Scene } from "../../simulator/living/scene.ts";

const faultMs = 1_000;
const dead = { isDone: false, reason: "the lease ended" } as const;

function run(fromMs: number, toMs: number, more: Partial<Run> = {}): Run {
  return { job: 0, worker: 0, attempt: 1, fromMs, toMs, wasAborted: false, ...more };
}

function job(runs: Run[], fields: Partial<Job> = {}, more: Partial<JobStory> = {}): JobStory {
  const plain = { group: undefined, waitMs: 0, blocks: false, isLate: false };
  return { job: { ...plain, ...fields }, runs, end: { isDone: true }, wasBegun: false, ...more };
}

/** By default, one worker is blocked for three leases. */
function judge(fields: Partial<Scene>, ...jobs: JobStory[]): string {
  const scene: Scene = {
    name: "scene",
    kind: "tasks",
    place: "network",
    fault: "block",
    stallMs: 9_000,
    workersCount: 1,
    hasOwner: false,
    hasBacklog: false,
    concurrency: 3,
    prefetch: undefined,
    attempts: 20,
    leaseMs: 3_000,
    timeoutMs: undefined,
    jobs: jobs.map((one) => one.job),
    ...fields,
  };
  return brokenRule({ scene, faultMs, jobs }) ?? "no rule is broken";
}

const blocker = (count: number): JobStory =>
  job(
    Array.from({ length: count }, (_, at) => run(faultMs + at * 4_000, 10_000 + at * 4_000)),
    { blocks: true },
  );

/** A job that starts again this long after the fault. */
const after = (ms: number) => job([run(0, Infinity), run(faultMs + ms, faultMs + ms + 100)]);

suite("the judge of living workers", () => {
  test("a blocking job may repeat only among several workers on a network, until its lease suffices", () => {
    assert.match(judge({}, blocker(2)), /started twice/);
    assert.match(judge({ place: "directory", workersCount: 2 }, blocker(2)), /started twice/);
    assert.match(judge({ workersCount: 2 }, blocker(3)), /no rule/);
    assert.match(judge({ workersCount: 2 }, blocker(4)), /too many leases/);
  });

  test("a blocked worker gets no further job, and keeps none that it has not started", () => {
    const late = job([run(10_000, 10_100, { attempt: 2 })], { isLate: true });
    assert.match(judge({}, blocker(1), late), /job 1 was given to a worker/);
    const kept = job([run(10_000, 10_100)]);
    assert.match(judge({ place: "directory", workersCount: 2 }, blocker(1), kept), /was kept/);
  });

  test("broken connections use no attempt within the grace, and keep the order of a group", () => {
    const cuts = { fault: "cuts" } as const;
    assert.match(judge(cuts, job([run(2_000, 2_100, { attempt: 2 })])), /within the grace/);
    assert.match(judge(cuts, job([run(12_000, 12_100, { attempt: 2 })])), /no rule/);
    const [first, second] = [run(0, 2_000), run(1_500, 2_500)];
    const group = { group: "a" };
    assert.match(
      judge(cuts, job([first], group), job([second], group)),
      /job 1 has started before/,
    );
  });

  test("an only attempt never starts twice, and is used unseen only if its worker is lost after a begin", () => {
    const [stop, kill] = [
      { fault: "stop", attempts: 1 },
      { fault: "kill", attempts: 1 },
    ] as const;
    const begun = job([], {}, { end: dead, wasBegun: true });
    assert.match(judge(stop, job([run(0, Infinity), run(2_000, 2_100)])), /started twice/);
    assert.match(judge(stop, begun), /no handler has seen it/);
    assert.match(judge(kill, begun), /no rule/);
    assert.match(judge(kill, job([], {}, { end: dead })), /no handler has seen it/);
  });

  test("a killed worker's job returns after the grace over a network, and before it on one machine", () => {
    assert.match(judge({ fault: "kill" }, after(500)), /within the grace/);
    assert.match(judge({ fault: "kill" }, after(11_000)), /no rule/);
    assert.match(judge({ fault: "kill" }, after(30_000)), /stays reserved/);
    assert.match(judge({ fault: "kill", place: "directory" }, after(11_000)), /returns late/);
  });
});
