/**
 * The calls of a history, with the ranks of their events and of their causes. A call cannot depend
 * on an event whose rank is above that of its cause, since the code had already made it by then.
 * docs/inside/workflows.md#retry defines the terms of this folder.
 */
import { must } from "../../../base/assert.ts";
import { limits } from "../../../base/limits.ts";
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
import { storedRefusal } from "../../error-wording.ts";
import type { ErrorOutcome } from "../../outcome.ts";
import { keysIn, qualifiedLabel } from "../recorded-events.ts";
import type { RunName } from "../run-errors.ts";
import { RunMaps } from "./run-maps.ts";

/** How many calls a refusal lists. */
export const listedCount = 8;

/** One execution of a call. If the run goes back past the call, a new one begins. */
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
   * The rank of its cause. Without a `cause`, the rank before its first event. Infinity if that
   * is not applied.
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
  readonly maps: RunMaps;
  /** The places of the events that a retry up to 0.8.0 has kept, and that are not reused yet. */
  readonly kept: ReadonlySet<number>;
  /**
   * For a failed run: the places that its `failed` event skips. {@link order} still has them. Every
   * later replay skips them.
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
  readonly #sharedNames = new Set<string>();
  /** The place of the last `only` or `from` of a version up to 0.8.0, or -1. */
  readonly #releasedRewindAt: number;

  constructor(events: readonly HistoryEvent[]) {
    const last = events.at(-1);
    const { applied, kept } = new HistoryOrder(
      last?.event === "failed" ? events.slice(0, -1) : events,
    );
    this.events = events;
    this.#releasedRewindAt = events.findLastIndex(
      (event) => event.event === "rewind" && !event.byOrder,
    );
    this.maps = new RunMaps(events);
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

  /** Only for `released-retry/`: gives the applied events other ranks. */
  reorder(arrange: (applied: readonly number[]) => readonly number[]): void {
    this.#order = arrange(this.#applied);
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

  /** The worker renews such a call if a retry up to 0.8.0 has changed an earlier result. */
  mayBeRenewed({ type, places }: GraphCall): boolean {
    return (type === "step" || type === "task") && must(places.at(-1)) < this.#releasedRewindAt;
  }

  /** Whether another call has the same type and name, so that only their order distinguishes them. */
  sharesName({ type, name }: CallName): boolean {
    return this.#sharedNames.has(`${type} ${name}`);
  }

  #add(event: HistoryEvent, place: number): void {
    if (event.event === "rewind") this.#forgetRepeated(event);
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
  #forgetRepeated({ skips, keeps, renews }: Extract<HistoryEvent, { event: "rewind" }>): void {
    const kept = new Set(keeps);
    const repeated = new Set(skips.filter((place) => !kept.has(place)));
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

export function lowest(ranks: readonly number[]): number {
  return ranks.reduce((low, rank) => Math.min(low, rank), Infinity);
}

/** The one call that has this label. */
export function namedCall<Call extends CallName>(
  calls: { readonly targets: readonly Call[]; named(label: string): readonly Call[] },
  { workflow, id }: RunName,
  { label, isOfOnly = false }: { readonly label: string; readonly isOfOnly?: boolean },
): Call | ErrorOutcome {
  const found = calls.named(label);
  if (found.length === 1) return must(found[0]);
  const field: [string?] = isOfOnly ? ["a name in only"] : [];
  if (found.length > 1) {
    const labels = found.slice(0, listedCount).map(qualifiedLabel);
    return storedRefusal("rewindAmbiguous", workflow, id, label, labels, ...field);
  }
  const labels = calls.targets
    .slice(-listedCount)
    .map((call) => labelOfCall(call).slice(0, limits.callNameMaxBytes));
  return storedRefusal("rewindUnknown", workflow, id, label, labels, ...field);
}

export function hasEffect({ type }: GraphCall): boolean {
  return type === "step" || type === "atomic" || type === "child" || type === "task";
}

/** A FatalError means that a step or task has not acted. A failed child may have finished steps. */
export function mayHaveActed(call: GraphCall): boolean {
  const { type, latest } = call;
  if (latest?.event !== "error" || type === "child") return hasEffect(call);
  return (type === "step" || type === "task") && latest.error.name !== "FatalError";
}

/** The rank at which the code received the call's outcome, or Infinity. */
export function endRankOf({ latest, lastRank, isDropped }: GraphCall): number {
  const hasEnded = isDropped || ["done", "error", "timeout"].includes(latest?.event ?? "");
  return hasEnded ? lastRank : Infinity;
}
