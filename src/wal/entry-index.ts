import { assert } from "../base/assert.ts";

/**
 * The locations of one group's entries, in a ring buffer of 32-bit segment ids and offsets. Indexes
 * are contiguous, so an entry's index determines its slot. Entries are dropped from the back when a
 * later record overwrites them. A trimmed entry stays until its segment is released, because rows
 * may refer to its values.
 */
export class EntryIndex {
  #oldest = 1;
  /** The lowest index that is not trimmed, or `last + 1` if there is none. */
  #first = 1;
  #last = 0;
  #segments = new Uint32Array(16);
  #offsets = new Uint32Array(16);

  /** The lowest index whose location is known, or `last + 1` if there is none. */
  get oldest(): number {
    return this.#oldest;
  }

  get first(): number {
    return this.#first;
  }

  get last(): number {
    return this.#last;
  }

  get count(): number {
    return this.#last - this.#first + 1;
  }

  /** Drops all entries. The next index is `last + 1`. */
  restart(last: number): void {
    this.#oldest = last + 1;
    this.#first = last + 1;
    this.#last = last;
  }

  /**
   * Adds an entry, replacing all entries at or above its index. The index is at most `last + 1`.
   */
  put(index: number, segment: number, offset: number): void {
    assert(index <= this.#last + 1, "an entry must not leave a gap");
    if (index < this.#first) this.restart(index - 1);
    this.#last = index;
    if (this.#heldCount > this.#segments.length) this.#resize(this.#segments.length * 2);
    const slot = index % this.#segments.length;
    this.#segments[slot] = segment;
    this.#offsets[slot] = offset;
  }

  /** Trims all entries up to `index`. */
  dropTo(index: number): void {
    if (index < this.#first) return;
    this.#first = Math.min(index, this.#last) + 1;
  }

  /** The last index in this or an older segment, or `oldest - 1` if there is none. */
  lastIn(segment: number): number {
    let from = this.#oldest;
    for (let to = this.#last + 1; from < to;) {
      const middle = Math.floor((from + to) / 2);
      if (this.segmentOf(middle) <= segment) from = middle + 1;
      else to = middle;
    }
    return from - 1;
  }

  /** Drops the entries of a released segment. */
  forget(segment: number): void {
    this.#oldest = this.lastIn(segment) + 1;
    assert(this.#oldest <= this.#first, "a released segment has only trimmed entries");
    const capacity = this.#segments.length;
    if (capacity > 1_024 && this.#heldCount < capacity / 8) this.#resize(capacity / 4);
  }

  /** Id of the segment that holds the entry. */
  segmentOf(index: number): number {
    assert(index >= this.#oldest, "the index is below the oldest entry");
    assert(index <= this.#last, "the index is above the last entry");
    return this.#segments[index % this.#segments.length] ?? 0;
  }

  /** The offset of the entry's header in its segment. */
  offsetOf(index: number): number {
    return this.#offsets[index % this.#offsets.length] ?? 0;
  }

  get #heldCount(): number {
    return this.#last - this.#oldest + 1;
  }

  #resize(capacity: number): void {
    const segments = new Uint32Array(capacity);
    const offsets = new Uint32Array(capacity);
    const kept = Math.min(this.#heldCount, this.#segments.length);
    for (let index = this.#oldest; index < this.#oldest + kept; index++) {
      const from = index % this.#segments.length;
      segments[index % capacity] = this.#segments[from] ?? 0;
      offsets[index % capacity] = this.#offsets[from] ?? 0;
    }
    this.#segments = segments;
    this.#offsets = offsets;
  }
}

export type EntryPlaces = Pick<EntryIndex, "oldest" | "last" | "segmentOf" | "offsetOf" | "lastIn">;
