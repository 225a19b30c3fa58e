/**
 * The items of a map are independent, so the code could have received the events of different items
 * in any order. `only` and `from` used that to cut single items, and leave the others alone.
 */
import { must } from "../../../base/assert.ts";
import { type HistoryEvent, keyOfCall } from "../../../protocol/workflow-history.ts";
import type { CallGraph } from "../retry/call-graph.ts";
import { wholeRun } from "../retry/run-maps.ts";

/**
 * Moves the events with these ranks after those of the other items of their maps, with all that may
 * depend on them. Items of one name count as one, since only their order tells their calls apart.
 * This changes every rank, and so invalidates the previous plan's cut.
 */
export function rankLast(graph: CallGraph, ranks: readonly number[]): void {
  const { maps, events } = graph;
  if (maps.items.size === 0) return;
  const changed = new Set(ranks.flatMap((rank) => graph.order[rank] ?? []));
  graph.reorder((order) => {
    const [stable, dependent] = [[] as number[], [] as number[]];
    const changedItems = new Set<string>();
    const changedScopes = new Set<string>();
    for (const place of order) {
      const { scope, endsScope } = scopeOf(must(events[place]));
      const path = maps.pathFrom(scope);
      const items = [...path.flatMap((key) => maps.items.get(key) ?? []), wholeRun];
      const depends =
        changed.has(place) ||
        items.some((name) => changedItems.has(name)) ||
        (endsScope && changedScopes.has(scope));
      (depends ? dependent : stable).push(place);
      if (!depends) continue;
      changedItems.add(must(items[0]));
      for (const key of path) changedScopes.add(key);
    }
    return [...stable, ...dependent];
  });
}

function scopeOf(event: HistoryEvent): { scope: string; endsScope: boolean } {
  if (event.event === "stop") return { scope: event.scope ?? wholeRun, endsScope: true };
  if (event.event === "started") return { scope: event.call, endsScope: false };
  if (!("type" in event)) return { scope: wholeRun, endsScope: false };
  if (event.type !== "scope") return { scope: event.scope ?? wholeRun, endsScope: false };
  return { scope: keyOfCall(event), endsScope: event.event !== "begun" };
}
