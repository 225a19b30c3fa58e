/**
 * Decides which events rely on rules 3. From the first of them on, a run goes only to workers that
 * know those rules. Until then it replays alike under rules 2, so workers of version 0.6.0 share it.
 */
import type { HistoryEvent } from "../../../../protocol/workflow-history.ts";
import { hasTraits } from "../../../error-traits.ts";

/** Whether a worker of version 0.6.0 would continue differently after this event. */
export function needsRules3(event: HistoryEvent): boolean {
  if (event.settlesLosers || "valuesOf" in event || "items" in event) return true;
  if ("type" in event && event.type === "question") return true;
  // An older worker would end the run without saying what is not undone.
  if (event.event === "cancel") return true;
  if (event.event === "started") return event.lost !== undefined;
  if (event.event === "stop") return event.failedChildren !== undefined;
  // A rollback cancels a failed child.
  if (event.event === "error" && event.type === "child") return true;
  if (event.event === "unrecorded" || event.event === "renew" || event.event === "adopt")
    return true;
  // The next push of a stopped task has the same idempotency key.
  if (event.event === "attempt") return event.type === "task" && event.error.code !== "QUEUEFULL";
  // A scope throws the error of its own code, and not the recorded one.
  if (event.event !== "error" || event.type === "scope") return false;
  return event.type === "task" || hasTraits(event.error);
}
