/**
 * A transaction in memory, and the total order: by stamp, then source by UTF-16 code units, then
 * Id. An unadopted transaction of a plain peer has no stamp, and sorts last.
 *
 * There may be hundreds of thousands of entries, so they hold only numbers and references.
 */
import type { Patch } from "../../patch/patch.ts";
import type { Undo } from "../../patch/undo.ts";
import type { Source, Stamp, Verdict } from "../vocabulary.ts";
import type { SourceCount } from "./order-metadata.ts";
import { okVerdict } from "./rejection.ts";

/** The sort key of a transaction. `ms` is Infinity if it has no stamp. */
export interface OrderKey {
  readonly ms: number;
  readonly counter: number;
  readonly source: Source;
  readonly id: number;
}

export class OrderEntry implements OrderKey {
  readonly source: Source;
  readonly id: number;
  ms: number;
  counter: number;
  readonly payload: string;
  /** The decoded patch; `undefined` for a record, or once settled, since it is never reapplied. */
  patch: Patch | undefined;
  /** `undefined` if the transaction is rejected or settled. */
  undo: Undo | undefined = undefined;
  /** The verdict at the transaction's current position. */
  verdict: Verdict = okVerdict;
  /**
   * Whether the stamp comes from the transaction or its predecessor, instead of from an adoption.
   */
  readonly stamped: boolean;
  readonly record: boolean;
  /** Whether the transaction is past the point where it can be undone. */
  settled = false;
  /** Whether the transaction is in the order. */
  placed = false;
  /** The counts in the author's vector clock that grew since its previous transaction. */
  readonly seen: readonly SourceCount[] | undefined;
  /** NaN if unknown. */
  readonly arrivedMs: number;

  constructor(parts: Omit<OrderEntry, "undo" | "verdict" | "settled" | "placed">) {
    this.source = parts.source;
    this.id = parts.id;
    this.ms = parts.ms;
    this.counter = parts.counter;
    this.payload = parts.payload;
    this.patch = parts.patch;
    this.stamped = parts.stamped;
    this.record = parts.record;
    this.seen = parts.seen;
    this.arrivedMs = parts.arrivedMs;
  }
}

/** A transaction that must move to another position. */
export interface Restamp {
  readonly entry: OrderEntry;
  readonly stamp: Stamp;
}

/** Returns a negative number if `a` sorts before `b`. */
export function compareKeys(a: OrderKey, b: OrderKey): number {
  // Do not subtract: for two entries without stamps, Infinity - Infinity is NaN.
  if (a.ms !== b.ms) return a.ms < b.ms ? -1 : 1;
  if (a.counter !== b.counter) return a.counter < b.counter ? -1 : 1;
  if (a.source !== b.source) return a.source < b.source ? -1 : 1;
  return a.id - b.id;
}

/** Sorts in place, after checking for the common case that the entries are already sorted. */
export function sortByKey(entries: OrderEntry[]): void {
  let before: OrderEntry | undefined;
  for (const entry of entries) {
    if (before !== undefined && compareKeys(before, entry) > 0) {
      entries.sort(compareKeys);
      return;
    }
    before = entry;
  }
}

/** Whether the key is at or before the frontier, so that no transaction can precede it later. */
export function isFinal(key: OrderKey, frontier: Stamp): boolean {
  return key.ms < frontier.ms || (key.ms === frontier.ms && key.counter <= frontier.counter);
}
