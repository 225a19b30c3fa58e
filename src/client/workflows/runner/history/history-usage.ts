/**
 * What a history holds, and what it has promised to hold: the end of each call that has begun, and
 * its undo. The sums last as long as their replay, and cost O(1) for each event.
 */
import { must } from "../../../../base/assert.ts";
import { limits } from "../../../../base/limits.ts";
import type { HistorySize } from "../../../../protocol/history-limits.ts";
import {
  type CallEvent,
  type CallName,
  callOfKey,
  type HistoryEvent,
  keepsCalls,
  keyOfCall,
  undoOfCall,
} from "../../../../protocol/workflow-history.ts";
import { MapUsage } from "./map-usage.ts";

export class HistoryUsage {
  /** Until the calls made and {@link counted} add up to more, all open calls fit the limit. */
  fanOutCheckedUpTo = 0;
  /** The number of calls made at that check. */
  fanOutCheckedAt = 0;
  #maps: MapUsage | undefined;
  /** The keys of the calls that had begun at the last failure of a run with maps. */
  #begunEarlier: Set<string> | undefined;
  #counted = 1;
  #count = 0;
  #bytes = 0;
  #origin: HistorySize = { count: 0, bytes: 0 };
  #lastWarnable = this.#origin;
  /** By the key of a call: the bytes that are reserved for its end. */
  readonly #reserved = new Map<string, number>();
  #reservedBytes = 0;

  /** Absent until the history has a map. */
  get maps(): MapUsage | undefined {
    return this.#maps;
  }

  /** The records that count towards the limit: the input, and each call or attempt outside maps. */
  get counted(): number {
    return this.#counted;
  }

  /** The size that a restart could not free: the input, or all up to a retry that has kept calls. */
  get origin(): HistorySize {
    return this.#origin;
  }

  /** At the last event with `isLong`: the records outside maps, and the bytes beside the largest. */
  get lastWarnable(): HistorySize {
    return this.#lastWarnable;
  }

  get reserved(): HistorySize {
    return { count: this.#reserved.size, bytes: this.#reservedBytes };
  }

  /** Counts the events that are new since the last call. `records` begins with the input. */
  follow(events: readonly HistoryEvent[], records: readonly Uint8Array[]): void {
    while (this.#count <= events.length) {
      const event = this.#count === 0 ? undefined : events[this.#count - 1];
      const { length } = must(records[this.#count++]);
      this.#bytes += length;
      if (event === undefined) this.#origin = { count: 0, bytes: length };
      else this.#observe(event, length);
    }
  }

  /** Reserves the allowance for the end of a call, once. `scope` is the key of its scope. */
  reserve(call: CallName, scope: string | undefined): void {
    this.#reserve(call, this.#maps?.has(scope) === true, scope);
  }

  reservedFor(key: string): number {
    return this.#reserved.get(key) ?? 0;
  }

  #observe(event: HistoryEvent, bytes: number): void {
    if (event.event === "begun" && event.items !== undefined) this.#maps ??= new MapUsage();
    const maps = this.#maps;
    if (event.isLong)
      this.#lastWarnable = {
        count: this.#count - (maps?.sums.count ?? 0),
        bytes: this.#bytes - (maps?.largest.bytes ?? 0),
      };
    maps?.observe(event, bytes);
    if ("type" in event) return this.#observeCall(event, bytes);
    if (event.event === "stop") for (const key of event.dropped) this.#set(key, 0);
    if (event.event === "started")
      this.#reserve(undoOfCall(callOfKey(event.call)), maps?.isCurrent === true);
    if (keepsCalls(event))
      this.#origin = { count: this.#count - (maps?.sums.count ?? 0), bytes: this.#bytes };
    if (maps !== undefined && (event.event === "failed" || event.event === "rewind")) {
      maps.resumeAt(this.#bytes);
      this.#begunEarlier = new Set(this.#reserved.keys());
    }
  }

  #observeCall(event: CallEvent, bytes: number): void {
    const { type, scope } = event;
    const isEnd =
      event.event === "timeout" ? type !== "scope" : ["done", "error"].includes(event.event);
    // An undo that has failed is still to be done.
    if (type === "undo") return event.event === "done" ? this.#set(keyOfCall(event), 0) : undefined;
    const hasOneRecord = type === "step" || type === "atomic";
    if ((!isEnd || hasOneRecord) && !this.#maps?.has(scope)) this.#counted++;
    // No deploy can make the result smaller that such a child or task has already sent.
    if (!hasOneRecord && this.#begunEarlier?.delete(keyOfCall(event))) this.#maps?.excuse(bytes);
    if (isEnd) this.#set(keyOfCall(event), 0);
    else this.reserve(event, scope);
    if (event.hasUndo || event.isUnfinished) this.reserve(undoOfCall(event), scope);
  }

  /** Within a map, a record has neither its scope nor the name of its item. */
  #reserve(call: CallName, isInMap: boolean, scope = ""): void {
    const { name } = call;
    const bytes = isInMap
      ? limits.mapCallAllowanceBytes + Buffer.byteLength(name.slice(name.lastIndexOf("/")))
      : limits.callAllowanceBytes + Buffer.byteLength(name) + Buffer.byteLength(scope);
    this.#set(keyOfCall(call), bytes);
  }

  #set(key: string, bytes: number): void {
    this.#reservedBytes += bytes - this.reservedFor(key);
    if (bytes === 0) this.#reserved.delete(key);
    else this.#reserved.set(key, bytes);
  }
}
