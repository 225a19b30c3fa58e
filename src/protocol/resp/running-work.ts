/**
 * The command by which a process names its running work to the owner of a shared directory. It has
 * no reply, since one is sent for each task. See `node/requests/local-work.ts`.
 *
 *     TRUBA.RUNNING task        QUEUE TASK LEASE  LEASE_MS TIMEOUT_MS
 *     TRUBA.RUNNING session|run SESSION 0  EPOCH  LEASE_MS TIMEOUT_MS      0 ms: no timeout
 *     TRUBA.RUNNING                                                        forget all named work
 */
import type { RunningWork } from "../channel.ts";

export const runningCommand = "TRUBA.RUNNING";

export function runningWords(work: RunningWork | undefined): string[] {
  if (work === undefined) return [runningCommand];
  const item =
    "task" in work
      ? ["task", work.queue, work.task, work.lease]
      : [work.isRun ? "run" : "session", work.session, 0, work.epoch];
  return [runningCommand, ...item, work.leaseMs, work.timeoutMs ?? 0].map(String);
}
