/** A document's transactions that are in the journal but not in history files, in arrival order. */
import { assert, must } from "../../base/assert.ts";
import { prefixLength } from "../../base/bisect.ts";
import type { StoredTransaction } from "../transaction.ts";
import type { Source } from "../vocabulary.ts";

export class JournalTail {
  /** The total payload size of the transactions in the tail. */
  bytes = 0;
  /** The number of earlier transactions, which are in the history files. */
  #before: number;
  #transactions: StoredTransaction[] = [];
  /** The journal entry of each transaction. */
  #indexes: number[] = [];
  /** The history numbers that the transactions of each source will have, ascending. */
  readonly #bySource = new Map<Source, number[]>();
  /** How many of `#transactions` are durable. */
  #durable = 0;
  readonly #counts: Map<Source, number>;

  /** `before` and `counts`: the transactions in history files, in total and by source. */
  constructor(before: number, counts: ReadonlyMap<Source, number>) {
    this.#before = before;
    this.#counts = new Map(counts);
  }

  /** The number of durable transactions, by source. */
  get counts(): ReadonlyMap<Source, number> {
    return this.#counts;
  }

  /** The number of transactions in history files. */
  get before(): number {
    return this.#before;
  }

  /** The number of transactions in the tail. */
  get length(): number {
    return this.#transactions.length;
  }

  /** The number of durable transactions, including those in history files. */
  get durable(): number {
    return this.#before + this.#durable;
  }

  /** Whether every transaction in the tail is durable. */
  get isDurable(): boolean {
    return this.#durable === this.#transactions.length;
  }

  add(transaction: StoredTransaction, index: number): void {
    const { source, id } = transaction;
    assert(id === this.lastOf(source) + 1, "the Ids of a source must be consecutive");
    this.#transactions.push(transaction);
    this.#indexes.push(index);
    this.bytes += transaction.payload.length;
    const numbers = this.#bySource.get(source);
    if (numbers === undefined) this.#bySource.set(source, [this.#before + this.length]);
    else numbers.push(this.#before + this.length);
  }

  /**
   * Marks journal entries up to `index` as committed. Returns whether any transaction was in them.
   */
  confirm(index: number): boolean {
    const before = this.#durable;
    for (; this.#durable < this.#transactions.length; this.#durable++) {
      if (must(this.#indexes[this.#durable]) > index) break;
      const { source, id } = must(this.#transactions[this.#durable]);
      this.#counts.set(source, id);
    }
    return this.#durable > before;
  }

  /** The highest Id of a source, durable or not. */
  lastOf(source: Source): number {
    return this.#at(this.#bySource.get(source)?.at(-1))?.id ?? this.#counts.get(source) ?? 0;
  }

  /** The highest Id of each source, durable or not. */
  lasts(): Map<Source, number> {
    const lasts = new Map(this.#counts);
    for (const source of this.#bySource.keys()) lasts.set(source, this.lastOf(source));
    return lasts;
  }

  /** The lowest Id of a source in the tail, or `undefined` if there is none. */
  firstOf(source: Source): number | undefined {
    return this.#at(this.#bySource.get(source)?.[0])?.id;
  }

  /** A source's durable transactions from `id` (in the tail) on: up to `maxBytes`, at least one. */
  after(source: Source, id: number, maxBytes: number): StoredTransaction[] {
    const own = this.#bySource.get(source) ?? [];
    const found: StoredTransaction[] = [];
    const last = this.#counts.get(source) ?? 0;
    let bytes = 0;
    for (let at = id - must(this.firstOf(source)); at < own.length; at++) {
      const transaction = must(this.#at(own[at]));
      bytes += transaction.payload.length;
      if (transaction.id > last || (found.length > 0 && bytes > maxBytes)) break;
      found.push(transaction);
    }
    return found;
  }

  /** Returns durable transactions from history number `number` on, which must be in the tail. */
  from(number: number, maxBytes: number): StoredTransaction[] {
    const found: StoredTransaction[] = [];
    let bytes = 0;
    for (let at = number - this.#before - 1; at < this.#durable; at++) {
      const transaction = must(this.#transactions[at]);
      bytes += transaction.payload.length;
      if (found.length > 0 && bytes > maxBytes) break;
      found.push(transaction);
    }
    return found;
  }

  /** The transactions in the tail, in order. The array is append-only until {@link moved}. */
  get transactions(): readonly StoredTransaction[] {
    return this.#transactions;
  }

  /** The journal entry of the oldest transaction. */
  get firstIndex(): number | undefined {
    return this.#indexes[0];
  }

  /** Drops the first `count` transactions, which have been written to history files. */
  moved(count: number): void {
    assert(count <= this.#durable, "only durable transactions can move into history");
    this.#transactions = this.#transactions.slice(count);
    this.#indexes = this.#indexes.slice(count);
    this.bytes = this.#transactions.reduce((sum, { payload }) => sum + payload.length, 0);
    this.#before += count;
    this.#durable -= count;
    for (const [source, own] of this.#bySource) {
      const gone = prefixLength(own, (number) => number <= this.#before);
      if (gone === own.length) this.#bySource.delete(source);
      else if (gone > 0) this.#bySource.set(source, own.slice(gone));
    }
  }

  #at(number: number | undefined): StoredTransaction | undefined {
    return number === undefined ? undefined : this.#transactions[number - this.#before - 1];
  }
}
