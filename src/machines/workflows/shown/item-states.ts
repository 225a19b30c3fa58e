/** Decides the state of a map's item, from its own events and those that have skipped or stopped it. */
import { must } from "../../../base/assert.ts";
import type { ItemState } from "../../../protocol/results/workflow-results.ts";
import { isFinished, isOpenRun } from "../../../protocol/verbs/workflow-fields.ts";
import { keyOfCall, undoOfCall } from "../../../protocol/workflow-history.ts";
import type { RunRow } from "../run-row.ts";
import type { RecordedItem, ShownHistory } from "./shown-history.ts";

export function stateOfItem(history: ShownHistory, run: RunRow, item: RecordedItem): ItemState {
  const isCurrent = history.order.applied.has(item.start);
  const hasEnded = stands(history, run, item.end);
  const end = hasEnded ? item.end : stopOf(history, item);
  // An undo before the end is a part of the item's own work.
  const undone = end >= 0 && item.lastUndo > end ? undoStateOf(history, run, item) : undefined;
  if (undone !== undefined) return undone;
  if (!isCurrent) return "skipped";
  if (hasEnded) return history.callAt(end)?.event === "done" ? "done" : "failed";
  return end >= 0 || isFinished(run) ? "dropped" : "inProgress";
}

/** A failed run already skips the errors that a retry would repeat. They stand until that retry. */
export function stands(history: ShownHistory, run: RunRow, place: number): boolean {
  if (history.holds(place)) return true;
  const event = history.callAt(place);
  const isRetried = isOpenRun(run.state) && (event?.type === "undo" || !run.cancelRequested);
  return event?.event === "error" && !isRetried;
}

/** The place of the event that has stopped the item if that was open, or -1. */
function stopOf(history: ShownHistory, { map, start }: RecordedItem): number {
  return map.stop > start && history.holds(map.stop) ? map.stop : history.cancel;
}

/** `undefined` if going back has skipped its undos. */
function undoStateOf(
  history: ShownHistory,
  run: RunRow,
  item: RecordedItem,
): ItemState | undefined {
  if (history.callAt(item.lastUndo)?.event === "done" && !history.holds(item.lastUndo))
    return undefined;
  if (item.undoneCount === item.places.length) return "undone";
  /** The undos that have not succeeded, each with the place of its last event or of its call's. */
  const owed = new Map<string, number>();
  for (const place of item.places) {
    const event = must(history.callAt(place));
    if (event.type === "undo" && event.event === "done") owed.delete(keyOfCall(event));
    else if (event.type === "undo") owed.set(keyOfCall(event), place);
    else if (event.event === "done" && event.hasUndo && history.holds(place))
      owed.set(keyOfCall(undoOfCall(event)), place);
  }
  if (owed.size === 0) {
    item.undoneCount = item.places.length;
    return "undone";
  }
  const hasFailed = (place: number): boolean =>
    history.callAt(place)?.event === "error" && stands(history, run, place);
  return isFinished(run) || [...owed.values()].some(hasFailed) ? "undoFailed" : "undoing";
}
