/**
 * Record keys: 1 to 512 bytes. A version 4 UUID, with an optional `{tag}` before it, is stored in
 * binary, so its letter case does not matter. Other keys compare byte for byte. A `{tag}` decides
 * the slot, as in Redis Cluster. The key of a row is one of
 *
 *     16 bytes of the UUID, then the {tag} without braces, if the key has one
 *     7 bytes, all 0, then the key                      any other key, up to 248 bytes
 *     7 bytes, 1 and then 0, then the key's SHA-256     a longer key, stored before the value
 *
 * These forms cannot collide, because the seventh byte of a version 4 UUID is never 0.
 */
import { createHash } from "node:crypto";
import { limits } from "../../base/limits.ts";
import { isUuidV4, parseUuid, formatUuid, uuidBytes, uuidTextBytes } from "../../base/uuid.ts";
import { slotOf, slotOfUuid } from "../../slots/slots.ts";
import { type ErrorOutcome, errorOutcome } from "../outcome.ts";

const openBrace = 0x7b;
const closeBrace = 0x7d;

const rowKeyMaxBytes = 255;
const markBytes = 7;
const hashedKeyBytes = markBytes + 32;
const hashedMark = 1;

/** The minimum length of a row key. */
export const recordKeyMinBytes = markBytes + 1;

/** A row's key: the first `bytes` bytes of a buffer that the caller may reuse afterwards. */
export interface RecordKey {
  readonly buffer: Buffer;
  readonly bytes: number;
  /** The full record key, if the row key holds only its hash. */
  readonly whole?: Buffer | undefined;
}

/** This wording is kept for compatibility with Warehouse, whose line protocol Truba implements. */
const notUuid = errorOutcome("BADKEY", "Key is not a proper UUID4");

/** Parses record keys into a buffer that is reused for each request. */
export class RecordKeyParser implements RecordKey {
  /** Pooled, because the library creates a parser per call. Only the first `bytes` are valid. */
  readonly buffer = Buffer.allocUnsafe(rowKeyMaxBytes);
  bytes = 0;
  slot = 0;
  whole: Buffer | undefined;

  /** Reads the key, or returns an error. `source` must not change while the key is in use. */
  parse(source: Buffer, start: number, end: number): ErrorOutcome | undefined {
    if (this.#parseUuid(source, start, end)) return undefined;
    const bytes = end - start;
    if (bytes < 1 || bytes > limits.recordKeyMaxBytes) {
      const text = `the key is ${bytes} bytes; it must be 1 to ${limits.recordKeyMaxBytes}`;
      return errorOutcome("BADKEY", text);
    }
    this.buffer.fill(0, 0, markBytes);
    this.slot = slotOf(source, start, end);
    if (bytes <= rowKeyMaxBytes - markBytes) {
      source.copy(this.buffer, markBytes, start, end);
      this.bytes = markBytes + bytes;
      return undefined;
    }
    this.whole = source.subarray(start, end);
    this.buffer[0] = hashedMark;
    createHash("sha256").update(this.whole).digest().copy(this.buffer, markBytes);
    this.bytes = hashedKeyBytes;
    return undefined;
  }

  /** Like {@link parse}, but accepts only UUIDs, as the Warehouse line protocol requires. */
  parseUuidOnly(source: Buffer, start: number, end: number): ErrorOutcome | undefined {
    return this.#parseUuid(source, start, end) ? undefined : notUuid;
  }

  #parseUuid(source: Buffer, start: number, end: number): boolean {
    this.whole = undefined;
    const uuidStart = end - uuidTextBytes;
    if (
      uuidStart < start ||
      !parseUuid(source, uuidStart, this.buffer, 0) ||
      !isUuidV4(this.buffer)
    )
      return false;
    this.bytes = uuidBytes;
    if (uuidStart === start) {
      this.slot = slotOfUuid(source, start);
      return true;
    }
    const tagBytes = uuidStart - start - 2;
    if (source[start] !== openBrace || source[uuidStart - 1] !== closeBrace) return false;
    if (tagBytes < 1 || tagBytes > limits.tagMaxBytes) return false;
    if (source.subarray(start + 1, uuidStart - 1).includes(closeBrace)) return false;
    source.copy(this.buffer, uuidBytes, start + 1, uuidStart - 1);
    this.bytes = uuidBytes + tagBytes;
    this.slot = slotOf(source, start, end);
    return true;
  }
}

/**
 * Whether a row key holds only the hash of the record key. The full key then precedes the value.
 */
export function isHashedKey(buffer: Buffer, start: number, bytes: number): boolean {
  return bytes === hashedKeyBytes && buffer[start] === hashedMark && buffer[start + 6] === 0;
}

/**
 * Reconstructs the record key from a row key, with any UUID in lower case. Must not be used if
 * {@link isHashedKey} is true. The result is valid until `buffer` changes.
 */
export function recordKeyBytes(buffer: Buffer, start: number, bytes: number): Buffer {
  if (buffer[start + 6] === 0) return buffer.subarray(start + markBytes, start + bytes);
  const uuid = Buffer.from(formatUuid(buffer, start), "latin1");
  if (bytes === uuidBytes) return uuid;
  const tag = buffer.subarray(start + uuidBytes, start + bytes);
  return Buffer.concat([Buffer.of(openBrace), tag, Buffer.of(closeBrace), uuid]);
}
