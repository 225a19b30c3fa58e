/**
 * Maps a key to its partition: key → slot → partition. Slots are exactly those of Redis Cluster, so
 * Redis clients and Truba agree on them. Partitions own equal ranges of slots. The mapping is pure
 * arithmetic that any client can compute (`truba where KEY`).
 */

import { assert } from "../base/assert.ts";
import { uuidTextBytes } from "../base/uuid.ts";

/** The number of slots, which does not depend on the number of partitions. */
export const slotsCount = 16_384;

/** This key hashes to the last slot, so its place shows a client the number of partitions. */
export const lastSlotKey = "last-15851";

const openBrace = 0x7b;
const closeBrace = 0x7d;

/** The remainder of each byte, for CRC-16/XMODEM: polynomial 0x1021, start 0, not reflected. */
const remainders = new Uint16Array(256);
for (let byte = 0; byte < 256; byte++) {
  let remainder = byte << 8;
  for (let bit = 0; bit < 8; bit++) {
    remainder = remainder & 0x8000 ? (remainder << 1) ^ 0x1021 : remainder << 1;
  }
  remainders[byte] = remainder;
}

/** CRC-16/XMODEM of the bytes from `start` up to `end`. */
export function crc16(bytes: Uint8Array, start = 0, end = bytes.length): number {
  let crc = 0;
  for (let at = start; at < end; at++) crc = crc16Next(crc, bytes[at] ?? 0);
  return crc;
}

/**
 * The slot of the key in `bytes` from `start` up to `end`. If there is text between the first `{`
 * and the next `}`, only that *tag* is hashed. So `a{x}` and `b{x}` share a partition, and `a{}`
 * has no tag.
 */
export function slotOf(bytes: Uint8Array, start = 0, end = bytes.length): number {
  let crc = 0;
  for (let at = start; at < end; at++) {
    const byte = bytes[at] ?? 0;
    if (byte === openBrace) return slotFromBrace(bytes, start, at, end);
    crc = crc16Next(crc, byte);
  }
  return crc % slotsCount;
}

/** Like {@link slotOf}, for the name of a queue, schedule, session or run. */
export function slotOfName(name: string): number {
  return /^[ -~]*$/.test(name) ? slotOfAscii(name) : slotOf(new TextEncoder().encode(name));
}

/** Like {@link slotOf}, for an ASCII string. */
export function slotOfAscii(key: string): number {
  const brace = key.indexOf("{");
  const close = brace < 0 ? -1 : key.indexOf("}", brace);
  const counted = close > brace + 1 ? key.slice(brace + 1, close) : key;
  let crc = 0;
  for (let at = 0; at < counted.length; at++) crc = crc16Next(crc, counted.charCodeAt(at));
  return crc % slotsCount;
}

/**
 * The slot of a UUID (36 characters from `start`), hashed in lower case so that letter case does
 * not matter. Digits and hyphens already have the lower-case bit set.
 */
export function slotOfUuid(bytes: Uint8Array, start: number): number {
  let crc = 0;
  for (let at = start; at < start + uuidTextBytes; at++)
    crc = crc16Next(crc, (bytes[at] as number) | 0x20);
  return crc % slotsCount;
}

/** The partition, 0 to `partitions - 1`, that owns the slot. */
export function partitionOfSlot(slot: number, partitions: number): number {
  return Math.floor((slot * partitions) / slotsCount);
}

/** A range of slots, inclusive at both ends. */
export interface SlotRange {
  readonly first: number;
  readonly last: number;
}

/**
 * The slots that a partition owns. Range sizes differ by at most one slot. With more partitions
 * than slots, some ranges would be empty.
 */
export function slotRange(partition: number, partitions: number): SlotRange {
  assert(partitions <= slotsCount, "there must not be more partitions than slots");
  assert(partition >= 0, "a partition number must not be negative");
  assert(partition < partitions, "a partition number must be below the partition count");
  const first = Math.ceil((partition * slotsCount) / partitions);
  const next = Math.ceil(((partition + 1) * slotsCount) / partitions);
  return { first, last: next - 1 };
}

function crc16Next(crc: number, byte: number): number {
  return ((crc << 8) & 0xffff) ^ (remainders[(crc >> 8) ^ byte] ?? 0);
}

/** The slot of a key whose first `{` is at `brace`. */
function slotFromBrace(bytes: Uint8Array, start: number, brace: number, end: number): number {
  let close = brace + 1;
  while (close < end && bytes[close] !== closeBrace) close++;
  const hasTag = close < end && close > brace + 1;
  const crc = hasTag ? crc16(bytes, brace + 1, close) : crc16(bytes, start, end);
  return crc % slotsCount;
}
