/**
 * A history, decoded for display. Each event belongs to the innermost item of a map around its call,
 * or else to the run. So the steps of either can be shown without those of the others. Records are
 * only ever added, and nothing here is used while an operation is applied.
 */
import { assert, must } from "../../../base/assert.ts";
import { TrubaError } from "../../../base/errors.ts";
import { HistoryOrder } from "../../../protocol/history-order.ts";
import {
  type CallEvent,
  type CallName,
  type HistoryEvent,
  callOfKey,
  callTypes,
  decodeHistory,
  decodeRecord,
  isNote,
  keyOfCall,
  labelOfCall,
  undoOfCall,
} from "../../../protocol/workflow-history.ts";
import type { PlacedEvent } from "../run-steps.ts";

export interface RecordedMap extends CallName {
  /** The item that has made it. */
  readonly outer: RecordedItem | undefined;
  /** In the order of their first starts. */
  readonly items: RecordedItem[];
  readonly indexByName: Map<string, number>;
  total: number;
  /** The place of its last event. */
  last: number;
  /** The place of the last stop that has ended its items, or -1. */
  stop: number;
}

export interface RecordedItem extends CallName {
  readonly map: RecordedMap;
  /** The places of the events of its calls, with those of the maps in it. */
  readonly places: number[];
  /** The places of its last start, end and undo, or -1. */
  start: number;
  end: number;
  lastUndo: number;
  /** The number of its `places` when a read last found it undone. Later reads skip that check. */
  undoneCount: number;
}

type Owner = RecordedItem | undefined;

export class ShownHistory {
  readonly order = new HistoryOrder([]);
  /** By label. */
  readonly maps = new Map<string, RecordedMap>();
  /** The place of the last event of each child and task that has not succeeded, by its key. */
  readonly delegated = new Map<
    string,
    { readonly begun: Extract<CallEvent, { event: "begun" }>; last: number }
  >();
  /** As JSON. */
  input: string | undefined;
  recordsCount = 0;
  /** The place of the cancel, or -1. */
  cancel = -1;
  readonly #ofRun: number[] = [];
  readonly #owners: Owner[] = [];
  /** For what is within items: by the key of each scope, and by that of each call's undo. */
  readonly #ownerByKey = new Map<string, RecordedItem>();
  readonly #mapByKey = new Map<string, RecordedMap>();
  /** The parts of stops and rewinds that are about the calls of one owner. */
  readonly #shares = new Map<Owner, PlacedEvent[]>();
  readonly #memos = new Map<string, { readonly version: string; readonly value: unknown }>();
  #renewalsCount = 0;
  #failure: TrubaError | undefined;

  /** Counts the events by which a call can lose its undo. */
  get renewalsCount(): number {
    return this.#renewalsCount;
  }

  /** Skips the records that it has already. Throws TrubaError DATAVERSION if one is not an event. */
  extend(from: number, records: readonly Buffer[]): this {
    assert(from <= this.recordsCount, "records of a history are missing");
    if (this.#failure !== undefined) throw this.#failure;
    try {
      for (const record of records.slice(this.recordsCount - from)) {
        if (this.recordsCount === 0) this.input = JSON.stringify(decodeHistory([record]).input);
        else this.#add(decodeRecord(record, this.order.events));
        this.recordsCount++;
      }
      return this;
    } catch (cause) {
      // Any client may write a turn, so a record may contain arbitrary data.
      const text = `record ${this.recordsCount} of the history is not an event`;
      this.#failure =
        cause instanceof TrubaError ? cause : new TrubaError("DATAVERSION", text, { cause });
      throw this.#failure;
    }
  }

  /** Keeps one value of each name, until `version` changes. */
  memo<Value>(name: string, version: string, compute: () => Value): Value {
    if (this.#memos.get(name)?.version !== version)
      this.#memos.set(name, { version, value: compute() });
    return must(this.#memos.get(name)).value as Value;
  }

  /** The events of the calls of an item, or of the run, with those that stop or skip them. */
  eventsOf(owner: Owner): PlacedEvent[] {
    const own = owner?.places.filter((place) => this.#owners[place] === owner) ?? this.#ofRun;
    return (this.cancel < 0 ? own : [...own, this.cancel])
      .map((place) => ({ place, event: must(this.order.events[place]) }))
      .concat(this.#shares.get(owner) ?? [])
      .sort((a, b) => a.place - b.place);
  }

  callAt(place: number): CallEvent | undefined {
    const event = place < 0 ? undefined : this.order.events[place];
    return event !== undefined && "type" in event ? event : undefined;
  }

  /** Whether no retry has skipped the event, or has marked it to be skipped. */
  holds(place: number): boolean {
    return this.order.applied.has(place) || this.order.kept.has(place);
  }

  ownerOf(call: CallName): Owner {
    return this.#ownerByKey.get(keyOfCall(undoOfCall(call)));
  }

  #add(event: HistoryEvent): void {
    const place = this.order.events.length;
    this.order.add(event);
    this.#owners.push(undefined);
    if (event.event === "rewind" || event.event === "renew") this.#renewalsCount++;
    if (event.event === "cancel") this.cancel = place;
    else if (event.event === "stop") this.#addStop(event, place);
    else if (event.event === "rewind") this.#addRewind(event, place);
    else if (event.event !== "failed" && !isNote(event)) this.#addCall(event, place);
  }

  #addCall(event: CallEvent, place: number): void {
    const { type, name, atMs, scope = "" } = event;
    if (!callTypes.includes(type) || typeof name !== "string" || !Number.isFinite(atMs))
      throw new Error("a field has the wrong type");
    if ("error" in event && typeof event.error.message !== "string")
      throw new Error("an error has no message");
    if (type === "item") return this.#startItem(event, place);
    if (type === "scope" && this.#mapByKey.has(scope)) {
      must(this.#ownerByKey.get(keyOfCall(event))).end = place;
      return;
    }
    // The undo of a call that was set aside runs outside its item.
    const owner =
      this.#ownerByKey.get(scope) ??
      (type === "undo" ? this.#ownerByKey.get(keyOfCall(event)) : undefined);
    if (type === "scope") this.#addScope(event, place, owner);
    else if (type === "child" || type === "task") this.#addDelegated(event, place);
    this.#owners[place] = owner;
    if (owner === undefined) this.#ofRun.push(place);
    else if (type !== "undo") this.#ownerByKey.set(keyOfCall(undoOfCall(event)), owner);
    for (let item = owner; item !== undefined; item = item.map.outer) {
      item.places.push(place);
      if (type === "undo") item.lastUndo = place;
      else if (item.end >= 0 && !this.holds(item.end)) item.end = -1;
    }
  }

  #startItem({ name, occurrence, scope = "" }: CallEvent, place: number): void {
    const map = must(this.#mapByKey.get(scope));
    const key = keyOfCall({ type: "scope", name, occurrence });
    const known = this.#ownerByKey.get(key);
    if (known?.map === map) return void Object.assign(known, { start: place, end: -1 });
    const item: RecordedItem = {
      type: "scope",
      name,
      occurrence,
      map,
      places: [],
      start: place,
      end: -1,
      lastUndo: -1,
      undoneCount: -1,
    };
    map.indexByName.set(name, map.items.push(item) - 1);
    this.#ownerByKey.set(key, item);
  }

  #addScope(event: CallEvent, place: number, outer: Owner): void {
    const { type, name, occurrence } = event;
    const key = keyOfCall(event);
    const known = this.#mapByKey.get(key);
    if (outer !== undefined) this.#ownerByKey.set(key, outer);
    if (known !== undefined) known.last = place;
    if (event.event !== "begun") return;
    // After going back, other code may use the name of a map for a plain scope.
    if (event.items === undefined) return void this.#mapByKey.delete(key);
    if (!Number.isSafeInteger(event.items)) throw new Error("a map has no number of items");
    const map = known ?? {
      type,
      name,
      occurrence,
      outer,
      items: [],
      indexByName: new Map<string, number>(),
      total: 0,
      last: place,
      stop: -1,
    };
    map.total = event.items;
    this.#mapByKey.set(key, map);
    this.maps.set(labelOfCall(map), map);
  }

  #addDelegated(event: CallEvent, place: number): void {
    const key = keyOfCall(event);
    const begun = event.event === "begun" ? event : this.delegated.get(key)?.begun;
    if (begun === undefined || event.event === "done") this.delegated.delete(key);
    else this.delegated.set(key, { begun, last: place });
  }

  #addStop(event: Extract<HistoryEvent, { event: "stop" }>, place: number): void {
    for (const key of [event.scope ?? "", ...event.dropped]) {
      const map = this.#mapByKey.get(key);
      if (map !== undefined) map.stop = place;
    }
    for (const [owner, dropped] of Map.groupBy(event.dropped, (key) =>
      this.ownerOf(callOfKey(key)),
    ))
      this.#share(owner, { place, event: { ...event, dropped } });
  }

  #addRewind(event: Extract<HistoryEvent, { event: "rewind" }>, place: number): void {
    const isRepeated = (at: number): boolean => {
      const call = this.callAt(at);
      if (call === undefined || this.#mapByKey.has(call.scope ?? "")) return false;
      return this.order.keptOf(keyOfCall(call)).length === 0;
    };
    for (const [owner, skips] of Map.groupBy(
      event.skips.filter(isRepeated),
      (at) => this.#owners[at],
    ))
      this.#share(owner, { place, event: { ...event, skips } });
  }

  #share(owner: Owner, share: PlacedEvent): void {
    this.#shares.getOrInsert(owner, []).push(share);
  }
}
