/**
 * Maps places in a line to what stands there. A line is used at its two ends, and these sorted rows
 * keep that use within a few cache lines. A `Map` of 100,000 groups misses the cache at every step.
 */
import type { HeapMeter } from "../../state/heap-meter.ts";
import { SortedRows, sortedRowsBytes } from "../sorted-rows.ts";

/** The size of a map without items. Its owner counts this, and the map counts the rest. */
export const placeMapBytes = sortedRowsBytes + 128;
const slotBytes = 16;

export class PlaceMap<Item> {
  /** Rows of (place, index in `#slots`). */
  readonly #rows: SortedRows;
  readonly #slots: (Item | undefined)[] = [];
  readonly #freeSlots: number[] = [];
  readonly #heap: HeapMeter;

  constructor(heap: HeapMeter) {
    this.#heap = heap;
    this.#rows = new SortedRows(2, heap);
  }

  get size(): number {
    return this.#rows.size;
  }

  get(place: number): Item | undefined {
    return this.#slots[this.#slotOf(place)];
  }

  /** The place must be free. */
  set(place: number, item: Item): void {
    const slot = this.#freeSlots.pop() ?? this.#slots.length;
    if (slot === this.#slots.length) this.#heap.bytes += slotBytes;
    this.#slots[slot] = item;
    this.#rows.add(place, slot);
  }

  /** The place must be taken. */
  delete(place: number): void {
    const slot = this.#slotOf(place);
    this.#rows.delete(place, slot);
    this.#slots[slot] = undefined;
    this.#freeSlots.push(slot);
    if (this.size > 0) return;
    this.#heap.bytes -= slotBytes * this.#slots.length;
    this.#slots.length = this.#freeSlots.length = 0;
  }

  /** For a free place, returns an index beyond the slots. */
  #slotOf(place: number): number {
    if (this.#rows.first() === place) return this.#rows.first(1);
    let found = this.#slots.length;
    this.#rows.each(place - 1, (each, slot) => {
      if (each === place) found = slot;
      return false;
    });
    return found;
  }
}
