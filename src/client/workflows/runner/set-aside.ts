/** Finds the finished calls that a scope or rollback could not undo, since no code has made them again. */
import { must } from "../../../base/assert.ts";
import type { HistoryOrder } from "../../../protocol/history-order.ts";
import { type CallEvent, keyOfCall } from "../../../protocol/workflow-history.ts";

/** `undoneScopes` has the keys of scopes, and `undefined` for the run. */
export function setAsideWithin(
  { events, kept }: HistoryOrder,
  undoneScopes: ReadonlySet<string | undefined>,
): CallEvent[] {
  if (kept.size === 0) return [];
  const scopes = events.filter((event) => "type" in event).filter(({ type }) => type === "scope");
  const outerOf = new Map<string | undefined, string | undefined>(
    scopes.map((event) => [keyOfCall(event), event.scope]),
  );
  const isWithin = ({ scope }: CallEvent): boolean => {
    const path = new Set([scope]);
    for (const key of path) path.add(outerOf.get(key));
    return [...path].some((key) => undoneScopes.has(key));
  };
  return [...kept.keys()]
    .map((place) => must(events[place]))
    .filter((event) => event.event === "done")
    .filter((event) => event.hasUndo && isWithin(event));
}
