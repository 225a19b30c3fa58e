/** The maps of a history, and the items around its calls. */
import { type HistoryEvent, keyOfCall } from "../../../protocol/workflow-history.ts";

/** Stands for the run, as the key of a scope or the name of an item. */
export const wholeRun = "";

export class RunMaps {
  /** By the keys of the maps' scopes: whether their items are named by indexes. */
  readonly isIndexed = new Map<string, boolean>();
  /** The names of the items, by the keys of their scopes. */
  readonly items = new Map<string, string>();
  /** The key of each call's scope, by its own key. An open item has no record but its start. */
  readonly #outer = new Map<string, string>();

  constructor(events: readonly HistoryEvent[]) {
    for (const event of events)
      if (event.event === "begun" && event.items !== undefined)
        this.isIndexed.set(keyOfCall(event), event.isIndexed === true);
    for (const event of this.isIndexed.size === 0 ? [] : events) {
      if (!("type" in event)) continue;
      const { type, name, occurrence, scope = wholeRun } = event;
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
    return this.pathFrom(call)
      .slice(1)
      .find((key) => this.items.has(key));
  }

  /** As {@link itemOf}, but the scope of an item belongs to that item. */
  itemAt(call: string): string | undefined {
    return this.items.has(call) ? call : this.itemOf(call);
  }

  /** The scopes around a key, from the inside out. Any client may write a turn, so scopes may form a cycle. */
  pathFrom(key: string): string[] {
    const path = new Set([key]);
    for (const each of path) path.add(this.#outer.get(each) ?? wholeRun);
    return [...path];
  }
}
