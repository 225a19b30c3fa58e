/**
 * A set for items that come and go quickly. A long-lived `Set` leaves its replaced tables in V8's
 * old generation, and they keep deleted items alive until a full collection.
 */
export interface Placed {
  /** Belongs to the set. An item can be in only one. */
  place: number;
}

export class PlacedSet<Item extends Placed> implements Iterable<Item> {
  readonly #items: Item[] = [];

  get size(): number {
    return this.#items.length;
  }

  has(item: Item): boolean {
    return this.#items[item.place] === item;
  }

  add(item: Item): void {
    if (!this.has(item)) item.place = this.#items.push(item) - 1;
  }

  delete(item: Item): boolean {
    if (!this.has(item)) return false;
    const last = this.#items.pop() as Item;
    if (last !== item) this.#items[(last.place = item.place)] = last;
    return true;
  }

  /** In any order. Items that are added or deleted meanwhile are skipped. */
  *[Symbol.iterator](): Iterator<Item> {
    for (const item of this.#items.slice()) if (this.has(item)) yield item;
  }
}
