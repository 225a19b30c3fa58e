/**
 * Decides which events rely on rules 3. Until the first of them, a run replays alike under rules 2.
 *
 * The node treats a run with such an event as one that may have a map: it cannot check a retry with
 * `from` against `maxBytes`, and it searches the history for maps. So other runs stay at rules 2.
 */
import type { HistoryEvent } from "../../../../protocol/workflow-history.ts";
import { hasTraits } from "../../../error-traits.ts";

/** Whether a run would continue differently after this event under rules 2. */
export function needsRules3(event: HistoryEvent): boolean {
  if (event.settlesLosers || "valuesOf" in event || "items" in event) return true;
  if ("type" in event && event.type === "question") return true;
  // Under rules 2, the run would end without saying what is not undone.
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
