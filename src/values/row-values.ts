/**
 * Decides which values of a partition become references, and reports the references of its rows to
 * their source. The decisions depend on the log alone, and nothing here reads a file during apply.
 */
import { must } from "../base/assert.ts";
import { checksum } from "../base/checksum.ts";
import type { Table } from "../state/table.ts";
import {
  type Reference,
  type ReferringTable,
  type Value,
  isReference,
  referenceBefore,
  referenceKey,
} from "./reference.ts";
import type { ValueSource } from "./value-source.ts";

const noEntry = Buffer.alloc(0);

export class RowValues {
  /** Values of at least this size become references. */
  minBytes = Infinity;
  /** The total length of the values that rows refer to. */
  liveBytes = 0;
  /** Absent in a restore, which applies no entry and answers nothing. */
  readonly #source: ValueSource | undefined;
  #entry: Buffer = noEntry;
  #position = 0;
  /** The values that the next entry compares. `undefined` if one is unreadable. */
  readonly #compared = new Map<string, Buffer | undefined>();

  constructor(source: ValueSource | undefined) {
    this.#source = source;
  }

  /** Counts a table's references, now and at every change. */
  track(table: Table, layout: ReferringTable): void {
    const count = (address: number, change: 1 | -1): void => {
      const reference = referenceOfRow(table, layout, address);
      if (reference === undefined) return;
      this.liveBytes += change * reference.length;
      this.#source?.count(reference, change);
    };
    table.each((address) => count(address, 1));
    table.onCount = count;
  }

  beginEntry(position: number, entry: Buffer): void {
    this.#position = position;
    this.#entry = entry;
  }

  endEntry(): void {
    this.#entry = noEntry;
    if (this.#compared.size > 0) this.#compared.clear();
  }

  /**
   * Returns the handle to store for a value: a reference if the value is large, and lies in the
   * entry that is being applied. Bytes that apply has built are in no file.
   */
  toStore(value: Value, isNeededSoon = true): Value {
    const { length } = value;
    if (length < this.minBytes || isReference(value)) return value;
    const entry = this.#entry;
    const offset = value.byteOffset - entry.byteOffset;
    if (value.buffer !== entry.buffer || offset < 0 || offset + length > entry.length) return value;
    const reference = { position: this.#position, offset, length, checksum: checksum(value) };
    if (isNeededSoon) must(this.#source).offer(reference, value);
    return reference;
  }

  /**
   * Loads a value for {@link equals}. If this returns a promise, the next entry must wait for it.
   */
  prepareComparison(reference: Reference, other: Buffer): Promise<void> | undefined {
    const key = referenceKey(reference);
    if (this.#compared.has(key) || !mayEqual(reference, other)) return undefined;
    const source = must(this.#source);
    const cached = source.cached(reference);
    this.#compared.set(key, cached && Buffer.from(cached));
    if (cached !== undefined) return undefined;
    return new Promise((resolve) => {
      source.read(reference, "comparison", (result) => {
        // Other replicas compare the bytes, so this one tries again.
        if ("outage" in result) this.#compared.delete(key);
        else if (!("damage" in result)) this.#compared.set(key, Buffer.from(result));
        resolve();
      });
    });
  }

  /** For an unreadable value, length and checksum decide. So its owner can still replace it. */
  equals(value: Value, other: Buffer): boolean {
    if (!isReference(value)) return value.equals(other);
    const { position, offset, length } = value;
    if (position === this.#position)
      return other.equals(this.#entry.subarray(offset, offset + length));
    return this.#compared.get(referenceKey(value))?.equals(other) ?? mayEqual(value, other);
  }
}

export function referenceOfRow(
  table: Table,
  layout: ReferringTable,
  address: number,
): Reference | undefined {
  const buffer = table.slab.buffer(address);
  const end = table.bodyEnd(address);
  const hasOne = layout.hasReference(buffer, table.bodyStart(address), end);
  return hasOne ? referenceBefore(buffer, end) : undefined;
}

function mayEqual(reference: Reference, bytes: Buffer): boolean {
  return reference.length === bytes.length && reference.checksum === checksum(bytes);
}
