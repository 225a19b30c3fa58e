/** A document's transactions that are in the journal but not in history files, in arrival order. */
import { assert, must } from "../../base/assert.ts";
import { prefixLength } from "../../base/bisect.ts";
import type { StoredTransaction } from "../transaction.ts";
import type { Source } from "../vocabulary.ts";

export class JournalTail {
  /** The payloads of the transactions here. */
  bytes = 0;
  /** How many transactions came before: those in the history files. */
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
    return this.#transactions.length;
  }

  /** Durable transactions, those in history files among them. */
  get durable(): number {
    return this.#before + this.#durable;
  }

  /** All that are here are durable. */
  get isDurable(): boolean {
    return this.#durable === this.#transactions.length;
  }

  add(transaction: StoredTransaction, index: number): void {
    const { source, id } = transaction;
    assert(id === this.lastOf(source) + 1, "the Ids of a source have no gaps");
    this.#transactions.push(transaction);
    this.#indexes.push(index);
    this.bytes += transaction.payload.length;
    const numbers = this.#bySource.get(source);
    if (numbers === undefined) this.#bySource.set(source, [this.#before + this.length]);
    else numbers.push(this.#before + this.length);
  }

  /** The journal is committed up to `index`. Returns whether any transaction became durable. */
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

  /** The lowest Id of a source here; `undefined`: there is none. */
  firstOf(source: Source): number | undefined {
    return this.#at(this.#bySource.get(source)?.[0])?.id;
  }

  /** A source's durable transactions from `id` on, which is here: up to `maxBytes`, at least 1. */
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

  /** Durable transactions from the history number `number` on, which is here. */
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

  /** All that are here, in order. More come behind them; until {@link moved} none goes. */
  get transactions(): readonly StoredTransaction[] {
    return this.#transactions;
  }

  /** The journal entry of the oldest transaction. */
  get firstIndex(): number | undefined {
    return this.#indexes[0];
  }

  /** The first `count` transactions are in history files now. */
  moved(count: number): void {
    assert(count <= this.#durable, "only what is durable goes into history");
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
