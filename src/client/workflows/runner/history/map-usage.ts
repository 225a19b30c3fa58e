/** The part of a history that its maps use, and the space that their items add to its limit. */
import { limits } from "../../../../base/limits.ts";
import {
  type CallEvent,
  type HistoryEvent,
  keyOfCall,
} from "../../../../protocol/workflow-history.ts";

interface RecordedMap {
  readonly key: string;
  readonly items: number;
  started: number;
  /** 0 while the map is not open. */
  unstarted: number;
  /** Shared with the maps around it. */
  readonly total: { bytes: number };
}

/** After this many results, a large one counts about a third in the estimate of the next. */
const resultsMemoryCount = 200;

export class MapUsage {
  /** By the key of a map, or of an item or a scope in it. */
  readonly #byScope = new Map<string, RecordedMap>();
  /** The map of the last call's event. The notes after that event count for it too. */
  #current: RecordedMap | undefined;
  #startedCount = 0;
  /** The lowest limit since the last failure. */
  #resumedBytes: number | undefined;
  readonly #sums = { count: 0, unstarted: 0, errorsBytes: 0, resultBytes: 0 };
  readonly #largest = { items: 0, bytes: 0 };

  /**
   * The records of all maps, and the items that open maps have yet to start. Since the last failure:
   * the size of the errors, and that of the larger recent results.
   */
  get sums(): Readonly<Record<"count" | "unstarted" | "errorsBytes" | "resultBytes", number>> {
    return this.#sums;
  }

  get largest(): { readonly items: number; readonly bytes: number } {
    return this.#largest;
  }

  /** The highest limit that leaves every item that has yet to start its allowance. */
  get ceilingBytes(): number {
    return limits.historyMaxBytes - this.#sums.unstarted * limits.itemAllowanceBytes;
  }

  /** An item adds its allowance only as it starts, so a map with large results stops early. */
  limitBytes(maxBytes: number): number {
    const earned = maxBytes + this.#startedCount * limits.itemAllowanceBytes;
    return Math.max(Math.min(earned, this.ceilingBytes), this.#resumedBytes ?? 0);
  }

  has(scope: string | undefined): boolean {
    return scope !== undefined && this.#byScope.has(scope);
  }

  get isCurrent(): boolean {
    return this.#current !== undefined;
  }

  /** Results cannot be taken back. So after a retry, items that keep to their allowance go on. */
  resumeAt(historyBytes: number): void {
    this.#resumedBytes = historyBytes + limits.mapResumeBytes;
    this.#sums.errorsBytes = this.#sums.resultBytes = 0;
  }

  /** Keeps these bytes from counting against the items after a retry. */
  excuse(bytes: number): void {
    if (this.#resumedBytes !== undefined) this.#resumedBytes += bytes;
  }

  observe(event: HistoryEvent, bytes: number): void {
    if ("type" in event) this.#current = this.#observeCall(event, bytes);
    else if (event.event === "stop") for (const key of event.dropped) this.#end(key);
    else if (event.event === "rewind" || event.event === "cancel")
      for (const key of this.#byScope.keys()) this.#end(key);
    if (this.#current === undefined) return;
    this.#sums.count++;
    this.#largest.bytes = Math.max(this.#largest.bytes, (this.#current.total.bytes += bytes));
  }

  #observeCall(event: CallEvent, bytes: number): RecordedMap | undefined {
    const outer = this.#byScope.get(event.scope ?? "");
    if (outer !== undefined) this.#measure(event, bytes);
    if (event.type !== "scope" && event.type !== "item") return outer;
    const key = keyOfCall({ type: "scope", name: event.name, occurrence: event.occurrence });
    if (event.event === "begun" && event.items !== undefined) this.#begin(key, event.items, outer);
    else if (event.type === "scope" && event.event !== "begun") {
      this.#end(key);
      if (outer !== undefined && outer.key === event.scope) this.excuse(limits.itemAllowanceBytes);
    } else if (outer !== undefined) this.#byScope.set(key, outer);
    if (event.type === "item" && outer !== undefined) {
      this.#startedCount++;
      // A retry with `from` may start the items once more.
      outer.started = (outer.started % outer.items) + 1;
      this.#setUnstarted(outer, outer.items - outer.started);
    }
    return this.#byScope.get(key);
  }

  #measure(event: CallEvent, bytes: number): void {
    const sums = this.#sums;
    if ("error" in event) sums.errorsBytes += bytes;
    else if (event.event === "done" && event.type !== "scope" && event.type !== "item")
      sums.resultBytes = Math.max(bytes, sums.resultBytes * (1 - 1 / resultsMemoryCount));
  }

  /** A retry may repeat the `begun` of a map whose items it keeps. */
  #begin(key: string, items: number, outer: RecordedMap | undefined): void {
    if (this.#byScope.get(key)?.items === items) return;
    const map = { key, items, started: 0, unstarted: 0, total: outer?.total ?? { bytes: 0 } };
    this.#end(key);
    this.#byScope.set(key, map);
    this.#setUnstarted(map, items);
    this.#largest.items = Math.max(this.#largest.items, items);
  }

  #end(key: string): void {
    const map = this.#byScope.get(key);
    if (map?.key === key) this.#setUnstarted(map, 0);
  }

  #setUnstarted(map: RecordedMap, count: number): void {
    this.#sums.unstarted += count - map.unstarted;
    map.unstarted = count;
  }
}
