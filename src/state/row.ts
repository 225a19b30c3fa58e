/**
 * The layout of a row in a slab block. Rows are immutable: a change allocates a new block.
 *
 *      0  u32  used bytes of the block: header, key and body
 *      4  u32  position in the table's list of changed rows
 *      8  u32  hash of key length, key and body: the row's share of the digest
 *     12  u8   flags: 1 deleted, 2 fresh (the key was not on disk when the row entered that list),
 *              4 heir (took its predecessor's place in that list)
 *     13  u8   bytes of the key
 *     14  u16  zero
 *     16       key, body, zeros up to a multiple of 8
 */
import { assert } from "../base/assert.ts";
import type { Slab } from "./slab.ts";

export const rowHeaderBytes = 16;
const rowKeyMaxBytes = 255;

export const rowDeleted = 1;
export const rowFresh = 2;
export const rowHeir = 4;

/** Allocates a block and writes a row header. The caller must write the key and body. */
export function allocateRow(slab: Slab, keyBytes: number, bodyBytes: number): number {
  assert(keyBytes <= rowKeyMaxBytes, "a row's key is too long");
  const bytes = rowHeaderBytes + keyBytes + bodyBytes;
  const address = slab.allocate(bytes);
  const words = slab.words(address);
  const offset = slab.offset(address);
  words[(offset + bytes - 1) >> 2] = 0;
  words[offset >> 2] = bytes;
  const buffer = slab.buffer(address);
  buffer[offset + 12] = 0;
  buffer[offset + 13] = keyBytes;
  buffer[offset + 14] = 0;
  buffer[offset + 15] = 0;
  return address;
}

/** Sets the row's share of the digest, once its key and body are written. */
export function hashRow(slab: Slab, address: number, table: number): void {
  const words = slab.words(address);
  const first = slab.offset(address) >> 2;
  const bytes = (words[first] as number) - rowHeaderBytes;
  // Hash the word with the flags (still zero) and key length too, so that moving the boundary
  // between key and body changes the hash.
  words[first + 2] = rowHash(words, first + 3, bytes + 4, table);
}

export function flagsOf(slab: Slab, address: number): number {
  return slab.buffer(address)[slab.offset(address) + 12] as number;
}

export function isDeleted(slab: Slab, address: number): boolean {
  return (flagsOf(slab, address) & rowDeleted) !== 0;
}

/** The row's position in a list of changed rows, which may be an earlier list than the current. */
export function placeOf(slab: Slab, address: number): number {
  return slab.words(address)[(slab.offset(address) >> 2) + 1] as number;
}

/** How many byte positions of a key have their own table of random words in {@link keyHash}. */
const hashedPlaces = 32;

/** Derives the random words for {@link keyHash} from a seed: one per byte value and position. */
export function keyHashWords(seed: number): Uint32Array {
  return new Uint32Array(hashedPlaces * 256).map((_, i) => finish(seed + Math.imul(i, 0x9e3779b9)));
}

/**
 * Hashes a key for a table's index (simple tabulation hashing, Zobrist). Colliding keys cannot be
 * chosen without the seed (key-order.ts). Hashes that only mix the seed in, such as MurmurHash,
 * have known keys that collide under every seed.
 */
export function keyHash(
  source: Uint8Array,
  start: number,
  bytes: number,
  words: Uint32Array,
): number {
  let hash = 0;
  for (let i = 0; i < bytes; i++) {
    const place = i % hashedPlaces;
    if (place === 0) hash = Math.imul(hash, 0x9e3779b1);
    hash ^= words[place * 256 + (source[start + i] as number)] as number;
  }
  return hash >>> 0;
}

/**
 * Hashes `bytes` bytes of `words`, zero-padded to whole words. The result is equal on all nodes.
 */
export function rowHash(words: Int32Array, firstWord: number, bytes: number, seed: number): number {
  let hash = seed ^ bytes;
  const end = firstWord + ((bytes + 3) >>> 2);
  for (let at = firstWord; at < end; at++) {
    const word = Math.imul(words[at] as number, 0xcc9e2d51);
    hash ^= Math.imul((word << 15) | (word >>> 17), 0x1b873593);
    hash = (Math.imul((hash << 13) | (hash >>> 19), 5) + 0xe6546b64) | 0;
  }
  return finish(hash);
}

function finish(hash: number): number {
  let mixed = hash ^ (hash >>> 16);
  mixed = Math.imul(mixed, 0x85ebca6b);
  mixed ^= mixed >>> 13;
  mixed = Math.imul(mixed, 0xc2b2ae35);
  return (mixed ^ (mixed >>> 16)) >>> 0;
}
