/** The health of a queue or a workflow in words, for the console and for `truba status`. */
import { spanText } from "../base/time/span-text.ts";
import type { WorkflowStatus } from "./cluster-status.ts";
import type { Percentiles, QueueHealth } from "./results/queue-results.ts";

export interface Trouble {
  readonly cause: "failing" | NonNullable<QueueHealth["late"]>;
  /** What is wrong and why. It follows the queue's name, and may quote an error or a worker's name. */
  readonly text: string;
  readonly advice: string;
}

const failureAdvice = "Fix the cause of the error, then retry the tasks.";

/** `undefined` unless the queue is failing or late. */
export function troubleOf(health: QueueHealth | undefined): Trouble | undefined {
  if (health === undefined) return undefined;
  const { failing, late, error, longest, blockedBy, oldestWaitMs } = health;
  const reason = error === undefined ? "" : `: ${error.reason.split("\n")[0]}`;
  // A hung handler would also block the retries.
  if (failing === true && late !== "hung" && late !== "unattended")
    return { cause: "failing", text: `is failing${reason}`, advice: failureAdvice };
  if (late === undefined) return undefined;
  const trouble = (why: string, advice: string): Trouble => ({
    cause: late,
    text: `is ${oldestWaitMs < 1_000 ? "" : `${spanText(oldestWaitMs)} `}late: ${why}`,
    advice,
  });
  const hungAdvice =
    "If it hangs, restart that worker, and give its handler a timeout. Let a long task report its progress.";
  switch (late) {
    case "unattended":
      return trouble("no worker takes its tasks", "Start a worker.");
    case "hung":
      if (blockedBy !== undefined || longest === undefined)
        return trouble(`task ${blockedBy} does not end, and blocks its group`, hungAdvice);
      return trouble(
        `task ${longest.task} has run for ${spanText(longest.runMs)}, and its handler may hang`,
        hungAdvice,
      );
    case "failures":
      return blockedBy === undefined
        ? trouble(`no delivery succeeds${reason}`, failureAdvice)
        : trouble(
            `task ${blockedBy} fails, and blocks its group`,
            `${failureAdvice} Cancel that task only if it can never succeed.`,
          );
    case "limit":
      return trouble(
        "the backlog grows at the queue's rate or concurrency limit",
        "Raise the limit, or push fewer tasks.",
      );
    case "backlog":
      return trouble(
        "tasks arrive faster than the workers finish them",
        "Add workers, or raise their concurrency.",
      );
    default:
      return late satisfies never;
  }
}

/** It quotes the name of the step and the id of the run, which are users' text. */
export function longStepText({ id, name, runMs }: NonNullable<WorkflowStatus["longStep"]>): string {
  return `step "${name}" of run ${id} has run for ${spanText(runMs)}, and may hang`;
}

/** When the queue will be done. */
export function drainText({ drainMs, growing, oldestWaitMs, retrying }: QueueHealth): string {
  if (growing === true) return "growing";
  if (drainMs === 0) return "none";
  if (drainMs !== undefined) return `drains in ${spanText(drainMs)}`;
  if (oldestWaitMs < 1_000 && retrying === 0) return "none";
  return oldestWaitMs < 20_000 && retrying === 0 ? "no estimate yet" : "not shrinking";
}

export function percentilesText({ p50Ms, p95Ms }: Percentiles): string {
  return `${spanText(p50Ms)} / ${spanText(p95Ms)}`;
}
