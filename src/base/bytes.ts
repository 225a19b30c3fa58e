import { assert } from "./assert.ts";

/**
 * Writes an integer up to 2^53 - 1 as 8 bytes, little-endian. Used for log positions, versions and
 * times; priorities need all 64 bits and use `bigint` instead.
 */
export function writeU64(target: Buffer, value: number, offset: number): void {
  assert(value >= 0, "a u64 must not be negative");
  assert(Number.isSafeInteger(value), "a u64 must be a safe integer");
  target.writeUInt32LE(value % 0x1_0000_0000, offset);
  target.writeUInt32LE(Math.floor(value / 0x1_0000_0000), offset + 4);
}

/** A value above 2^53 - 1 reads as Infinity, which fails every limit check. */
export function readU64(source: Buffer, offset: number): number {
  const high = source.readUInt32LE(offset + 4);
  if (high > 0x1f_ffff) return Infinity;
  return high * 0x1_0000_0000 + source.readUInt32LE(offset);
}

/** A `Buffer` over the same memory. */
export function asBuffer(bytes: Uint8Array): Buffer {
  if (bytes instanceof Buffer) return bytes;
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}

/** A view of the same memory. It reads and writes numbers faster than a `Buffer`. */
export function viewOf(bytes: Uint8Array): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
}

/** `value` rounded up to a multiple of `step`, a power of two. */
export function roundUp(value: number, step: number): number {
  return Math.ceil(value / step) * step;
}
