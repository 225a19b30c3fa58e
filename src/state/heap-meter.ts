/**
 * Counts the memory of the indexes that machines derive from a state's rows. Each index reports its
 * own growth, so reading the total costs nothing. An index must be emptied before it is dropped.
 *
 * The sizes of objects are those of 64-bit V8; test/machines/item-memory.test.ts measures them. The
 * total depends on the order of past changes, so it differs among replicas: apply must not read it.
 */
export class HeapMeter {
  bytes = 0;
}

/** An entry of a `Map` or `Set`, whose table is between a quarter full and full. */
export const mapEntryBytes = 56;

/** A typed array and its buffer, without the elements. */
export const typedArrayBytes = 200;

/** A string needs two bytes for each character unless all are Latin-1. */
export function stringBytes(text: string): number {
  return 24 + (/[\u0100-\uffff]/.test(text) ? 2 : 1) * text.length;
}

/** A map that counts its entries. `valueBytes` is the size of a value, without counted parts. */
export class CountedMap<Key, Value> extends Map<Key, Value> {
  readonly heap: HeapMeter;
  readonly #entryBytes: number;

  constructor(heap: HeapMeter, valueBytes = 0) {
    super();
    this.heap = heap;
    this.#entryBytes = mapEntryBytes + valueBytes;
  }

  override set(key: Key, value: Value): this {
    const { size } = this;
    super.set(key, value);
    if (this.size > size) this.heap.bytes += this.#bytesOf(key);
    return this;
  }

  /** The built-in methods would insert without calling `set`. */
  override getOrInsert(key: Key, value: Value): Value {
    if (!this.has(key)) this.set(key, value);
    return this.get(key) as Value;
  }

  override getOrInsertComputed(key: Key, compute: (key: Key) => Value): Value {
    return this.get(key) ?? this.getOrInsert(key, compute(key));
  }

  override delete(key: Key): boolean {
    const existed = super.delete(key);
    if (existed) this.heap.bytes -= this.#bytesOf(key);
    return existed;
  }

  override clear(): void {
    for (const key of this.keys()) this.delete(key);
  }

  #bytesOf(key: Key): number {
    return this.#entryBytes + (typeof key === "string" ? stringBytes(key) : 0);
  }
}
