/**
 * An ordered map with number pairs as keys, for deadlines: (due, number) → row address. A thin
 * wrapper, so that only this file depends on `sorted-btree`.
 */
import sortedBtree from "sorted-btree";
import type { HeapMeter } from "./heap-meter.ts";

/** Node imports this CommonJS package as a whole. Bundlers and Bun unwrap its default. */
const BTree = sortedBtree.default ?? sortedBtree;

type Pair = readonly [number, number];

/** The approximate heap size of one entry. */
const entryBytes = 96;

export class OrderedMap {
  readonly #tree = new BTree<Pair, number>(undefined, (a, b) => a[0] - b[0] || a[1] - b[1]);

  /** Cached, because it is read in every turn. */
  #lowest = Infinity;
  readonly #heap: HeapMeter;

  constructor(heap: HeapMeter) {
    this.#heap = heap;
  }

  get size(): number {
    return this.#tree.size;
  }

  set(first: number, second: number, value: number): void {
    if (this.#tree.set([first, second], value)) this.#heap.bytes += entryBytes;
    this.#lowest = Math.min(this.#lowest, first);
  }

  delete(first: number, second: number): void {
    if (this.#tree.delete([first, second])) this.#heap.bytes -= entryBytes;
    if (first === this.#lowest) this.#lowest = this.#tree.minKey()?.[0] ?? Infinity;
  }

  /** The first number of the lowest key; Infinity if the map is empty. */
  lowest(): number {
    return this.#lowest;
  }

  /** The value of the lowest key. */
  lowestValue(): number | undefined {
    const key = this.#tree.minKey();
    return key === undefined ? undefined : this.#tree.get(key);
  }
}
