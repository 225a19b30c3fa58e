/**
 * A cancel must also stop and undo the calls that a retry has set aside. The code does not make them
 * any more, so the cancel adopts them: an `adopt` note opens them without any code that awaits them.
 */
import { limits } from "../../../../base/limits.ts";
import {
  callOfKey,
  type HistoryEvent,
  keyOfCall,
  undoOfCall,
} from "../../../../protocol/workflow-history.ts";
import type { HistoryWriter } from "../history/history-writer.ts";
import type { Replay } from "../replay/replay.ts";
import type { PastCalls } from "./past-calls.ts";
import type { RetriedCalls } from "./retried-calls.ts";

/** Returns false if no call is left to adopt. */
export async function maybeAdopt(
  replay: Replay,
  history: HistoryWriter,
  retried: RetriedCalls,
): Promise<boolean> {
  const { calls, order } = replay;
  retried.follow();
  const setAside = callsToAdopt(replay, retried.past);
  for (const place of new Set(setAside.map((each) => each.place))) {
    const keys = setAside.filter((each) => each.place === place).map(({ key }) => key);
    for (let at = 0; at < keys.length; at += limits.noteCallsMaxCount)
      await history.addOfRun({
        event: "adopt",
        place,
        calls: keys.slice(at, at + limits.noteCallsMaxCount),
      });
    // A call that is still not open was removed by a deploy, and its undo with it.
    for (const call of keys.filter(
      (key) => !calls.open.has(key) && mayLeaveEffect(order.events, key),
    ))
      await history.addOfRun({ event: "started", call, lost: "code" });
  }
  return setAside.length > 0;
}

/** Each comes with the place of the retry that has set it aside. */
function callsToAdopt(
  { calls, order, undos }: Replay,
  past: PastCalls,
): { key: string; place: number }[] {
  const onStack = new Set(undos.stack.map(({ of }) => keyOfCall(undoOfCall(of))));
  return [...past.byKey].flatMap(([key, { last, needsStop, isInDoubt }]) => {
    const name = callOfKey(key);
    const undo = keyOfCall(undoOfCall(name));
    const isSetAside =
      order.keptOf(key).length > 0 ? !calls.open.has(key) : isInDoubt && !calls.hasMade(name);
    const isUndone = onStack.has(undo) || (past.byKey.get(undo)?.last ?? -1) > last;
    const place = past.retries.find((at) => at > last);
    return needsStop && isSetAside && !isUndone && place !== undefined ? { key, place } : [];
  });
}

function mayLeaveEffect(events: readonly HistoryEvent[], key: string): boolean {
  const place = events.findLastIndex((event) => "type" in event && keyOfCall(event) === key);
  const last = events[place];
  // The cancel of a blocked run skips events by a `failed` event, and has stopped their calls.
  const skipper = events.findLast((event) => "skips" in event && event.skips.includes(place));
  return skipper?.event === "rewind" && (last?.event !== "done" || last.hasUndo === true);
}
