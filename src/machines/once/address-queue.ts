/** Addresses of rows, first in, first out, in 4 bytes each. */
import { assert } from "../../base/assert.ts";

const roomMinCount = 16;

export class AddressQueue {
  /** A ring of a power of two. */
  #ring = new Uint32Array(roomMinCount);
  #head = 0;
  length = 0;

  get first(): number {
    return this.#ring[this.#head] as number;
  }

  push(address: number): void {
    if (this.length === this.#ring.length) this.#resize(this.length * 2);
    this.#ring[(this.#head + this.length) & (this.#ring.length - 1)] = address;
    this.length++;
  }

  shift(): void {
    assert(this.length > 0, "an empty queue has no first");
    this.#head = (this.#head + 1) & (this.#ring.length - 1);
    this.length--;
    if (this.length * 8 < this.#ring.length && this.#ring.length > roomMinCount)
      this.#resize(this.#ring.length / 2);
  }

  /** Takes `count` addresses, which `each` gives in any order, by their numbers. */
  fill(count: number, each: (add: (address: number, number: number) => void) => void): void {
    let least = Infinity;
    each((_, number) => (least = Math.min(least, number)));
    // Sort 64-bit words (number above address): a comparator takes seconds for millions of rows.
    const sorted = new BigUint64Array(count);
    const words = new Uint32Array(sorted.buffer);
    let at = 0;
    each((address, number) => {
      assert(number - least <= 0xffff_ffff, "the rows of ten minutes are of fewer operations");
      words[at++] = address;
      words[at++] = number - least;
    });
    sorted.sort();
    this.#ring = new Uint32Array(roomMinCount);
    this.#head = 0;
    this.length = 0;
    for (let i = 0; i < words.length; i += 2) this.push(words[i] as number);
  }

  #resize(room: number): void {
    const ring = new Uint32Array(room);
    for (let i = 0; i < this.length; i++)
      ring[i] = this.#ring[(this.#head + i) & (this.#ring.length - 1)] as number;
    this.#ring = ring;
    this.#head = 0;
  }
}
