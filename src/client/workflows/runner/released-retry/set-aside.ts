/** Finds the calls that a retry has set aside and that have an undo, so that the run can report them. */
import { must } from "../../../../base/assert.ts";
import type { HistoryOrder } from "../../../../protocol/history-order.ts";
import {
  type CallEvent,
  type HistoryEvent,
  callOfKey,
  keyOfCall,
  undoOfCall,
} from "../../../../protocol/workflow-history.ts";
import type { Replay } from "../replay/replay.ts";

/** Unless the run ends now, returns only the calls that a scope or rollback should have undone. */
export function setAsideIn(
  { order, scopes, calls, undos, hasReleasedRetry }: Replay,
  endsRun: boolean,
): CallEvent[] {
  const { events } = order;
  if (!hasReleasedRetry || (!endsRun && scopes.undone.size === 0)) return [];
  const ofScopes = events.filter((event) => "type" in event).filter(({ type }) => type === "scope");
  const outerOf = new Map<string | undefined, string | undefined>(
    ofScopes.map((event) => [keyOfCall(event), event.scope]),
  );
  // The key of the run is `undefined`.
  const isWithin = ({ scope }: CallEvent): boolean => {
    const path = new Set([scope]);
    for (const key of path) path.add(outerOf.get(key));
    return [...path].some((key) => scopes.undone.has(key));
  };
  const owned = new Set([...undos.stack, ...undos.owed].map(({ of }) => keyOfCall(of)));
  const isLeft = (event: CallEvent): boolean =>
    !calls.open.has(keyOfCall(event)) && !owned.has(keyOfCall(event));
  const unfinished = new Map(
    [...unreached(events), ...skippedChildren(order)].map((event) => [keyOfCall(event), event]),
  );
  return [...keptWithUndo(order), ...[...unfinished.values()].filter(isLeft)].filter(
    (call) => endsRun || isWithin(call),
  );
}

/** The results of the finished calls with an undo that the code has not received again. */
export function keptWithUndo({ events, kept }: HistoryOrder): CallEvent[] {
  return [...kept.keys()]
    .map((place) => must(events[place]))
    .filter((event) => event.event === "done")
    .filter(({ hasUndo }) => hasUndo);
}

/**
 * The last event of each repeated call that is in doubt, has an undo, and has not been reached
 * again: neither the call nor its undo has an event since the retry.
 */
function unreached(events: readonly HistoryEvent[]): CallEvent[] {
  const latest = new Map<string, CallEvent>();
  /** By the key of the undo. */
  const owed = new Map<string, CallEvent>();
  for (const event of events) {
    if ("type" in event) {
      latest.set(keyOfCall(event), event);
      owed.delete(undoKeyOf(keyOfCall(event)));
    }
    if (event.event !== "rewind" && event.event !== "renew") continue;
    for (const key of event.lostUndos ?? []) {
      const last = latest.get(key);
      if (last !== undefined) owed.set(undoKeyOf(key), last);
    }
    for (const key of event.renews) if (!key.startsWith("undo ")) owed.delete(undoKeyOf(key));
  }
  return [...owed.values()];
}

/** The skipped `begun` events of open and failed children. Those may have finished steps. */
function skippedChildren({ events, applied }: HistoryOrder): CallEvent[] {
  const starts = new Map<string, CallEvent>();
  for (const [place, event] of events.entries()) {
    if (event.event === "rewind") for (const key of event.renews) starts.delete(key);
    if (!("type" in event) || event.type !== "child") continue;
    if (event.event === "begun" && !applied.has(place)) starts.set(keyOfCall(event), event);
    else if (event.event !== "error") starts.delete(keyOfCall(event));
  }
  return [...starts.values()];
}

/** The same for a call and for its undo. */
function undoKeyOf(key: string): string {
  return key.startsWith("undo ") ? key : keyOfCall(undoOfCall(callOfKey(key)));
}
