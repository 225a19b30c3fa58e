/**
 * The calls of a history, with the ranks of their events and of their causes. A call cannot depend
 * on an event whose rank is above that of its cause, since the code had already made it by then.
 * docs/inside/workflows.md#retry defines the terms of this folder.
 */
import { must } from "../../../base/assert.ts";
import { HistoryOrder } from "../../../protocol/history-order.ts";
import {
  type CallEvent,
  type CallName,
  type HistoryEvent,
  callOfKey,
  keyOfCall,
  labelOfCall,
  undoOfCall,
} from "../../../protocol/workflow-history.ts";
import { keysIn, qualifiedLabel } from "../recorded-events.ts";
import type { RunName } from "../run-errors.ts";
import { MapOrder } from "./map-order.ts";

/** One execution of a call. If `only` or `from` repeats the call, a new one begins. */
export interface GraphCall extends CallName {
  readonly key: string;
  /** The places of its events and `started` notes, also of those that a plain retry has skipped. */
  readonly places: number[];
  /** Its last event. */
  latest?: CallEvent;
  child?: RunName | undefined;
  /** Absent if a worker before version 0.7.0 has recorded the call. */
  cause?: number;
  /**
   * The rank of its cause. Without a `cause`, the rank before its first event. Infinity if the call
   * is set aside.
   */
  causeRank: number;
  /** The rank of its last event, or of the stop that dropped it. Infinity if that is not applied. */
  lastRank: number;
  /** A stop has ended it without an outcome. */
  isDropped: boolean;
}

export class CallGraph {
  readonly events: readonly HistoryEvent[];
  /** In the order of their first records. */
  readonly calls: readonly GraphCall[];
  readonly maps: MapOrder;
  /** The places of the events that an earlier retry has kept, and that are not reused yet. */
  readonly kept: ReadonlySet<number>;
  /**
   * For a failed run: the places that its `failed` event skips. {@link order} still has them. Every
   * later replay skips them, so a plan must keep those whose calls it does not repeat.
   */
  readonly plainSkips: ReadonlySet<number>;
  /** By call key: the repeated steps and tasks that are in doubt, and have no new event yet. */
  readonly unreached = new Map<string, GraphCall>();
  /** The keys of the calls that have ever had a `started` note, as for `undoUnfinished`. */
  readonly noted = new Set<string>();
  readonly #applied: readonly number[];
  #order: readonly number[];
  #ranks: ReadonlyMap<number, number>;
  /** The repeated calls that a stop has undone before they had a new record. */
  readonly #undone: readonly GraphCall[];
  readonly #byKey = new Map<string, GraphCall>();
  #byLabel: Map<string, GraphCall[]> | undefined;
  /** For each `rewind` event that has repeated results: its place, and that of the first result. */
  readonly #repeats: { readonly place: number; readonly firstResult: number }[] = [];
  readonly #sharedNames = new Set<string>();

  constructor(events: readonly HistoryEvent[]) {
    const last = events.at(-1);
    const { applied, kept } = new HistoryOrder(
      last?.event === "failed" ? events.slice(0, -1) : events,
    );
    this.events = events;
    this.maps = new MapOrder(events);
    this.#order = this.#applied = [...applied.keys()];
    this.kept = new Set(kept.keys());
    this.plainSkips = new Set(last?.event === "failed" ? last.skips : []);
    this.#ranks = new Map(this.order.map((place, rank) => [place, rank]));
    for (const [place, event] of events.entries()) this.#add(event, place);
    this.#undone = [...this.unreached.values()].filter((call) => this.undoOf(call) !== undefined);
    for (const call of this.#undone) {
      this.unreached.delete(call.key);
      this.#byKey.set(call.key, call);
    }
    const all = [...this.#byKey.values()];
    const isPresent = (call: GraphCall): boolean =>
      call.type !== "scope" || this.placesOf(call).length > 0;
    const needed = new Set(
      all.every(isPresent) ? [] : all.filter(isPresent).flatMap((call) => this.scopesOf(call)),
    );
    this.calls = all.filter((call) => isPresent(call) || needed.has(call));
    for (const { type, name, occurrence } of this.calls)
      if (occurrence > 1) this.#sharedNames.add(`${type} ${name}`);
    this.#rankCalls();
  }

  /** The applied places, by rank. */
  get order(): readonly number[] {
    return this.#order;
  }

  /**
   * Moves the events with these ranks after those of the other items of their maps, so that a cut
   * leaves those items alone. This changes every rank, and so invalidates the previous plan's cut.
   */
  rankLast(ranks: readonly number[]): void {
    if (this.maps.items.size === 0) return;
    const changed = new Set(ranks.flatMap((rank) => this.#order[rank] ?? []));
    this.#order = this.maps.withChangesLast(this.#applied, changed);
    this.#ranks = new Map(this.#order.map((place, rank) => [place, rank]));
    this.#rankCalls();
  }

  #rankCalls(): void {
    for (const call of this.calls) this.#rank(call);
    for (const call of this.#undone)
      Object.assign(call, { isDropped: true, lastRank: must(this.undoOf(call)).lastRank });
    for (const [rank, place] of this.order.entries()) {
      const event = must(this.events[place]);
      for (const key of event.event === "stop" ? event.dropped : [])
        Object.assign(this.#byKey.get(key) ?? {}, { isDropped: true, lastRank: rank });
    }
  }

  /** The calls that a retry may name. */
  get targets(): GraphCall[] {
    return this.calls.filter(({ type }) => type !== "undo" && type !== "item");
  }

  byKey(key: string | undefined): GraphCall | undefined {
    return this.#byKey.get(key ?? "");
  }

  named(label: string): readonly GraphCall[] {
    // `get` shows the scope of a map with the type `map`.
    const calls =
      (this.#byLabel ??= byLabel(this.targets)).get(label) ??
      this.#byLabel.get(label.replace(/^map:/, "scope:")) ??
      [];
    const exact = calls.find((call) => qualifiedLabel(call) === label);
    return exact ? [exact] : calls;
  }

  /** The shortest name that stands for this call alone. */
  labelOf(call: GraphCall): string {
    const isPlain = this.named(labelOfCall(call)).every((each) => each === call);
    return isPlain ? labelOfCall(call) : qualifiedLabel(call);
  }

  /** Infinity for an event that is not applied. */
  rankOf(place: number): number {
    return this.#ranks.get(place) ?? Infinity;
  }

  firstRankOf({ places }: GraphCall): number {
    return lowest(places.map((place) => this.rankOf(place)));
  }

  /** The places of the events that a replay would give to this call, now or once it is made. */
  placesOf({ places }: GraphCall): number[] {
    return places.filter((place) => this.#ranks.has(place) || this.kept.has(place));
  }

  /** The place of a scope's timeout. */
  timeoutOf(scope: GraphCall): number | undefined {
    return this.placesOf(scope).find((place) => this.events[place]?.event === "timeout");
  }

  undoOf(call: GraphCall): GraphCall | undefined {
    return this.#byKey.get(keyOfCall(undoOfCall(call)));
  }

  /** The scopes around a call, from the inside out. */
  scopesOf(call: GraphCall): GraphCall[] {
    const scopes = new Set([call]);
    for (const { latest } of scopes)
      scopes.add(
        this.byKey(latest?.scope) ?? this.byKey(this.maps.mapOf(latest?.scope ?? "")) ?? call,
      );
    return [...scopes].slice(1);
  }

  /** Whether a retry after this call's last event has repeated a result from before that event. */
  followsRepeat({ places }: GraphCall): boolean {
    const last = must(places.at(-1));
    return this.#repeats.some(({ place, firstResult }) => firstResult < last && last < place);
  }

  /** Whether another call has the same type and name, so that only their order distinguishes them. */
  sharesName({ type, name }: CallName): boolean {
    return this.#sharedNames.has(`${type} ${name}`);
  }

  #add(event: HistoryEvent, place: number): void {
    if (event.event === "rewind") this.#forgetRepeated(event, place);
    else if (event.event === "reuse")
      for (const [index, at] of event.places.entries()) {
        const call = this.#byKey.get(keysIn(must(this.events[at]))[0] ?? "");
        if (call !== undefined) call.cause = must(event.causes[index]);
      }
    else if (event.event === "started" || "type" in event) {
      const key = must(keysIn(event)[0]);
      const call = this.#byKey.getOrInsertComputed(key, () =>
        newCall(key, "type" in event ? event : callOfKey(key)),
      );
      this.unreached.delete(key);
      call.places.push(place);
      if (!("type" in event)) return void this.noted.add(key);
      call.latest = event;
      if (event.cause !== undefined) call.cause = event.cause;
      if (event.event === "begun") call.child = event.child;
    }
  }

  /** Ends the executions that this retry repeats. A scope remains, since its calls may be kept. */
  #forgetRepeated(
    { skips, keeps, renews }: Extract<HistoryEvent, { event: "rewind" }>,
    at: number,
  ): void {
    const kept = new Set(keeps);
    const repeated = new Set(skips.filter((place) => !kept.has(place)));
    const results = [...repeated].filter((place) => isResult(must(this.events[place])));
    if (results.length > 0) this.#repeats.push({ place: at, firstResult: lowest(results) });
    for (const call of this.#byKey.values()) {
      if (call.type === "scope" || !repeated.has(must(call.places.at(-1)))) continue;
      this.#byKey.delete(call.key);
      if (call.type === "step" || call.type === "task") this.unreached.set(call.key, call);
    }
    for (const key of renews) this.unreached.delete(key);
  }

  #rank(call: GraphCall): void {
    const { cause, places } = call;
    const causeRank = cause === undefined ? Infinity : cause < 0 ? -1 : this.rankOf(cause);
    const isSetAside = places.some((place) => this.kept.has(place));
    call.causeRank = Math.min(isSetAside ? Infinity : causeRank, this.firstRankOf(call) - 1);
    call.lastRank = this.rankOf(must(places.at(-1)));
  }
}

function newCall(key: string, { type, name, occurrence }: CallName): GraphCall {
  return {
    type,
    name,
    occurrence,
    key,
    places: [],
    causeRank: Infinity,
    lastRank: Infinity,
    isDropped: false,
  };
}

function byLabel(calls: readonly GraphCall[]): Map<string, GraphCall[]> {
  const found = new Map<string, GraphCall[]>();
  for (const call of calls)
    for (const label of [labelOfCall(call), qualifiedLabel(call)])
      found.getOrInsert(label, []).push(call);
  return found;
}

function isResult(event: HistoryEvent): boolean {
  return (
    (event.event === "done" || event.event === "timeout") &&
    event.type !== "scope" &&
    event.type !== "item"
  );
}

export function lowest(ranks: readonly number[]): number {
  return ranks.reduce((low, rank) => Math.min(low, rank), Infinity);
}
