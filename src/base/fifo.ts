/** A FIFO queue on a growing ring buffer: constant time, and no references to removed items. */
import { must } from "./assert.ts";

const initialCapacity = 8;
/** When the queue becomes empty, a ring with more than this capacity is released. */
const keptCapacityMax = 1_024;

export class Fifo<T> {
  /** Its length is a power of two. */
  #ring: (T | undefined)[] = emptyRing(initialCapacity);
  #mask = initialCapacity - 1;
  #head = 0;
  #length = 0;

  get length(): number {
    return this.#length;
  }

  push(item: T): void {
    if (this.#length > this.#mask) this.#grow();
    this.#ring[(this.#head + this.#length) & this.#mask] = item;
    this.#length++;
  }

  /** Removes and returns the oldest item, or `undefined` if the queue is empty. */
  shift(): T | undefined {
    if (this.#length === 0) return undefined;
    const item = this.#ring[this.#head];
    this.#ring[this.#head] = undefined;
    this.#head = (this.#head + 1) & this.#mask;
    this.#length--;
    if (this.#length === 0 && this.#mask >= keptCapacityMax) this.clear();
    return item;
  }

  /** Removes and returns the newest item, or `undefined` if the queue is empty. */
  pop(): T | undefined {
    if (this.#length === 0) return undefined;
    this.#length--;
    const at = (this.#head + this.#length) & this.#mask;
    const item = this.#ring[at];
    this.#ring[at] = undefined;
    return item;
  }

  /** The oldest item, without removing it. */
  get first(): T | undefined {
    return this.#length === 0 ? undefined : this.#ring[this.#head];
  }

  /** The item at an index that must exist; 0 is the oldest. */
  at(index: number): T {
    return must(this.#ring[(this.#head + index) & this.#mask], "queue index is out of range");
  }

  clear(): void {
    this.#ring = emptyRing(initialCapacity);
    this.#mask = initialCapacity - 1;
    this.#head = 0;
    this.#length = 0;
  }

  #grow(): void {
    const grown = emptyRing<T>(2 * (this.#mask + 1));
    for (let index = 0; index < this.#length; index++)
      grown[index] = this.#ring[(this.#head + index) & this.#mask];
    this.#ring = grown;
    this.#mask = grown.length - 1;
    this.#head = 0;
  }
}

function emptyRing<T>(capacity: number): (T | undefined)[] {
  return Array.from({ length: capacity }, () => undefined);
}
