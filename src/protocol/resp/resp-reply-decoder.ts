/**
 * Decodes RESP2 and RESP3 *replies* for the client, the command line and tests. Open aggregates are
 * kept on a stack, so no element is read twice however the stream is split. A reply is limited to
 * `respSkipMaxBytes` and a depth of `respReplyMaxDepth`.
 */

import { asBuffer } from "../../base/bytes.ts";
import { limits } from "../../base/limits.ts";
import { shown } from "../../base/shown-value.ts";
import { maybeFieldName } from "./field-names.ts";
import { unknownTypeError } from "./resp-errors.ts";
import { RespAggregate, RespError, type RespReply } from "./resp-reply.ts";

/**
 * - `reply`: `value` holds a complete reply, which may be `null`.
 * - `none`: more bytes are needed.
 * - `error`: a protocol violation, described by `errorText`. The decoder stays in this state.
 */
export type RespReplyEvent = "reply" | "none" | "error";

const emptyBuffer = Buffer.alloc(0);

const carriageReturn = 0x0d;
const lineFeed = 0x0a;
/** Memory that is reserved for a bulk string before its bytes have arrived. */
const reservedMaxBytes = 2_097_152;
/** A shorter bulk string is always copied. */
const sharedMinBytes = 131_072;

/**
 * The result of reading one element. `opened` means an aggregate began, and its elements follow.
 */
type ReplyProgress = "value" | "opened" | "incomplete" | "error";

export class RespReplyDecoder {
  value: RespReply = null;
  /** The protocol error, or empty if there has been none. */
  errorText = "";
  /** Bytes copied or scanned so far. Tests check that it is linear in the bytes pushed. */
  workBytes = 0;

  #buffer: Buffer = emptyBuffer;
  #reused: Buffer | undefined;
  /** False while the buffer is a pushed chunk. */
  #isInternal = false;
  /** The number of valid bytes in the buffer. */
  #limit = 0;
  /** The next element starts here. */
  #at = 0;
  /** The offset up to which the next element has been searched for a line ending. */
  #searched = 0;
  /** The size of an incomplete bulk string, so that its buffer need not grow in many steps. */
  #awaitedBytes = 0;
  #replyBytes = 0;
  #open: RespAggregate[] = [];
  readonly #namesKeys: boolean;

  /** With `namesKeys`, the short keys of maps become strings, which saves a buffer for each. */
  constructor({ namesKeys = false } = {}) {
    this.#namesKeys = namesKeys;
  }

  /** Adds received bytes. The decoder takes ownership of `chunk`. */
  push(chunk: Uint8Array): void {
    if (this.errorText !== "" || chunk.length === 0) return;
    if (this.#at === this.#limit) {
      this.#buffer = asBuffer(chunk);
      this.#isInternal = false;
      this.#limit = chunk.length;
      this.#at = 0;
      this.#searched = 0;
      return;
    }
    this.#append(chunk);
  }

  /** Advances to the next reply. */
  next(): RespReplyEvent {
    if (this.errorText !== "") return "error";
    for (;;) {
      const start = this.#at;
      const step = this.#readElement();
      this.#replyBytes += this.#at - start;
      if (step === "error") return "error";
      if (step === "incomplete") {
        if (this.#at === this.#limit) this.#release();
        return "none";
      }
      if (step === "value" && this.#close()) {
        this.#replyBytes = 0;
        return "reply";
      }
    }
  }

  /** Adds `value` to its aggregate and closes the complete ones. True if the reply is complete. */
  #close(): boolean {
    for (;;) {
      const aggregate = this.#open.at(-1);
      if (aggregate === undefined) return true;
      aggregate.add(this.value);
      if (!aggregate.complete) return false;
      this.#open.pop();
      // Attributes annotate the next value. No caller needs them, so they are discarded.
      if (aggregate.kind === "attribute") return false;
      this.value = aggregate.value();
    }
  }

  #readElement(): ReplyProgress {
    const newline = this.#findLineEnd();
    if (newline < 0) {
      if (this.#limit - this.#at > limits.lineMaxBytes) return this.#fail("a line is too long");
      return "incomplete";
    }
    if (newline - this.#at < 2 || this.#buffer[newline - 1] !== carriageReturn) {
      return this.#fail("a line does not end in CRLF");
    }
    const type = String.fromCharCode(this.#buffer[this.#at] ?? 0);
    if (this.#replyBytes + newline - this.#at > limits.respSkipMaxBytes) {
      return this.#fail("the reply is too long");
    }
    // Most elements begin with a plain number, which needs no string.
    const number = plainNumber(this.#buffer, this.#at + 1, newline - 1);
    if (number >= 0 && (type === "$" || type === "=" || type === "!"))
      return this.#readBulk(type, number, newline + 1);
    const start = this.#at + 1;
    this.#at = newline + 1;
    if (number >= 0 && type === ":") return this.#emit(number);
    if (number >= 0 && type === "*") return this.#openAggregate("array", number);
    if (number >= 0 && type === "%") return this.#openAggregate("map", number);
    if (newline === start + 2)
      return this.#readLine(type, String.fromCharCode(this.#buffer[start] ?? 0));
    return this.#readLine(type, this.#buffer.toString("utf8", start, newline - 1));
  }

  /**
   * Returns the offset of the LF that ends the next element's line, or -1 if it has not arrived.
   */
  #findLineEnd(): number {
    const from = Math.max(this.#searched, this.#at);
    for (let at = from; at < this.#limit; at++) {
      if (this.#buffer[at] === lineFeed) {
        this.workBytes += at - from;
        this.#searched = at;
        return at;
      }
    }
    this.workBytes += this.#limit - from;
    this.#searched = this.#limit;
    return -1;
  }

  #readBulk(type: string, length: number, bodyStart: number): ReplyProgress {
    if (this.#replyBytes + length > limits.respSkipMaxBytes) {
      return this.#fail("the reply is too long");
    }
    const end = bodyStart + length;
    this.#awaitedBytes = end + 2 > this.#limit ? Math.min(length, reservedMaxBytes) : 0;
    if (end + 2 > this.#limit) return "incomplete";
    if (this.#buffer[end] !== carriageReturn || this.#buffer[end + 1] !== lineFeed) {
      return this.#fail("a bulk string does not end in CRLF");
    }
    this.#at = end + 2;
    if (type === "$") {
      const isName = this.#namesKeys && this.#open.at(-1)?.awaitsKey === true;
      const name = isName ? maybeFieldName(this.#buffer, bodyStart, end) : undefined;
      return this.#emit(name ?? this.#bytesOf(bodyStart, end));
    }
    const text = this.#buffer.toString("utf8", bodyStart, end);
    if (type === "!") return this.#emit(new RespError(text));
    // A verbatim string starts with its format and a colon, such as `txt:`.
    if (length < 4 || text[3] !== ":") return this.#fail("a verbatim string has no format prefix");
    return this.#emit(text.slice(4));
  }

  /** Avoids a copy if the value nearly fills a large internal buffer, which is never reused. */
  #bytesOf(start: number, end: number): Buffer {
    const buffer = this.#buffer;
    const isShared =
      this.#isInternal && end - start >= Math.max(sharedMinBytes, 0.75 * buffer.length);
    return isShared ? buffer.subarray(start, end) : copyOf(buffer, start, end);
  }

  #readLine(type: string, line: string): ReplyProgress {
    switch (type) {
      case "$":
      case "=":
      case "!":
        if (type === "$" && line === "-1") return this.#emit(null);
        return this.#fail(`${shown(line)} is not a valid length`);
      case "+":
        return this.#emit(line);
      case "-":
        return this.#emit(new RespError(line));
      case ":":
        return this.#emitInteger(line);
      case "(":
        if (!/^[+-]?\d{1,4096}$/.test(line))
          return this.#fail(`${shown(line)} is not a valid big number`);
        return this.#emit(BigInt(line.replace(/^\+/, "")));
      case ",":
        return this.#emitDouble(line);
      case "#":
        if (line !== "t" && line !== "f")
          return this.#fail(`${shown(line)} is not a valid boolean`);
        return this.#emit(line === "t");
      case "_":
        if (line !== "") return this.#fail("unexpected text after a null");
        return this.#emit(null);
      case "*":
        if (line === "-1") return this.#emit(null);
        return this.#openAggregate("array", line);
      case "~":
        return this.#openAggregate("array", line);
      case "%":
        return this.#openAggregate("map", line);
      case ">":
        return this.#openAggregate("push", line);
      case "|":
        return this.#openAggregate("attribute", line);
      default:
        return this.#fail(unknownTypeError(shown(type)));
    }
  }

  #emitInteger(line: string): ReplyProgress {
    if (!/^[+-]?\d{1,19}$/.test(line)) return this.#fail(`${shown(line)} is not a valid integer`);
    const value = Number(line);
    return this.#emit(Number.isSafeInteger(value) ? value : BigInt(line.replace(/^\+/, "")));
  }

  #emitDouble(line: string): ReplyProgress {
    if (/^[+-]?\d+(\.\d*)?(e[+-]?\d+)?$/i.test(line)) return this.#emit(Number(line));
    if (line === "inf" || line === "+inf") return this.#emit(Infinity);
    if (line === "-inf") return this.#emit(-Infinity);
    if (line === "nan" || line === "-nan") return this.#emit(Number.NaN);
    return this.#fail(`${shown(line)} is not a valid double`);
  }

  #openAggregate(kind: RespAggregate["kind"], line: string | number): ReplyProgress {
    const count = typeof line === "number" ? line : parseCount(line);
    if (count < 0 || count >= 1e10)
      return this.#fail(`${shown(line)} is not a valid element count`);
    if (this.#open.length === limits.respReplyMaxDepth) {
      return this.#fail(`the reply is nested deeper than ${limits.respReplyMaxDepth} levels`);
    }
    const aggregate = new RespAggregate(kind, count);
    if (!aggregate.complete) {
      this.#open.push(aggregate);
      return "opened";
    }
    return kind === "attribute" ? "opened" : this.#emit(aggregate.value());
  }

  #emit(value: RespReply): ReplyProgress {
    this.value = value;
    return "value";
  }

  /**
   * Appends the chunk to the unread bytes. Only internal buffers have spare capacity; pushed chunks
   * have none. Doubling keeps the cost of copying linear.
   */
  #append(chunk: Uint8Array): void {
    if (this.#limit + chunk.length > this.#buffer.length) {
      const rest = this.#limit - this.#at;
      const larger = this.#bufferFor(rest + chunk.length);
      this.#buffer.copy(larger, 0, this.#at, this.#limit);
      this.workBytes += rest;
      this.#buffer = larger;
      this.#isInternal = true;
      this.#searched = Math.max(0, this.#searched - this.#at);
      this.#at = 0;
      this.#limit = rest;
    }
    this.#buffer.set(chunk, this.#limit);
    this.workBytes += chunk.length;
    this.#limit += chunk.length;
  }

  /** Most chunks end inside a small value, and are joined in one buffer that no value shares. */
  #bufferFor(bytes: number): Buffer {
    if (bytes + this.#awaitedBytes > sharedMinBytes)
      return Buffer.allocUnsafeSlow(2 * bytes + this.#awaitedBytes);
    return (this.#reused ??= Buffer.allocUnsafeSlow(sharedMinBytes));
  }

  #fail(text: string): ReplyProgress {
    this.errorText = `Protocol error: ${text}`;
    this.#open = [];
    this.#release();
    return "error";
  }

  #release(): void {
    this.#buffer = emptyBuffer;
    this.#limit = 0;
    this.#at = 0;
    this.#searched = 0;
  }
}

/** Parses an unsigned count or length. Returns -1 if the text is invalid. */
function parseCount(line: string): number {
  if (!/^\d{1,10}$/.test(line)) return -1;
  return Number(line);
}

/** The value of 1 to 15 digits, which is always a safe integer; -1 for anything else. */
function plainNumber(bytes: Buffer, start: number, end: number): number {
  if (end === start || end - start > 15) return -1;
  let number = 0;
  for (let at = start; at < end; at++) {
    const digit = (bytes[at] ?? 0) - 0x30;
    if (digit < 0 || digit > 9) return -1;
    number = number * 10 + digit;
  }
  return number;
}

/** Copies a range. A loop is fastest for short bulk strings. */
function copyOf(bytes: Buffer, start: number, end: number): Buffer {
  const copy = Buffer.allocUnsafe(end - start);
  if (copy.length > 32) bytes.copy(copy, 0, start, end);
  else for (let at = start; at < end; at++) copy[at - start] = bytes[at] ?? 0;
  return copy;
}
