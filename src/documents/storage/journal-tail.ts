/**
 * The transactions of a document that are not in its history files yet, in the order in which this node took them, and which of them are durable.
 * Peers are sent durable ones only.
 */
import { assert, must } from "../../base/assert.ts";
import type { Source } from "../vocabulary.ts";
import type { KeptTransaction } from "./journal-batch.ts";

export interface KeptEntry {
  readonly transaction: KeptTransaction;
  /** Of the journal entry that has it; 0: it was read from a history file. */
  readonly index: number;
  /** Its place over all that this node ever took, from 1. */
  readonly place: number;
}

export class JournalTail {
  /** How many transactions came before: those in the history files. */
  #before: number;
  #entries: KeptEntry[] = [];
  readonly #bySource = new Map<Source, KeptEntry[]>();
  /** How many of `#entries` are durable. */
  #durable = 0;
  readonly #counts: Map<Source, number>;

  /** `before`: transactions in history files, of each source so many as `counts` says. */
  constructor(before: number, counts: ReadonlyMap<Source, number>) {
    this.#before = before;
    this.#counts = new Map(counts);
  }

  /** Durable transactions, by source. */
  get counts(): ReadonlyMap<Source, number> {
    return this.#counts;
  }

  /** Transactions in history files. */
  get before(): number {
    return this.#before;
  }

  /** Transactions here. */
  get length(): number {
    return this.#entries.length;
  }

  /** Durable transactions, those in history files among them. */
  get durable(): number {
    return this.#before + this.#durable;
  }

  /** All that are here are durable. */
  get isDurable(): boolean {
    return this.#durable === this.#entries.length;
  }

  add(transaction: KeptTransaction, index: number): void {
    const entry = { transaction, index, place: this.#before + this.#entries.length + 1 };
    const before = this.lastOf(transaction.source);
    this.#entries.push(entry);
    let own = this.#bySource.get(transaction.source);
    if (own === undefined) {
      own = [];
      this.#bySource.set(transaction.source, own);
    }
    assert(transaction.id === before + 1, "the Ids of a source have no gaps");
    own.push(entry);
  }

  /** What stands in the journal up to `index` is durable. Says whether anything has become so. */
  confirm(index: number): boolean {
    const before = this.#durable;
    for (; this.#durable < this.#entries.length; this.#durable++) {
      const entry = must(this.#entries[this.#durable]);
      if (entry.index > index) break;
      this.#counts.set(entry.transaction.source, entry.transaction.id);
    }
    return this.#durable > before;
  }

  /** The highest Id of a source, durable or not. */
  lastOf(source: Source): number {
    return this.#bySource.get(source)?.at(-1)?.transaction.id ?? this.#counts.get(source) ?? 0;
  }

  /** The highest Id of each source, durable or not. */
  lasts(): Map<Source, number> {
    const lasts = new Map(this.#counts);
    for (const source of this.#bySource.keys()) lasts.set(source, this.lastOf(source));
    return lasts;
  }

  /** The lowest Id of a source here; `undefined`: there is none. */
  firstOf(source: Source): number | undefined {
    return this.#bySource.get(source)?.[0]?.transaction.id;
  }

  /** The transaction of a source, if it is here. */
  find(source: Source, id: number): KeptTransaction | undefined {
    const own = this.#bySource.get(source);
    const first = own?.[0];
    if (own === undefined || first === undefined) return undefined;
    return own[id - first.transaction.id]?.transaction;
  }

  /** Durable ones of a source from `id` on, which is here: as many as `maxBytes` of payloads allow, and at least one. */
  after(source: Source, id: number, maxBytes: number): KeptTransaction[] {
    const own = this.#bySource.get(source) ?? [];
    const found: KeptTransaction[] = [];
    const last = this.#counts.get(source) ?? 0;
    let bytes = 0;
    for (let at = id - must(own[0]).transaction.id; at < own.length; at++) {
      const { transaction } = must(own[at]);
      bytes += transaction.payload.length;
      if (transaction.id > last || (found.length > 0 && bytes > maxBytes)) break;
      found.push(transaction);
    }
    return found;
  }

  /** Durable ones from the place `number` on (from 1, over all that this node ever took), which is here. */
  from(number: number, maxBytes: number): KeptTransaction[] {
    const found: KeptTransaction[] = [];
    let bytes = 0;
    for (let at = number - this.#before - 1; at < this.#durable; at++) {
      const { transaction } = must(this.#entries[at]);
      bytes += transaction.payload.length;
      if (found.length > 0 && bytes > maxBytes) break;
      found.push(transaction);
    }
    return found;
  }

  /** All that are here, in order. More come behind them; until {@link moved} none goes. */
  get entries(): readonly KeptEntry[] {
    return this.#entries;
  }

  /** The first `count`, durable ones, are in history files now. */
  moved(count: number): void {
    assert(count <= this.#durable, "only what is durable goes into history");
    this.#entries = this.#entries.slice(count);
    this.#before += count;
    this.#durable -= count;
    for (const [source, own] of this.#bySource) {
      const gone = countUpTo(own, this.#before);
      if (gone === own.length) this.#bySource.delete(source);
      else if (gone > 0) this.#bySource.set(source, own.slice(gone));
    }
  }
}

/** How many of these, which are in order, stand at `place` or before. */
function countUpTo(entries: readonly KeptEntry[], place: number): number {
  let from = 0;
  let to = entries.length;
  while (from < to) {
    const middle = (from + to) >>> 1;
    if (must(entries[middle]).place <= place) from = middle + 1;
    else to = middle;
  }
  return from;
}
