/** Judges a scene by what its handlers saw, and by how its jobs ended. */
import { limits } from "../../src/base/limits.ts";
import { type Job, type JobEnd, type Scene, isLocal, isStall } from "./scene.ts";

/** One call of a handler. Times are those of the simulation. */
export interface Run {
  readonly job: number;
  readonly worker: number;
  readonly attempt: number;
  readonly fromMs: number;
  /** When it returned, or its worker was ended. */
  toMs: number;
  wasAborted: boolean;
}

export interface JobStory {
  readonly job: Job;
  readonly runs: readonly Run[];
  readonly end: JobEnd | undefined;
  /** Whether a worker has told the node that it begins the job. */
  readonly wasBegun: boolean;
}

export interface SceneStory {
  readonly scene: Scene;
  /** When the fault began. */
  readonly faultMs: number;
  readonly jobs: readonly JobStory[];
}

/** Returns the first rule that is broken. */
export function brokenRule(story: SceneStory): string | undefined {
  for (const [number, job] of story.jobs.entries()) {
    const rule = wrongEnd(story, job) ?? wrongRepeat(story, job) ?? wrongStart(story, job);
    if (rule !== undefined) return `job ${number} ${rule}`;
  }
  return mustRunOnce(story.scene) ? wrongOrder(story) : undefined;
}

/** Whether nothing in the scene may take work from a worker that has begun it. */
function mustRunOnce(scene: Scene): boolean {
  const { fault, workersCount, attempts } = scene;
  if (!isStall(scene)) return fault === "cuts";
  // A late result counts, unless another worker has got the work, or it has become dead.
  return isLocal(scene) || (workersCount === 1 && attempts > 1);
}

function wrongEnd({ scene }: SceneStory, { runs, end, wasBegun }: JobStory): string | undefined {
  if (end === undefined) return "never ends";
  if (end.isDone)
    return runs.some(({ toMs }) => toMs < Infinity) ? undefined : "is done, and never finished";
  if (scene.attempts > 1) return "is dead";
  if (!/worker crashed|worker was stopped|lease ended|no heartbeat/.test(end.reason ?? ""))
    return "is dead without the reason";
  if (runs.length > 0) return mustRunOnce(scene) ? "is dead, and its worker lives" : undefined;
  // The node cannot know whether a worker that it has lost after a `begin` got to the handler.
  const mayLoseBegun = scene.fault === "kill" || (!isLocal(scene) && isStall(scene));
  return wasBegun && mayLoseBegun ? undefined : "is dead, and no handler has seen it";
}

function wrongRepeat(story: SceneStory, { job, runs }: JobStory): string | undefined {
  const { scene, faultMs } = story;
  const [first, second] = runs;
  if (mustRunOnce(scene) && first?.wasAborted === true) return "was aborted";
  if (first === undefined) return undefined;
  if (second === undefined)
    return scene.fault === "timeout" && job.blocks ? "has outlasted its timeout" : undefined;
  if (scene.attempts === 1) return "has one attempt, and has started twice";
  if (mustRunOnce(scene)) return "has started twice";
  if (scene.fault === "block") {
    const doublings = Math.ceil(Math.log2((blockersCount(scene) * scene.stallMs) / scene.leaseMs));
    // An instance is declared dead at its first long block, which doubles no lease.
    const deaths = scene.place === "instance" ? scene.workersCount : 0;
    return job.blocks && runs.length > doublings + deaths + 1 ? "needs too many leases" : undefined;
  }
  if (scene.fault === "timeout" && job.blocks) {
    if (second.fromMs < first.fromMs + (scene.timeoutMs ?? 0)) return "returns before its timeout";
    return second.fromMs < first.toMs ? undefined : "returns only after its block";
  }
  if (scene.fault !== "kill") return undefined;
  const isReserved = second.fromMs >= faultMs + limits.reclaimGraceMs;
  if (scene.place !== "network") return isReserved ? "returns late after a death" : undefined;
  if (!isReserved) return "returns within the grace";
  return second.fromMs < faultMs + 2 * limits.reclaimGraceMs ? undefined : "stays reserved";
}

function wrongStart(story: SceneStory, { job, runs, wasBegun }: JobStory): string | undefined {
  const { scene, faultMs } = story;
  const [first] = runs;
  const { fault, place, workersCount, hasOwner } = scene;
  if (fault === "stop" || fault === "close")
    return runs.some(({ attempt }) => attempt > 1) ? "has used an attempt in a stop" : undefined;
  if (first === undefined) return undefined;
  // A delivery that was on its way cannot be reclaimed, and is lost when the grace ends.
  if (fault === "cuts" && first.attempt > 1 && first.fromMs < faultMs + limits.reclaimGraceMs)
    return "has used an attempt within the grace";
  // A second block may begin just after a delivery.
  if (blockersCount(scene) > 1) return undefined;
  if (job.isLate && mustRunOnce(scene) && first.attempt > 1 && hadBegunWork(story))
    return "was given to a worker whose lease had expired";
  const hasHelp = place === "directory" && workersCount > 1 && !hasOwner && !wasBegun;
  const isLong = fault === "block" && scene.stallMs > 2 * scene.leaseMs;
  if (hasHelp && isLong && job.group === undefined && !isInBatchOfBlocker(story, first))
    return first.fromMs < faultMs + scene.stallMs ? undefined : "was kept by a blocked worker";
  return undefined;
}

function blockersCount({ jobs }: Scene): number {
  return jobs.filter(({ blocks }) => blocks).length;
}

/** Nothing shows the node that a worker is stalled if it holds no work. */
function hadBegunWork({ scene, faultMs, jobs }: SceneStory): boolean {
  const isStalled = ({ fromMs, toMs }: Run) => fromMs <= faultMs && toMs >= faultMs + scene.stallMs;
  return jobs.some(({ runs }) => runs.some(isStalled));
}

/** The library has started the whole batch, although its handler turns to this job later. */
function isInBatchOfBlocker({ scene, jobs }: SceneStory, { worker, fromMs }: Run): boolean {
  const blocking = jobs.find(({ job }) => job.blocks)?.runs[0];
  return scene.kind === "batches" && blocking?.worker === worker && blocking.toMs === fromMs;
}

function wrongOrder({ jobs }: SceneStory): string | undefined {
  const lastEnds = new Map<string, number>();
  for (const [number, { job, runs }] of jobs.entries()) {
    const [run] = runs;
    if (job.group === undefined || run === undefined) continue;
    if (run.fromMs < (lastEnds.get(job.group) ?? 0))
      return `job ${number} has started before an earlier job of its group ended`;
    lastEnds.set(job.group, run.toMs);
  }
  return undefined;
}
