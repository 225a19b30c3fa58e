/**
 * The addresses of a table's rows that changed since the last checkpoint. Each row stores its
 * position in the list, so it can be replaced or removed in constant time. A checkpoint takes the
 * whole list.
 */
export class ChangedRows {
  /**
   * Holes form a free list within the array: each holds -(position of the next hole + 1), or 0 at
   * the end. A separate array of holes would have to be copied as it grows. A plain array
   * ends at 2^27 elements, and a table can have more rows.
   */
  #addresses = new Float64Array(0);
  #length = 0;
  /** The position of the newest hole + 1, or 0 if there is none. */
  #hole = 0;
  #count = 0;

  get count(): number {
    return this.#count;
  }

  /**
   * The address at a position. A position from an earlier list yields another row or no address.
   */
  at(place: number): number | undefined {
    return this.#addresses[place];
  }

  /** Adds a row and returns its position in the list. */
  add(address: number): number {
    this.#count++;
    let place = this.#length;
    if (this.#hole > 0) {
      place = this.#hole - 1;
      this.#hole = (0 - (this.#addresses[place] as number)) | 0;
    } else if (this.#length++ === this.#addresses.length) this.#grow();
    this.#addresses[place] = address;
    return place;
  }

  replaceAt(place: number, address: number): void {
    this.#addresses[place] = address;
  }

  removeAt(place: number): void {
    this.#count--;
    this.#addresses[place] = 0 - this.#hole;
    this.#hole = place + 1;
  }

  /** Returns the list and starts a new one. Only its positive values are addresses. */
  take(): Float64Array {
    const taken = this.#addresses.subarray(0, this.#length);
    this.#addresses = new Float64Array(0);
    this.#length = 0;
    this.#hole = 0;
    this.#count = 0;
    return taken;
  }

  #grow(): void {
    const before = this.#addresses;
    this.#addresses = new Float64Array(Math.ceil(1.5 * before.length) + 8);
    this.#addresses.set(before);
  }
}
