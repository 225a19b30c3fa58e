/**
 * Request ids: 1 to 64 printable ASCII characters without spaces, in one of these forms:
 *
 *     "ID"            the same as ID: an HTTP string (RFC 9651 §3.3.3), with the escapes \" and \\
 *     a UUID          letter case does not matter; version 7 has a time (RFC 9562 §5.7)
 *     ~CLIENT~N~B     from Truba's library: request N of a client (16 characters) that has the
 *                     answers to all its requests below N - B
 *     any other       compared as it is
 */
import { createHash } from "node:crypto";
import { TrubaError } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import { isUuidV7, parseUuid, uuidBytes, uuidTextBytes, uuidV7Ms } from "../../base/uuid.ts";
import { canonicalRequestId } from "../../protocol/request-id-spelling.ts";

const quote = 0x22;
const tilde = 0x7e;

/** Returns the reason why the bytes are not a valid request id, or `undefined` if they are. */
export function requestIdProblem(id: Uint8Array): string | undefined {
  const length = isQuoted(id, 0, id.length) ? id.length - 2 : id.length;
  if (length < 1 || length > limits.requestIdMaxBytes)
    return `the request id is ${length} bytes; it must be 1 to ${limits.requestIdMaxBytes}`;
  for (let i = 0; i < id.length; i++) {
    const byte = id[i] as number;
    if (byte < 0x21 || byte > 0x7e)
      return `byte ${i} of the request id is ${byte}; it must be printable ASCII (33 to 126)`;
  }
  return undefined;
}

function isQuoted(id: Uint8Array, start: number, bytes: number): boolean {
  return bytes > 2 && id[start] === quote && id[start + bytes - 1] === quote;
}

const clientBytes = 16;
/** The offset of N in a library id. */
const counterStart = clientBytes + 2;

/** Parses request ids in place. One reader is reused for all ids. */
export class RequestIdReader {
  /** The client part of a library id. For any other id, a unique key of up to 16 bytes. */
  readonly key = Buffer.alloc(uuidBytes);
  keyBytes = 0;
  /** The request counter of a library id, starting at 1. For any other id, 0. */
  counter = 0;
  /** For a library id: the client has received the responses to all requests below this counter. */
  floor = 0;
  /** The timestamp of a version 7 UUID in ms since 1970. For any other id, -1. */
  timeMs = -1;

  read(source: Buffer, start: number, bytes: number): void {
    if (isQuoted(source, start, bytes)) {
      const id = canonicalRequestId(source.toString("latin1", start, start + bytes));
      this.#readPlain(Buffer.from(id, "latin1"), 0, id.length);
    } else this.#readPlain(source, start, bytes);
  }

  #readPlain(source: Buffer, start: number, bytes: number): void {
    this.timeMs = -1;
    this.counter = 0;
    if (source[start] === tilde && this.#readClient(source, start, start + bytes)) return;
    this.keyBytes = uuidBytes;
    if (bytes === uuidTextBytes && parseUuid(source, start, this.key, 0)) {
      if (isUuidV7(this.key)) this.timeMs = uuidV7Ms(this.key);
      return;
    }
    if (bytes < uuidBytes) {
      this.keyBytes = bytes;
      source.copy(this.key, 0, start, start + bytes);
      return;
    }
    const hash = createHash("sha256")
      .update(source.subarray(start, start + bytes))
      .digest();
    hash.copy(this.key, 0, 0, uuidBytes);
  }

  #readClient(source: Buffer, start: number, end: number): boolean {
    if (source[start + counterStart - 1] !== tilde) return false;
    let counter = 0;
    let at = start + counterStart;
    for (; at < end && source[at] !== tilde; at++) {
      const digit = (source[at] as number) - 0x30;
      if (digit < 0 || digit > 9) return false;
      counter = counter * 10 + digit;
    }
    let behind = 0;
    const behindStart = ++at;
    for (; at < end; at++) {
      const digit = (source[at] as number) - 0x30;
      if (digit < 0 || digit > 9) return false;
      behind = behind * 10 + digit;
    }
    if (behindStart >= end || !Number.isSafeInteger(counter) || behind >= counter) return false;
    this.counter = counter;
    this.floor = counter - behind;
    this.keyBytes = clientBytes;
    source.copy(this.key, 0, start + 1, start + 1 + clientBytes);
    return true;
  }
}

/** Throws TrubaError BADVALUE for a malformed id. */
export function checkRequestId(id: Uint8Array): void {
  const bad = requestIdProblem(id);
  if (bad !== undefined) throw new TrubaError("BADVALUE", bad);
}
