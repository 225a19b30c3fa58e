/**
 * Decodes RESP *requests*: bytes in, commands out. It uses no socket and allocates no string or
 * object per command: a command is a count and pairs of offsets into a buffer.
 *
 * A command within one chunk is read in place. A split command moves to its own doubling buffer,
 * and parsing resumes where it stopped. So each byte is copied a bounded number of times. Memory
 * grows with the bytes received, not the declared length, and none is held between commands.
 *
 *     *3\r\n  $3\r\n SET\r\n  $2\r\n ab\r\n  $5\r\n hello\r\n     an array of bulk strings
 *     SET ab "hello"\r\n                                          inline; see resp-inline.ts
 */

import { assert, must } from "../../base/assert.ts";
import { asBuffer } from "../../base/bytes.ts";
import { limits } from "../../base/limits.ts";
import { ChunkCollector } from "./chunk-collector.ts";
import { expectedBulkError, respErrors } from "./resp-errors.ts";
import { splitInline } from "./resp-inline.ts";
import { RespSkipper } from "./resp-skipper.ts";

/**
 * - `command`: `count`, `buffer`, `start(i)` and `end(i)` are valid until `next` or `push`.
 * - `toolarge`: an oversized command was skipped; the `tooLarge…` fields describe it.
 * - `none`: all input has been consumed; push more.
 * - `error`: a protocol violation, described by `errorText`. The decoder stays in this state.
 */
export type RespEvent = "command" | "toolarge" | "none" | "error";

/** The result of one read attempt. `empty`: a command without arguments, which is skipped. */
type RequestProgress = "command" | "empty" | "toolarge" | "incomplete" | "error";

const emptyBuffer = Buffer.alloc(0);

const star = 0x2a;
const dollar = 0x24;
const minus = 0x2d;
const zero = 0x30;
const carriageReturn = 0x0d;
const lineFeed = 0x0a;

/** Special return values of `#readLength`. */
const incomplete = -1;
const malformed = -2;
const negative = -3;

/** The digits of a 64-bit number, which is the most that Redis accepts. */
const lengthMaxDigits = 19;
/** As in Redis, a larger argument count is a protocol error. */
const announcedMaxCount = 2 ** 31 - 1;
/** The maximum length of a valid `*count\r\n` or `$length\r\n` header. */
const headerMaxBytes = 24;
/** Offset arrays up to this length are reused for the next command; longer ones are released. */
const offsetsKeptCount = 64;
/** The name of an oversized command is reported only if it is at most this long. */
const nameMaxBytes = 64;

export class RespDecoder {
  /** Holds the arguments of the command. */
  buffer: Buffer = emptyBuffer;
  /** The number of arguments, including the command name. At least 1. */
  count = 0;
  /** The protocol error, or empty if there has been none. */
  errorText = "";
  /** The name of the oversized command, or empty if it could not be read. */
  tooLargeName = "";
  /** The oversized argument's length, or the command's size up to the argument that overflowed. */
  tooLargeBytes = 0;
  /** The byte limit that the oversized command exceeded. */
  tooLargeLimitBytes = 0;
  /** The oversized command's argument count, which may be what exceeded a limit. */
  tooLargeCount = 0;
  #chunk: Buffer = emptyBuffer;
  /** The number of bytes of the chunk that have been consumed. */
  #position = 0;

  #collecting = false;
  readonly #collection = new ChunkCollector();
  #skipper: RespSkipper | undefined;
  #workBytes = 0;

  // The start offset of the current command, in the chunk or in the collection.
  #begin = 0;
  /** The next offset to read; for an inline command, where the search for its end resumes. */
  #at = 0;
  /** The declared number of arguments, or -1 until the array header has been read. */
  #expected = -1;
  /** The length of the current argument, or -1 until its header has been read. */
  #bodyBytes = -1;
  #lengthEnd = 0;
  #starts: number[] = [];
  #ends: number[] = [];

  /** Bytes copied or scanned so far. Tests check that it is linear in the bytes pushed. */
  get workBytes(): number {
    return this.#workBytes + this.#collection.workBytes;
  }

  /** Where argument `i` starts in `buffer`. */
  start(i: number): number {
    assert(i < this.count, "the argument index is out of range");
    return must(this.#starts[i]);
  }

  /** Where argument `i` ends in `buffer`: the offset after its last byte. */
  end(i: number): number {
    assert(i < this.count, "the argument index is out of range");
    return must(this.#ends[i]);
  }

  /** Whether an incomplete command is pending. Valid after `next` has returned `none`. */
  get partial(): boolean {
    return this.#collecting || this.#skipper !== undefined;
  }

  /** Buffered bytes: none between requests, and at most about twice a partial request's size. */
  get heldBytes(): number {
    return this.#chunk.length + this.#collection.heldBytes;
  }

  /**
   * The decoder owns `chunk` until `next` returns `none`, or until {@link copyUnread}. Pushing
   * before `none` costs a copy of the unread bytes and the new chunk.
   */
  push(chunk: Uint8Array): void {
    if (this.errorText !== "") return;
    this.#releaseCommand();
    if (this.#position < this.#chunk.length) {
      const rest = this.#chunk.subarray(this.#position);
      this.#workBytes += rest.length + chunk.length;
      this.#chunk = Buffer.concat([rest, chunk]);
    } else {
      this.#chunk = asBuffer(chunk);
    }
    this.#position = 0;
  }

  /**
   * Copies the unread bytes, so the caller can reuse the chunk. Invalidates the current command.
   */
  copyUnread(): void {
    if (this.#chunk === emptyBuffer) return;
    this.#workBytes += this.#chunk.length - this.#position;
    this.#chunk = Buffer.from(this.#chunk.subarray(this.#position));
    this.#position = 0;
  }

  /** Advances to the next command. */
  next(): RespEvent {
    if (this.errorText !== "") return "error";
    this.#releaseCommand();
    for (;;) {
      const step = this.#step();
      if (step === "command") return "command";
      if (step === "empty") continue;
      if (step === "error") {
        this.#release();
        return "error";
      }
      if (step === "toolarge") {
        // Skip the rest of the command first, so that its error is sent in command order.
        if (this.#skipper === undefined) return "toolarge";
        continue;
      }
      this.#chunk = emptyBuffer;
      this.#position = 0;
      return "none";
    }
  }

  #step(): RequestProgress {
    if (this.#position === this.#chunk.length) return "incomplete";
    if (this.#skipper !== undefined) return this.#skip(this.#skipper);
    if (this.#collecting) return this.#readCollected();
    return this.#readInPlace();
  }

  /** Reads a command that starts in the chunk. An incomplete command moves to the collection. */
  #readInPlace(): RequestProgress {
    this.#begin = this.#position;
    this.#at = this.#position;
    this.#expected = -1;
    this.#bodyBytes = -1;
    const step = this.#read(this.#chunk, this.#chunk.length);
    if (step === "incomplete") this.#startCollecting();
    else this.#position = this.#at;
    return step;
  }

  /** Completes the collected command from the chunk, piece by piece. */
  #readCollected(): RequestProgress {
    while (this.#position < this.#chunk.length) {
      this.#collect(Math.min(this.#wanted(), this.#chunk.length - this.#position));
      const step = this.#read(this.#collection.buffer, this.#collection.length);
      if (step === "incomplete") continue;
      this.#collecting = false;
      this.#collection.clear();
      return step;
    }
    return "incomplete";
  }

  #skip(skipper: RespSkipper): RequestProgress {
    this.#position = skipper.skip(this.#chunk, this.#position);
    if (skipper.errorText !== "") return this.#fail(skipper.errorText);
    if (!skipper.done) return "incomplete";
    this.#skipper = undefined;
    return "toolarge";
  }

  /** Continues parsing the current command in `bytes`, which is valid up to `limit`. */
  #read(bytes: Buffer, limit: number): RequestProgress {
    if (this.#expected < 0) {
      if (bytes[this.#begin] !== star) return this.#readInline(bytes, limit);
      const announced = this.#readLength(bytes, this.#begin + 1, limit);
      if (announced === incomplete) return "incomplete";
      this.#at = this.#lengthEnd;
      if (announced === 0 || announced === negative) return "empty";
      if (announced === malformed || announced > announcedMaxCount) {
        return this.#fail(respErrors.invalidArgumentsCount);
      }
      this.#expected = announced;
    }
    return this.#readArguments(bytes, limit);
  }

  #readArguments(bytes: Buffer, limit: number): RequestProgress {
    const expected = this.#expected;
    const starts = this.#starts;
    const ends = this.#ends;
    let at = this.#at;
    let count = this.count;
    let body = this.#bodyBytes;
    while (count < expected) {
      if (body < 0) {
        if (at < limit && bytes[at] !== dollar) {
          return this.#fail(expectedBulkError(bytes[at] ?? 0));
        }
        const length = this.#readLength(bytes, at + 1, limit);
        if (length === incomplete) break;
        if (length < 0 || length > limits.respSkipMaxBytes) {
          return this.#fail(respErrors.invalidBulkLength);
        }
        body = length;
        at = this.#lengthEnd;
        const wholeBytes = at + body + 2 - this.#begin;
        if (
          body > limits.respArgumentMaxBytes ||
          wholeBytes > limits.respCommandMaxBytes ||
          count === limits.respArgumentsMaxCount
        ) {
          this.count = count;
          this.#at = at;
          return this.#startSkipping(bytes, body, wholeBytes);
        }
      }
      const end = at + body;
      if (end + 2 > limit) break;
      if (bytes[end] !== carriageReturn || bytes[end + 1] !== lineFeed) {
        return this.#fail(respErrors.missingBulkEnd);
      }
      starts[count] = at;
      ends[count] = end;
      count++;
      at = end + 2;
      body = -1;
    }
    this.#at = at;
    this.count = count;
    this.#bodyBytes = body;
    if (count < expected) return "incomplete";
    this.buffer = bytes;
    return "command";
  }

  /**
   * Reads a decimal and its CRLF strictly: an optional minus, no leading zeros. Sets `#lengthEnd`
   * to the following offset. Returns `negative` for any negative number.
   */
  #readLength(bytes: Buffer, from: number, limit: number): number {
    let at = from;
    const isNegative = at < limit && bytes[at] === minus;
    if (isNegative) at++;
    const firstDigit = at;
    let value = 0;
    for (; at < limit; at++) {
      const digit = (bytes[at] ?? 0) - zero;
      if (digit < 0 || digit > 9) break;
      value = value * 10 + digit;
      if (at - firstDigit === lengthMaxDigits) return malformed;
    }
    if (at >= limit) return incomplete;
    const digits = at - firstDigit;
    const startsWithZero = bytes[firstDigit] === zero;
    if (digits === 0 || (startsWithZero && (digits > 1 || isNegative))) return malformed;
    if (bytes[at] !== carriageReturn) return malformed;
    if (at + 1 >= limit) return incomplete;
    if (bytes[at + 1] !== lineFeed) return malformed;
    this.#lengthEnd = at + 2;
    return isNegative ? negative : value;
  }

  #readInline(bytes: Buffer, limit: number): RequestProgress {
    const newline = bytes.subarray(0, limit).indexOf(lineFeed, this.#at);
    const lineEnd = newline < 0 ? limit : newline;
    this.#workBytes += lineEnd - this.#at;
    const endsInReturn = lineEnd > this.#begin && bytes[lineEnd - 1] === carriageReturn;
    const end = endsInReturn ? lineEnd - 1 : lineEnd;
    if (end - this.#begin > limits.respInlineMaxBytes) return this.#fail(respErrors.inlineTooBig);
    if (newline < 0) {
      this.#at = limit;
      return "incomplete";
    }
    this.#at = newline + 1;
    const split = splitInline(bytes.subarray(this.#begin, end));
    if (split === undefined) return this.#fail(respErrors.inlineUnbalanced);
    if (split.starts.length === 0) return "empty";
    this.buffer = split.buffer;
    this.count = split.starts.length;
    this.#starts = split.starts;
    this.#ends = split.ends;
    return "command";
  }

  #startSkipping(bytes: Buffer, bodyBytes: number, wholeBytes: number): RequestProgress {
    const start = this.#starts[0] ?? 0;
    const end = this.#ends[0] ?? 0;
    const hasName = this.count > 0 && end - start <= nameMaxBytes;
    this.tooLargeName = hasName ? bytes.toString("utf8", start, end) : "";
    this.tooLargeCount = this.#expected;
    const isArgument = bodyBytes > limits.respArgumentMaxBytes;
    this.tooLargeBytes = isArgument ? bodyBytes : wholeBytes;
    this.tooLargeLimitBytes = isArgument ? limits.respArgumentMaxBytes : limits.respCommandMaxBytes;
    this.#skipper = new RespSkipper(bodyBytes, this.#expected - this.count - 1);
    this.count = 0;
    return "toolarge";
  }

  /** Moves the incomplete command at the end of the chunk to the collection. */
  #startCollecting(): void {
    const from = this.#begin;
    const rest = this.#chunk.length - from;
    this.#collecting = true;
    this.#position = from;
    this.#collect(rest);
    for (let i = 0; i < this.count; i++) {
      this.#starts[i] = must(this.#starts[i]) - from;
      this.#ends[i] = must(this.#ends[i]) - from;
    }
    this.#at -= from;
    this.#begin = 0;
  }

  /** Returns how many bytes can be collected without reading into the next command. */
  #wanted(): number {
    if (this.#bodyBytes >= 0) return this.#at + this.#bodyBytes + 2 - this.#collection.length;
    const isInline = this.#expected < 0 && this.#collection.buffer[0] !== star;
    const most = isInline ? limits.respInlineMaxBytes : headerMaxBytes;
    const end = Math.min(this.#chunk.length, this.#position + most);
    for (let at = this.#position; at < end; at++) {
      if (this.#chunk[at] === lineFeed) return at + 1 - this.#position;
    }
    return end - this.#position;
  }

  #collect(bytes: number): void {
    this.#collection.add(this.#chunk, this.#position, this.#position + bytes);
    this.#position += bytes;
  }

  /** Releases the command that was last returned. */
  #releaseCommand(): void {
    this.buffer = emptyBuffer;
    if (this.partial) return;
    this.count = 0;
    if (this.#starts.length > offsetsKeptCount) {
      this.#starts = [];
      this.#ends = [];
    }
  }

  #fail(text: string): RequestProgress {
    this.errorText = text;
    return "error";
  }

  #release(): void {
    this.#chunk = emptyBuffer;
    this.#position = 0;
    this.#collecting = false;
    this.#collection.clear();
    this.#skipper = undefined;
    this.count = 0;
    this.#starts = [];
    this.#ends = [];
  }
}
