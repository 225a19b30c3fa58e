/**
 * The referenced values that a node keeps in memory. The oldest value is evicted first, but one
 * that was read since gets a second chance. Each value is a block of a slab:
 *
 *      0  reference    16  u16 partition    18  u8 1 if it was read    19  the value
 */
import { Slab } from "../state/slab.ts";
import {
  type Reference,
  isSameReference,
  referenceBefore,
  referenceBytes,
  writeReference,
} from "./reference.ts";

const wasReadAt = 18;
const valueAt = 19;
/** The estimated heap memory of an entry of the map. */
const entryBytes = 48;
/** Each eviction walks the map from its start, so it frees more than one value needs. */
const evictedRatio = 1 / 64;

export class ValueCache {
  #maxBytes: number;
  #slab = new Slab();
  /** Addresses by {@link hashOf}, oldest first. A value replaces another with the same hash. */
  readonly #blocks = new Map<number, number>();

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
  }

  get memoryBytes(): number {
    return this.#slab.memoryBytes + entryBytes * this.#blocks.size;
  }

  resize(maxBytes: number): void {
    this.#maxBytes = maxBytes;
    if (this.memoryBytes > maxBytes) this.#evict();
  }

  /** The bytes are valid until the cache is changed. */
  get(partition: number, reference: Reference): Buffer | undefined {
    const address = this.#blocks.get(hashOf(partition, reference));
    if (address === undefined) return undefined;
    const buffer = this.#slab.buffer(address);
    const at = this.#slab.offset(address);
    if (buffer.readUInt16LE(at + referenceBytes) !== partition) return undefined;
    if (!isSameReference(referenceBefore(buffer, at + referenceBytes), reference)) return undefined;
    buffer[at + wasReadAt] = 1;
    return buffer.subarray(at + valueAt, at + valueAt + reference.length);
  }

  put(partition: number, reference: Reference, bytes: Buffer): void {
    if (bytes.length > this.#maxBytes) return;
    this.delete(partition, reference);
    const address = this.#slab.allocate(valueAt + bytes.length);
    const buffer = this.#slab.buffer(address);
    const at = this.#slab.offset(address);
    writeReference(buffer, at, reference);
    buffer.writeUInt16LE(partition, at + referenceBytes);
    buffer[at + wasReadAt] = 0;
    buffer.set(bytes, at + valueAt);
    this.#blocks.set(hashOf(partition, reference), address);
    if (this.memoryBytes > this.#maxBytes) this.#evict();
  }

  delete(partition: number, reference: Reference): void {
    const hash = hashOf(partition, reference);
    const address = this.#blocks.get(hash);
    if (address === undefined) return;
    this.#blocks.delete(hash);
    this.#slab.free(address);
  }

  deleteAll(partition: number): void {
    const slab = this.#slab;
    for (const [hash, address] of this.#blocks) {
      if (slab.buffer(address).readUInt16LE(slab.offset(address) + referenceBytes) !== partition)
        continue;
      this.#blocks.delete(hash);
      slab.free(address);
    }
  }

  #evict(): void {
    for (const [hash, address] of this.#blocks) {
      if (this.memoryBytes <= this.#maxBytes * (1 - evictedRatio)) return;
      const buffer = this.#slab.buffer(address);
      const at = this.#slab.offset(address) + wasReadAt;
      this.#blocks.delete(hash);
      if (buffer[at] === 0) this.#slab.free(address);
      else {
        buffer[at] = 0;
        this.#blocks.set(hash, address);
      }
    }
    // An empty slab still holds a chunk for each size that it has had.
    this.#slab = new Slab();
  }
}

/** 30 bits, which V8 stores in a map without an allocation. */
function hashOf(partition: number, { position, offset }: Reference): number {
  const entry = Math.imul(position, 0x9e37_79b1) + Math.imul(partition, 0x85eb_ca6b);
  return (entry + offset) & 0x3fff_ffff;
}
