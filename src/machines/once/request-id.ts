/**
 * Request ids: 1 to 64 printable ASCII characters without spaces, in one of these forms:
 *
 *     "ID"            the same as ID: an HTTP string (RFC 9651 §3.3.3), with the escapes \" and \\
 *     a UUID          letter case does not matter; version 7 has a time (RFC 9562 §5.7)
 *     ~CLIENT~N~B     from Truba's library: request N of a client (16 characters) that has the
 *                     answers to all its requests below N - B
 *     any other       compared as it is
 *
 * An *ordered id* extends the library's id of a write to the log (P11). Its spaces distinguish it
 * from all other ids. The attempts of one write may differ in A.
 *
 *     ~CLIENT~N~B A,A      the write must follow the client's requests A; a single 0 names none
 *     ~CLIENT~N~B A,A ID   the same, for a write to which the program has given its own ID
 *
 * From feature level 6 on, a write's id may follow `=CHECKSUM `, which has eight hexadecimal digits.
 * The write's repeats are then recognized by that checksum: see client/given-values.ts.
 */
import { createHash } from "node:crypto";
import { TrubaError } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import { isUuidV7, parseUuid, uuidBytes, uuidTextBytes, uuidV7Ms } from "../../base/uuid.ts";
import {
  canonicalRequestId,
  checksumPrefixBytes,
  withoutChecksum,
} from "../../protocol/request-id-spelling.ts";

const quote = 0x22;
const tilde = 0x7e;
const space = 0x20;
const comma = 0x2c;
const equals = 0x3d;

const orderedId = new RegExp(
  `^~[!-~]{16}~\\d{1,15}~\\d{1,15} \\d{1,15}(?:,\\d{1,15}){0,${limits.earlierWritesMaxCount - 1}}(?:$| (?!"?~)(.+)$)`,
);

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
  /** For an ordered id: the counters of the requests that must be applied first. */
  readonly earlier: number[] = [];
  /** For an ordered id: the length of the program's own id at its end. Otherwise 0. */
  givenBytes = 0;

  /** The checksum that precedes the id, if any. */
  checksum: number | undefined;

  read(source: Buffer, start: number, bytes: number): void {
    if (bytes > checksumPrefixBytes && source[start] === equals && hasChecksum(source, start)) {
      const idStart = start + checksumPrefixBytes;
      this.read(source, idStart, bytes - checksumPrefixBytes);
      this.checksum = parseInt(source.toString("latin1", start + 1, idStart), 16);
      return;
    }
    this.checksum = undefined;
    while (this.earlier.length > 0) this.earlier.pop();
    this.givenBytes = 0;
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
    for (; at < end && source[at] !== space; at++) {
      const digit = (source[at] as number) - 0x30;
      if (digit < 0 || digit > 9) return false;
      behind = behind * 10 + digit;
    }
    if (behindStart >= end || !Number.isSafeInteger(counter) || behind >= counter) return false;
    this.counter = counter;
    this.floor = counter - behind;
    this.keyBytes = clientBytes;
    source.copy(this.key, 0, start + 1, start + 1 + clientBytes);
    if (at < end) this.#readOrder(source, at, end);
    return true;
  }

  /** Reads what follows the first space. {@link checkWriteId} has checked its form. */
  #readOrder(source: Buffer, firstSpace: number, end: number): void {
    let at = firstSpace;
    do {
      let counter = 0;
      for (at++; at < end && source[at] !== comma && source[at] !== space; at++)
        counter = counter * 10 + (source[at] as number) - 0x30;
      if (counter > 0) this.earlier.push(counter);
    } while (at < end && source[at] === comma);
    if (at < end) this.givenBytes = end - at - 1;
  }
}

/** Throws TrubaError BADVALUE for a malformed id. */
export function checkRequestId(id: Uint8Array): void {
  const bad = requestIdProblem(id);
  if (bad !== undefined) throw new TrubaError("BADVALUE", bad);
}

/** Like {@link checkRequestId}, for a write to the log, which may have an ordered id. */
export function checkWriteId(whole: Buffer): void {
  const id =
    whole[0] === equals ? Buffer.from(withoutChecksum(whole.toString("latin1")), "latin1") : whole;
  const ordered = isOrdered(id) ? orderedId.exec(id.toString("latin1")) : null;
  if (ordered === null) checkRequestId(id);
  else if (ordered[1] !== undefined) checkRequestId(id.subarray(id.length - ordered[1].length));
}

/** For a checked id, since only these have a space so early. */
export function hasChecksum(id: Buffer, start = 0): boolean {
  return id[start + checksumPrefixBytes - 1] === space;
}

function isOrdered(id: Buffer): boolean {
  for (let at = counterStart; at < id.length; at++) if (id[at] === space) return true;
  return false;
}
