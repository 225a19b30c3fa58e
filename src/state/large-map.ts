/**
 * A counted map for an index that has an entry for each item of a partition. A `Map` throws at 2^24
 * entries, and from 2^23 if some are deleted meanwhile, so this one continues in further maps.
 */
import { CountedMap, type HeapMeter } from "./heap-meter.ts";

export class LargeMap<Key, Value extends object | number> {
  readonly #parts: CountedMap<Key, Value>[];
  readonly #newPart: () => CountedMap<Key, Value>;
  readonly #partMaxCount: number;
  #size = 0;

  /** See `CountedMap` for `valueBytes`. */
  constructor(heap: HeapMeter, { valueBytes = 0, partMaxCount = 2 ** 22 } = {}) {
    this.#newPart = () => new CountedMap(heap, valueBytes);
    this.#partMaxCount = partMaxCount;
    this.#parts = [this.#newPart()];
  }

  get size(): number {
    return this.#size;
  }

  has(key: Key): boolean {
    return this.#partOf(key) !== undefined;
  }

  get(key: Key): Value | undefined {
    for (const part of this.#parts) {
      const value = part.get(key);
      if (value !== undefined) return value;
    }
    return undefined;
  }

  set(key: Key, value: Value): void {
    const known = this.#partOf(key);
    if (known === undefined) this.#size++;
    (known ?? this.#partWithSpace()).set(key, value);
  }

  delete(key: Key): void {
    if (this.#partOf(key)?.delete(key) === true) this.#size--;
  }

  #partOf(key: Key): Map<Key, Value> | undefined {
    for (const part of this.#parts) if (part.has(key)) return part;
    return undefined;
  }

  #partWithSpace(): Map<Key, Value> {
    for (const part of this.#parts) if (part.size < this.#partMaxCount) return part;
    const part = this.#newPart();
    this.#parts.push(part);
    return part;
  }
}
