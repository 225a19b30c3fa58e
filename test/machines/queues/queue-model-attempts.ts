/** The queue model's rules for failures and losses: what kills a task, and what protects it. */
import type { QueueSettings } from "../../../src/protocol/results/queue-results.ts";
import type { ModelTask } from "./queue-model-content.ts";

export type DeliveryEnd = "failed" | "fatal" | "lost" | "forgiven" | "uncounted";

export const noLosses = { losses: 0, lossesInRow: 0, expiries: 0, lapsed: undefined };

/** Q108. */
export function leaseMsOf({ expiries }: ModelTask, askedMs: number): number {
  return Math.max(askedMs, Math.min(askedMs * 2 ** expiries, 3_600_000));
}

/** Counts the end of a delivery (Q10, Q11, Q50). Returns whether the task dies. */
export function countEnd(task: ModelTask, settings: QueueSettings, end: DeliveryEnd): boolean {
  const { maxLosses = null, maxDeliveries = 20 } = settings;
  if (end === "fatal") return true;
  if (end === "failed") task.lossesInRow = 0;
  if (end === "lost" || end === "forgiven") {
    task.losses++;
    task.lossesInRow++;
    if (end === "lost" && task.losses > (maxLosses ?? Infinity)) return true;
  }
  if (end === "uncounted" || end === "forgiven" || (end === "lost" && maxLosses !== null)) {
    task.deliveries--;
    return false;
  }
  return task.deliveries >= ((ownLimitOf(task) ?? maxDeliveries) || Infinity);
}

/** A task's own limit does not apply in a dead-letter queue. */
export function ownLimitOf({ origin, maxDeliveries }: ModelTask): number | undefined {
  return origin === undefined ? maxDeliveries : undefined;
}

/** The warnings with which a waiting task is delivered. */
export function warningsOf(task: ModelTask, settings: QueueSettings) {
  const alone = task.lossesInRow >= 3 || (task.losses > 0 && !survives(task, settings, ["lost"]));
  return {
    ...(!survives(task, settings, ["failed"]) && { last: true }),
    ...(alone && { alone }),
    ...(task.losses === 0 && !alone && runsOnce(task, settings) && { once: true }),
    ...(task.losses > 0 && { losses: task.losses }),
  };
}

/** Q104: whether a worker that confirms starts gets the task provisionally. */
export function awaitsBegin(task: ModelTask, settings: QueueSettings): boolean {
  return !survives(task, settings, ["lost"]);
}

function runsOnce(task: ModelTask, { maxDeliveries, maxLosses }: QueueSettings): boolean {
  return (ownLimitOf(task) ?? maxDeliveries) === 1 && !maxLosses;
}

/** Q61. A cautious pop is that of a default worker. */
export function mayPrefetch(
  task: ModelTask,
  settings: QueueSettings,
  isCautious: boolean,
): boolean {
  if (task.losses > 0) return false;
  if (isCautious) return survives(task, settings, ["lost", "lost"]);
  return task.deliveries === 0 && survives(task, settings, ["lost"]);
}

/** Tries the deliveries on a copy, so that a prediction cannot differ from what would happen. */
function survives(task: ModelTask, settings: QueueSettings, ends: DeliveryEnd[]): boolean {
  const copy = { ...task };
  return ends.every((end) => {
    copy.deliveries++;
    return !countEnd(copy, settings, end);
  });
}
