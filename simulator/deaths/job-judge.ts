/** Judges a job by its lines in the journal, and by what its producer got from `result`. */
import { type Job, type JournalLine, type QueuePlan, failureOf } from "./job-workers.ts";

export interface JobStory {
  readonly job: Job;
  readonly queue: QueuePlan;
  readonly end: { readonly state: string; readonly reason?: string };
  readonly lines: readonly JournalLine[];
  /** The processes that a poison job has crashed. */
  readonly crashed: ReadonlySet<number>;
  /** Whether those crashes were the only faults during the job. */
  readonly isCalm: boolean;
  /** Whether other faults may have used up all its losses. */
  readonly mayBeLost: boolean;
  readonly mayBePurged: boolean;
}

/** Returns the first rule that is broken. */
export function brokenRule(story: JobStory): string | undefined {
  return wrongEnd(story) ?? wrongAttempts(story) ?? wrongHooks(story);
}

export function countOf(lines: readonly JournalLine[], event: JournalLine["event"]): number {
  return lines.filter((line) => line.event === event).length;
}

export function hasHookEnded(lines: readonly JournalLine[]): boolean {
  return countOf(lines, "hook finished") > 0 || countOf(lines, "hook failed") >= 5;
}

function wrongEnd({ job, end, lines, mayBeLost, mayBePurged }: JobStory): string | undefined {
  if (end.state === "done")
    return countOf(lines, "finished") > 0 ? undefined : "it has never finished";
  if (end.state === "cancelled") return mayBePurged ? undefined : "no purge has cancelled it";
  if (end.state !== "dead") return "result() has failed";
  if (end.reason !== failureOf(job) && !/worker crashed|lease ended/.test(end.reason ?? ""))
    return "result() gives neither its handler's error nor a loss as the reason";
  return job.kind === "good" && !mayBeLost ? "a good task has died" : undefined;
}

function wrongAttempts({ job, queue, end, lines, isCalm }: JobStory): string | undefined {
  const { maxDeliveries, maxLosses } = queue.settings;
  if (maxDeliveries === 1 && maxLosses === undefined && countOf(lines, "started") > 1)
    return "it has one attempt, and has started twice";
  for (const [at, line] of lines.entries()) {
    if (line.event !== "started") continue;
    if (line.isLast !== (line.deliveries === maxDeliveries)) return "isLast is wrong";
    if (maxLosses !== undefined && line.deliveries > countOf(lines.slice(0, at), "failed") + 1)
      return "Q50: a loss has used up an attempt";
  }
  if (!isCalm) return undefined;
  const survived = maxLosses ?? maxDeliveries - 1;
  const forgiven = survived === 1 ? 1 : 0;
  if (countOf(lines, "crashed") > survived + forgiven + 1)
    return "Q50: it has crashed too many processes";
  if (job.kind === "failing" && maxLosses !== undefined && end.reason !== failureOf(job))
    return "it has died of another task's crash";
  return undefined;
}

function wrongHooks({ end, lines, crashed, isCalm }: JobStory): string | undefined {
  const hooks = lines.filter(({ event }) => event.startsWith("hook"));
  if (end.state !== "dead")
    return hooks.length > 0 ? "onDead ran for a task that is not dead" : undefined;
  if (!hasHookEnded(hooks)) return "Q52: onDead has not run to its end";
  for (const [at, line] of hooks.entries()) {
    if (line.event !== "hook started") continue;
    if (line.reason !== end.reason) return "onDead got another reason than result()";
    const before = hooks[at - 1];
    if (isCalm && before && before.event !== "hook failed" && !crashed.has(before.process))
      return "Q52: onDead ran again, although it had neither failed nor lost its process";
  }
  return undefined;
}
