/**
 * The addresses of a table's rows that changed since the last checkpoint. Each row knows its place
 * in the list, so it is replaced or removed in constant time. A checkpoint takes the whole list.
 */
export class ChangedRows {
  /**
   * Holes form a free list in place: each holds -(next hole's place + 1), or 0 at the end. A
   * separate list of holes would have to be moved as it grows.
   */
  #addresses: number[] = [];
  /** The newest hole's place + 1; 0 = none. */
  #hole = 0;
  #count = 0;

  get count(): number {
    return this.#count;
  }

  /** The row at a place; no address or another row's if the place is one of an earlier list. */
  at(place: number): number | undefined {
    return this.#addresses[place];
  }

  /** Returns the row's place. */
  add(address: number): number {
    this.#count++;
    let place = this.#addresses.length;
    if (this.#hole > 0) {
      place = this.#hole - 1;
      this.#hole = 0 - (this.#addresses[place] as number);
    }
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

  /** Takes the list, in which only values above 0 are addresses; a new one begins. */
  take(): readonly number[] {
    const taken = this.#addresses;
    this.#addresses = [];
    this.#hole = 0;
    this.#count = 0;
    return taken;
  }
}
