/**
 * Decides which events rely on rules 3. From the first of them on, a run goes only to workers that
 * know those rules. Until then it replays alike under rules 2, so workers of version 0.6.0 share it.
 */
import type { HistoryEvent } from "../../protocol/workflow-history.ts";

/** Whether a worker of version 0.6.0 would continue differently after this event. */
export function needsRules3({ event }: HistoryEvent): boolean {
  return event === "error" || event === "stop" || event === "cancel";
}
