/**
 * The transactions of one source, without gaps. Early arrivals are buffered.
 *
 * Invariant (I2): Ids go up by one, and an Id's payload never changes. Stamps never decrease along
 * a source: a transaction with a lower stamp takes its predecessor's.
 */
import { assert, must } from "../../base/assert.ts";
import { limits } from "../../base/limits.ts";
import type { Source, Stamp } from "../vocabulary.ts";
import type { OrderEntry } from "./order-entry.ts";
import type { AdoptedRange, SourceCount } from "./order-metadata.ts";
import type { ReplicaBase, SourceBase } from "./replica-base.ts";
import { earlierStamp } from "./stamp.ts";

/** The number of entries between two snapshots of `seen`. */
const markEvery = 1_024;

/** A transaction that arrived ahead of a gap. */
export interface EarlyTransaction {
  readonly payload: string;
  readonly plain: boolean;
}

/** An adoption of transactions that have not arrived yet. */
export interface PendingAdoption extends AdoptedRange {
  readonly stamp: Stamp;
  readonly adopter: Source;
}

export class SourceLog {
  readonly source: Source;
  /** Whether the source counts from 0. Known once its first transaction has arrived. */
  zeroBased = false;
  /**
   * The source's latest stamp. `undefined` until a stamped transaction shows it is a Truba node.
   */
  stamp: Stamp | undefined = undefined;
  /** How many transactions of other sources this source had seen, as of its last transaction. */
  readonly seen = new Map<Source, number>();
  adoptions: PendingAdoption[] = [];
  /** The transactions that arrived early, by Id. */
  readonly held = new Map<number, EarlyTransaction>();
  /** The length of the settled prefix. `ahead` holds the settled Ids above it. */
  settled = 0;
  readonly ahead = new Set<number>();
  #before = 0;
  #entries: OrderEntry[] = [];
  /** The length of the prefix that may be dropped from memory. */
  #released = 0;
  /** The stamp and `seen` as of the last transaction dropped from memory. */
  #beforeStamp: Stamp | undefined = undefined;
  #beforeSeen: ReadonlyMap<Source, number> = new Map();
  /** Snapshots of `seen` before every `markEvery`-th transaction in memory, by Id. */
  readonly #marks = new Map<number, ReadonlyMap<Source, number>>();

  constructor(source: Source, base?: SourceBase) {
    this.source = source;
    if (base === undefined) return;
    this.#before = base.count;
    this.settled = base.count;
    for (const id of base.ahead ?? []) this.ahead.add(id);
    this.zeroBased = base.zeroBased === true;
    if (base.stamp !== undefined) {
      this.stamp = { ms: base.stamp[0], counter: base.stamp[1] };
      this.#beforeStamp = this.stamp;
    }
    for (const [other, count] of base.seen ?? []) this.seen.set(other, count);
    this.#beforeSeen = new Map(this.seen);
  }

  /** The number of transactions received, including dropped ones. Equals the last Id. */
  get count(): number {
    return this.#before + this.#entries.length;
  }

  /** The number of transactions dropped from memory. */
  get before(): number {
    return this.#before;
  }

  /** Returns `undefined` if the transaction has not arrived or was dropped from memory. */
  entry(id: number): OrderEntry | undefined {
    return this.#entries[id - this.#before - 1];
  }

  append(entry: OrderEntry): void {
    assert(entry.id === this.count + 1, "the Ids of a source must be consecutive");
    if (entry.id % markEvery === 0) this.#marks.set(entry.id, new Map(this.seen));
    this.#entries.push(entry);
    if (entry.stamped) this.stamp = { ms: entry.ms, counter: entry.counter };
    mergeSeen(this.seen, entry.seen);
  }

  /** Buffers a transaction that arrived early, unless the buffer is full. */
  hold(id: number, held: EarlyTransaction): void {
    if (this.held.size < limits.documentGapMaxCount) this.held.set(id, held);
  }

  /** Removes and returns the next transaction, if it is buffered. */
  takeHeld(): EarlyTransaction | undefined {
    if (this.held.size === 0) return undefined;
    const held = this.held.get(this.count + 1);
    this.held.delete(this.count + 1);
    return held;
  }

  /** The source turns out to count from 0, so each buffered transaction has an Id one higher. */
  countFromZero(): void {
    this.zeroBased = true;
    const early = [...this.held];
    this.held.clear();
    for (const [id, held] of early) this.held.set(id + 1, held);
  }

  /** Ranges of Ids that are missing before buffered transactions. */
  gaps(): { from: number; to: number }[] {
    const gaps: { from: number; to: number }[] = [];
    let next = this.count + 1;
    for (const id of [...this.held.keys()].sort((a, b) => a - b)) {
      if (id > next) gaps.push({ from: next, to: id - 1 });
      next = id + 1;
    }
    return gaps;
  }

  /** The earliest stamp that an adoption assigned to this Id before the transaction arrived. */
  adoptedStamp(id: number): Stamp | undefined {
    let least: Stamp | undefined;
    for (const { first, last, stamp } of this.adoptions) {
      if (id < first || id > last) continue;
      least = earlierStamp(least ?? stamp, stamp);
    }
    // Drop the adoptions whose transactions have all arrived.
    if (least !== undefined) this.adoptions = this.adoptions.filter(({ last }) => last > id);
    return least;
  }

  /** Marks the transaction as settled: it will never be undone. */
  settle(id: number): void {
    if (id !== this.settled + 1) {
      this.ahead.add(id);
      return;
    }
    this.settled = id;
    while (this.ahead.size > 0 && this.ahead.delete(this.settled + 1)) this.settled++;
  }

  /** `seen` as of each transaction from `first` to `last`, which must be in memory. */
  *seenAlong(
    first: number,
    last: number,
  ): Generator<{ readonly entry: OrderEntry; readonly seen: ReadonlyMap<Source, number> }> {
    const mark = this.#marks.get(first - (first % markEvery));
    const seen = new Map(mark ?? this.#beforeSeen);
    let id = mark === undefined ? this.#before + 1 : first - (first % markEvery);
    for (; id <= last; id++) {
      const entry = must(this.entry(id));
      mergeSeen(seen, entry.seen);
      if (id >= first) yield { entry, seen };
    }
  }

  /** Marks settled entries that the order has released, for {@link trim}. */
  release(): void {
    for (; this.#released < this.#entries.length; this.#released++) {
      const { settled, placed } = must(this.#entries[this.#released]);
      if (!settled || placed) break;
    }
  }

  /** Drops the released entries in one step, because the rest must be copied. */
  trim(): void {
    const gone = this.#released;
    if (gone === 0) return;
    const id = this.#before + gone;
    const [last] = this.seenAlong(id, id);
    const { entry, seen } = must(last);
    this.#beforeSeen = seen;
    this.#beforeStamp = stampOf(entry);
    this.#entries = this.#entries.slice(gone);
    this.#before = id;
    this.#released = 0;
    for (const mark of this.#marks.keys()) if (mark <= id) this.#marks.delete(mark);
  }

  /** Adoptions of unsettled transactions. */
  openAdoptions(): ReplicaBase["adoptions"][number][] {
    const { source } = this;
    const open: [Source, number, number, number, number, Source][] = [];
    for (const { first, last, stamp, adopter } of this.adoptions)
      open.push([source, first, last, stamp.ms, stamp.counter, adopter]);
    for (let at = Math.max(0, this.settled - this.#before); at < this.#entries.length; at++) {
      const { id, ms, counter, stamped, settled } = must(this.#entries[at]);
      // The adopter is irrelevant here, because the transaction has already arrived.
      if (!stamped && !settled && ms !== Infinity) open.push([source, id, id, ms, counter, source]);
    }
    return open;
  }

  base(): SourceBase {
    const seen = this.#seenAtSettled();
    const stamp = this.#settledStamp();
    return {
      source: this.source,
      count: this.settled,
      ...(this.ahead.size > 0 ? { ahead: [...this.ahead] } : {}),
      ...(stamp === undefined ? {} : { stamp: [stamp.ms, stamp.counter] }),
      ...(this.zeroBased ? { zeroBased: true } : {}),
      ...(seen.size > 0 ? { seen: [...seen] } : {}),
    };
  }

  #seenAtSettled(): ReadonlyMap<Source, number> {
    if (this.settled <= this.#before) return this.#beforeSeen;
    const [last] = this.seenAlong(this.settled, this.settled);
    return must(last).seen;
  }

  #settledStamp(): Stamp | undefined {
    const last = this.entry(this.settled);
    return last === undefined ? this.#beforeStamp : stampOf(last);
  }
}

function stampOf({ stamped, ms, counter }: OrderEntry): Stamp | undefined {
  return stamped ? { ms, counter } : undefined;
}

function mergeSeen(seen: Map<Source, number>, delta: readonly SourceCount[] | undefined): void {
  if (delta === undefined) return;
  for (const { source, count } of delta) {
    if (count > (seen.get(source) ?? 0)) seen.set(source, count);
  }
}
