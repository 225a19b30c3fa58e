/**
 * Decodes the line protocol: bytes in, lines out, each ended by LF or CRLF. As in resp-decoder.ts,
 * a line within one chunk is read in place; a split line is collected in a growing buffer.
 */

import { asBuffer } from "../../base/bytes.ts";
import { limits } from "../../base/limits.ts";
import { ChunkCollector } from "./chunk-collector.ts";

/**
 * - `line`: `buffer` holds a line from `start` up to `end`, without its line ending, until the next
 *   call of `next` or `push`.
 * - `toolong`: a line over `lineMaxBytes` was skipped, including its ending. Reported once.
 * - `none`: all input has been consumed; push more.
 */
export type LineEvent = "line" | "toolong" | "none";

const emptyBuffer = Buffer.alloc(0);

const carriageReturn = 0x0d;
const lineFeed = 0x0a;

export class LineDecoder {
  /** Holds the line. */
  buffer: Buffer = emptyBuffer;
  /** Where the line starts in `buffer`. */
  start = 0;
  /** The offset after the line's last byte. */
  end = 0;
  #chunk: Buffer = emptyBuffer;
  /** The number of bytes of the chunk that have been consumed. */
  #position = 0;
  /** The beginning of a line that spans several chunks. */
  readonly #collection = new ChunkCollector();
  #workBytes = 0;
  #skipping = false;

  /** The total bytes copied. Tests check that this is linear in the bytes pushed. */
  get workBytes(): number {
    return this.#workBytes + this.#collection.workBytes;
  }

  /** Whether an incomplete line is pending. Valid after `next` has returned `none`. */
  get partial(): boolean {
    return this.#collection.length > 0 || this.#skipping;
  }

  /** Buffered bytes: none between requests, and at most about twice a partial request's size. */
  get heldBytes(): number {
    return this.#chunk.length + this.#collection.heldBytes;
  }

  /**
   * The decoder owns `chunk` until `next` returns `none`. Pushing before then costs a copy of the
   * unread bytes and the new chunk.
   */
  push(chunk: Uint8Array): void {
    this.buffer = emptyBuffer;
    if (this.#position < this.#chunk.length) {
      const rest = this.#chunk.subarray(this.#position);
      this.#workBytes += rest.length + chunk.length;
      this.#chunk = Buffer.concat([rest, chunk]);
    } else {
      this.#chunk = asBuffer(chunk);
    }
    this.#position = 0;
  }

  /** Advances to the next line. */
  next(): LineEvent {
    this.buffer = emptyBuffer;
    const from = this.#position;
    const newline = this.#chunk.indexOf(lineFeed, from);
    if (newline < 0) {
      this.#keepRest(from);
      this.#chunk = emptyBuffer;
      this.#position = 0;
      return "none";
    }
    this.#position = newline + 1;
    if (this.#skipping) {
      this.#skipping = false;
      return "toolong";
    }
    const collection = this.#collection;
    if (collection.length === 0) return this.#emit(this.#chunk, from, newline);
    // One byte over the limit is enough to detect that the line is too long.
    const wanted = Math.min(newline - from, limits.lineMaxBytes + 2 - collection.length);
    collection.add(this.#chunk, from, from + wanted);
    const { buffer, length } = collection;
    collection.clear();
    return this.#emit(buffer, 0, length);
  }

  #emit(bytes: Buffer, start: number, lineEnd: number): LineEvent {
    const endsInReturn = lineEnd > start && bytes[lineEnd - 1] === carriageReturn;
    const end = endsInReturn ? lineEnd - 1 : lineEnd;
    if (end - start > limits.lineMaxBytes) return "toolong";
    this.buffer = bytes;
    this.start = start;
    this.end = end;
    return "line";
  }

  /** Buffers the incomplete line at the end of the chunk, unless it is already too long. */
  #keepRest(from: number): void {
    const rest = this.#chunk.length - from;
    if (rest === 0 || this.#skipping) return;
    // Allow one extra byte, which may be the CR of the line ending.
    if (this.#collection.length + rest > limits.lineMaxBytes + 1) {
      this.#collection.clear();
      this.#skipping = true;
      return;
    }
    this.#collection.add(this.#chunk, from, from + rest);
  }
}
