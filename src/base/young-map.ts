/**
 * A map and a set for entries that come and go quickly, and that cannot be `Placed`
 * (`placed-set.ts`). V8 rebuilds a table in the generation that it is in, and an old one keeps its
 * deleted entries alive until a full collection. So these move to a new table from time to time.
 */

/** A small table is renewed after this many deletions, and a larger one after as many as it holds. */
const deletedMinCount = 32;

export class YoungMap<Key, Value> implements Iterable<[Key, Value]> {
  #map = new Map<Key, Value>();
  #deletedCount = 0;

  get size(): number {
    return this.#map.size;
  }

  has(key: Key): boolean {
    return this.#map.has(key);
  }

  get(key: Key): Value | undefined {
    return this.#map.get(key);
  }

  set(key: Key, value: Value): this {
    this.#map.set(key, value);
    return this;
  }

  delete(key: Key): boolean {
    const old = this.#map;
    if (!old.delete(key)) return false;
    if (++this.#deletedCount < Math.max(deletedMinCount, old.size)) return true;
    this.#deletedCount = 0;
    this.#map = new Map();
    old.forEach((value, each) => this.#map.set(each, value));
    return true;
  }

  clear(): void {
    this.#map = new Map();
  }

  /** In the order of insertion. Entries that are added or deleted meanwhile are skipped. */
  *keys(): Generator<Key> {
    const keys = [...this.#map.keys()];
    for (const key of keys) if (this.has(key)) yield key;
  }

  *values(): Generator<Value> {
    for (const key of this.keys()) yield this.get(key) as Value;
  }

  *[Symbol.iterator](): Iterator<[Key, Value]> {
    for (const key of this.keys()) yield [key, this.get(key) as Value];
  }
}

export class YoungSet<Item> implements Iterable<Item> {
  readonly #map = new YoungMap<Item, true>();

  get size(): number {
    return this.#map.size;
  }

  has(item: Item): boolean {
    return this.#map.has(item);
  }

  add(item: Item): void {
    this.#map.set(item, true);
  }

  delete(item: Item): boolean {
    return this.#map.delete(item);
  }

  clear(): void {
    this.#map.clear();
  }

  [Symbol.iterator](): Iterator<Item> {
    return this.#map.keys();
  }
}
