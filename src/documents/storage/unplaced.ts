/**
 * Maps the transactions that are not yet in the order file to their history records.
 *
 * There may be a million of them. They are paged by Id, because growing a single map of that size
 * would stall the node.
 */
import { must } from "../../base/assert.ts";
import type { TimeSlice } from "../../state/time-slice.ts";
import type { Source } from "../vocabulary.ts";

const pageIds = 1_024;

interface NumberPage {
  /** History record numbers, indexed by Id within the page; 0 means none. */
  readonly numbers: Float64Array;
  count: number;
}

/** Maps one source's Ids to history record numbers, which increase with the Ids. */
class NumbersById {
  readonly #pages = new Map<number, NumberPage>();

  get(id: number): number | undefined {
    return this.#pages.get(Math.floor(id / pageIds))?.numbers[id % pageIds] || undefined;
  }

  set(id: number, number: number): void {
    const index = Math.floor(id / pageIds);
    let page = this.#pages.get(index);
    if (page === undefined) {
      page = { numbers: new Float64Array(pageIds), count: 0 };
      this.#pages.set(index, page);
    }
    if (page.numbers[id % pageIds] === 0) page.count++;
    page.numbers[id % pageIds] = number;
  }

  delete(id: number): void {
    const index = Math.floor(id / pageIds);
    const page = this.#pages.get(index);
    if (page === undefined || page.numbers[id % pageIds] === 0) return;
    page.numbers[id % pageIds] = 0;
    page.count--;
    if (page.count === 0) this.#pages.delete(index);
  }

  /** The lowest record number, or Infinity if there is none. */
  get lowest(): number {
    let first = Infinity;
    for (const index of this.#pages.keys()) first = Math.min(first, index);
    return this.#pages.get(first)?.numbers.find((number) => number > 0) ?? Infinity;
  }

  *[Symbol.iterator](): Generator<readonly [id: number, number: number], void, void> {
    for (const [index, { numbers }] of this.#pages)
      for (const [at, number] of numbers.entries())
        if (number > 0) yield [index * pageIds + at, number];
  }
}

type Numbers = Map<Source, NumbersById>;

export class Unplaced {
  readonly #numbers: Numbers = new Map();
  /** Transactions placed by a checkpoint that is not known to be durable. */
  #placed: Numbers = new Map();

  add(source: Source, id: number, number: number): void {
    addTo(this.#numbers, source, id, number);
  }

  /** Marks a transaction as placed and returns its number. Repeatable after a failed checkpoint. */
  place(source: Source, id: number): number {
    const own = this.#numbers.get(source);
    const number = own?.get(id);
    if (number === undefined)
      return must(
        this.#placed.get(source)?.get(id),
        `transaction ${id} of ${source} must be in history`,
      );
    own?.delete(id);
    addTo(this.#placed, source, id, number);
    return number;
  }

  /** Forgets the placed transactions, once their positions are durable in the order files. */
  written(): void {
    this.#placed = new Map();
  }

  /** Marks all placed transactions as unplaced again. */
  async giveBack(slice: TimeSlice): Promise<void> {
    const placed = this.#placed;
    this.#placed = new Map();
    for (const [source, own] of placed) {
      for (const [id, number] of own) {
        this.add(source, id, number);
        if (slice.isOver()) await slice.yieldToEventLoop();
      }
    }
  }

  clear(): void {
    this.#numbers.clear();
    this.#placed.clear();
  }

  /** Removes the transactions above an eviction's cut, which never get a position. */
  removeAbove(source: Source, cut: number): void {
    const own = this.#numbers.get(source);
    for (const [id] of own ?? []) if (id > cut) own?.delete(id);
  }

  /** The lowest history record number, or Infinity if there is none. */
  get lowest(): number {
    let lowest = Infinity;
    for (const own of this.#numbers.values()) lowest = Math.min(lowest, own.lowest);
    return lowest;
  }
}

function addTo(numbers: Numbers, source: Source, id: number, number: number): void {
  let own = numbers.get(source);
  if (own === undefined) {
    own = new NumbersById();
    numbers.set(source, own);
  }
  own.set(id, number);
}
