/**
 * The maps of a history. Their items are independent, so the code could have received the events of
 * different items in any order. A retry uses that to cut single items, and leave the others alone.
 */
import { must } from "../../../base/assert.ts";
import { type HistoryEvent, keyOfCall } from "../../../protocol/workflow-history.ts";

/** Stands for the run, as the key of a scope or the name of an item. */
const run = "";

export class MapOrder {
  /** By the keys of the maps' scopes: whether their items are named by indexes. */
  readonly isIndexed = new Map<string, boolean>();
  /** The names of the items, by the keys of their scopes. */
  readonly items = new Map<string, string>();
  /** The key of each call's scope, by its own key. An open item has no record but its start. */
  readonly #outer = new Map<string, string>();
  readonly #events: readonly HistoryEvent[];

  constructor(events: readonly HistoryEvent[]) {
    this.#events = events;
    for (const event of events)
      if (event.event === "begun" && event.items !== undefined)
        this.isIndexed.set(keyOfCall(event), event.isIndexed === true);
    for (const event of this.isIndexed.size === 0 ? [] : events) {
      if (!("type" in event)) continue;
      const { type, name, occurrence, scope = run } = event;
      const key = keyOfCall({ type: type === "item" ? "scope" : type, name, occurrence });
      this.#outer.set(key, scope);
      if (type === "item") this.items.set(key, name);
    }
  }

  mapOf(item: string): string | undefined {
    return this.items.has(item) ? this.#outer.get(item) : undefined;
  }

  /** The key of the innermost item around a call. */
  itemOf(call: string): string | undefined {
    return this.#pathFrom(call)
      .slice(1)
      .find((key) => this.items.has(key));
  }

  /** As {@link itemOf}, but the scope of an item belongs to that item. */
  itemAt(call: string): string | undefined {
    return this.items.has(call) ? call : this.itemOf(call);
  }

  /**
   * Moves the `changed` events to the end of the order, with all that may depend on them. Items of
   * one name count as one, since only their order tells their calls apart.
   */
  withChangesLast(order: readonly number[], changed: ReadonlySet<number>): number[] {
    const [stable, dependent] = [[] as number[], [] as number[]];
    const changedItems = new Set<string>();
    const changedScopes = new Set<string>();
    for (const place of order) {
      const { scope, endsScope } = scopeOf(must(this.#events[place]));
      const path = this.#pathFrom(scope);
      const items = [...path.flatMap((key) => this.items.get(key) ?? []), run];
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
  }

  /** The scopes around a key, from the inside out. Any client may write a turn, so scopes may form a cycle. */
  #pathFrom(key: string): string[] {
    const path = new Set([key]);
    for (const each of path) path.add(this.#outer.get(each) ?? run);
    return [...path];
  }
}

function scopeOf(event: HistoryEvent): { scope: string; endsScope: boolean } {
  if (event.event === "stop") return { scope: event.scope ?? run, endsScope: true };
  if (event.event === "started") return { scope: event.call, endsScope: false };
  if (!("type" in event)) return { scope: run, endsScope: false };
  if (event.type !== "scope") return { scope: event.scope ?? run, endsScope: false };
  return { scope: keyOfCall(event), endsScope: event.event !== "begun" };
}
