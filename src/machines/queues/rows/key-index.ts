/**
 * Finds ended tasks or events by their queue and key. It holds only a hash of each key, because the
 * key itself is in the row. So the caller must check each candidate, and then the result does not
 * depend on the hash function, which differs between replicas.
 */
import type { HeapMeter } from "../../../state/heap-meter.ts";
import { keyHash } from "../../../state/row.ts";
import type { Table } from "../../../state/table.ts";
import { SortedRows } from "../../sorted-rows.ts";

export class KeyIndex {
  /** Rows of (hash, negated number), so that the highest number of a key comes first. */
  readonly #rows: SortedRows;
  readonly #words: Uint32Array;

  constructor({ order }: Table, heap: HeapMeter) {
    this.#rows = new SortedRows(2, heap);
    this.#words = order.words;
  }

  add(queue: number, key: Buffer, number: number): void {
    this.#rows.add(this.#hashOf(queue, key), -number);
  }

  delete(queue: number, key: Buffer, number: number): void {
    this.#rows.delete(this.#hashOf(queue, key), -number);
  }

  /** Returns the highest number that passes `check`, or 0. */
  find(queue: number, key: Buffer, check: (number: number) => boolean): number {
    if (this.#rows.size === 0) return 0;
    const hash = this.#hashOf(queue, key);
    let found = 0;
    this.#rows.each(hash - 1, (each, negated) => {
      if (each === hash && check(-negated)) found = -negated;
      return each === hash && found === 0;
    });
    return found;
  }

  /** Equal keys in different queues have different hashes, so a check need only compare keys. */
  #hashOf(queue: number, key: Buffer): number {
    return queue + (keyHash(key, 0, key.length, this.#words) >>> 2);
  }
}
