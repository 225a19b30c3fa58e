/**
 * Brings the rows of several keys into the processor's cache. A lookup misses the cache three
 * times, each miss waiting for the one before. In short loops over many keys the misses overlap.
 * Nothing is changed, so a wrong guess costs only time.
 */
import type { ChangedRows } from "./changed-rows.ts";
import type { RowIndex } from "./row-index.ts";
import { keyHash, placeOf } from "./row.ts";
import type { Slab } from "./slab.ts";

export const prefetchMaxKeys = 32;
const lineBytes = 64;

interface TableParts {
  readonly slab: Slab;
  readonly hashWords: Uint32Array;
  readonly index: RowIndex;
  readonly changed: ChangedRows;
}

export class Prefetch {
  readonly #table: TableParts;
  /** Hashes, then addresses. The last word takes the loads, or the compiler would drop them. */
  readonly #words = new Uint32Array(prefetchMaxKeys + 1);
  #count = 0;

  constructor(table: TableParts) {
    this.#table = table;
  }

  /** Notes a key for {@link load}. Returns whether there is room for another. */
  add(source: Uint8Array, keyStart: number, keyBytes: number): boolean {
    this.#words[this.#count++] = keyHash(source, keyStart, keyBytes, this.#table.hashWords);
    return this.#count < prefetchMaxKeys;
  }

  load(): void {
    const { slab, index, changed } = this.#table;
    const words = this.#words;
    const count = this.#count;
    let loaded = 0;
    for (let i = 0; i < count; i++) loaded |= index.peek(words[i] as number);
    let rows = 0;
    for (let i = 0; i < count; i++) {
      const slot = index.find(words[i] as number);
      if (slot >= 0) words[rows++] = index.addressAt(slot);
    }
    for (let i = 0; i < rows; i++) {
      const address = words[i] as number;
      const buffer = slab.buffer(address);
      const start = slab.offset(address);
      // Three cache lines: the next row of this size will reuse the block.
      const end = Math.min(start + 3 * lineBytes, buffer.length);
      loaded |= slab.view(address).getUint8(start);
      for (let at = start + lineBytes; at < end; at += lineBytes) loaded |= buffer[at] as number;
    }
    for (let i = 0; i < rows; i++) loaded |= changed.at(placeOf(slab, words[i] as number)) ?? 0;
    words[prefetchMaxKeys] = loaded;
    this.#count = 0;
  }
}
