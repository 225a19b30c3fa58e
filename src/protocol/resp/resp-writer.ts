/**
 * Buffers a connection's RESP2 or RESP3 replies, so that all replies of one turn are sent in one
 * write.
 *
 * Small replies are appended to one latin1 string, which in V8 is cheaper than a buffer per reply.
 * Values of `respAnswerTextMaxBytes` or more are copied once, into buffers between the strings.
 */

import { assert } from "../../base/assert.ts";
import { limits } from "../../base/limits.ts";
import type { Connection } from "../../base/network/network.ts";

/** A smaller value is cheap as text, and would keep a chunk of Node's buffer pool alive. */
const partMinBytes = 4_096;

export class RespWriter {
  /** Whether the client asked for RESP3 (HELLO 3). */
  resp3 = false;
  /** The replies written after the last entry of `#parts`. */
  #text = "";
  /** The strings and large values that precede `#text`. */
  #parts: (string | Buffer)[] = [];
  #partsBytes = 0;

  /** The size of the replies that have not been sent yet. */
  get bufferedBytes(): number {
    return this.#partsBytes + this.#text.length;
  }

  /** Writes `+OK`. */
  ok(): void {
    this.#text += "+OK\r\n";
  }

  /** Writes a simple string. Line breaks are replaced by spaces. */
  simple(text: string): void {
    this.#text += `+${oneLine(text)}\r\n`;
  }

  /** Writes an error with a Truba or Redis error code. Line breaks are replaced by spaces. */
  error(code: string, text: string): void {
    this.#text += `-${oneLine(`${code} ${text}`)}\r\n`;
  }

  /** Writes a 64-bit integer. */
  integer(value: number | bigint): void {
    assert(
      typeof value === "bigint" || Number.isSafeInteger(value),
      "the value must be a bigint or a safe integer",
    );
    this.#text += `:${value}\r\n`;
  }

  /** Writes a double, which may be infinite or NaN. RESP2 gets a bulk string instead. */
  double(value: number): void {
    const text = doubleText(value);
    if (this.resp3) this.#text += `,${text}\r\n`;
    else this.#byteBulk(text);
  }

  /** Writes a boolean. RESP2 gets 1 or 0 instead. */
  boolean(value: boolean): void {
    if (this.resp3) this.#text += value ? "#t\r\n" : "#f\r\n";
    else this.#text += value ? ":1\r\n" : ":0\r\n";
  }

  /** Writes the bytes from `start` up to `end` as a bulk string. They are copied. */
  bulk(bytes: Buffer, start: number, end: number): void {
    const length = end - start;
    if (length < limits.respAnswerTextMaxBytes) {
      this.#text += `$${length}\r\n${bytes.toString("latin1", start, end)}\r\n`;
      return;
    }
    this.ownedBulk(Buffer.from(bytes.subarray(start, end)));
  }

  /** Like {@link bulk}, without a copy. The bytes must not change any more. */
  ownedBulk(bytes: Buffer): void {
    if (bytes.length < partMinBytes) return this.bulk(bytes, 0, bytes.length);
    this.#text += `$${bytes.length}\r\n`;
    this.#endText();
    this.#parts.push(bytes);
    this.#partsBytes += bytes.length;
    this.#text = "\r\n";
  }

  /** Writes text as a UTF-8 bulk string. */
  bulkText(text: string): void {
    this.#byteBulk(byteText(text));
  }

  /** Writes a verbatim string, meant for display. RESP2 gets a bulk string instead. */
  verbatim(format: "txt" | "mkd", text: string): void {
    if (!this.resp3) {
      this.bulkText(text);
      return;
    }
    const bytes = byteText(text);
    this.#text += `=${bytes.length + 4}\r\n${format}:${bytes}\r\n`;
  }

  /** Writes a null in place of a bulk string. */
  nullBulk(): void {
    this.#text += this.resp3 ? "_\r\n" : "$-1\r\n";
  }

  /** Writes a null in place of an array. */
  nullArray(): void {
    this.#text += this.resp3 ? "_\r\n" : "*-1\r\n";
  }

  /** Begins an array. The next `count` replies are its elements. */
  array(count: number): void {
    this.#text += `*${count}\r\n`;
  }

  /** Begins a map of `count` key-value pairs. RESP2 gets a flat array instead. */
  map(count: number): void {
    this.#text += this.resp3 ? `%${count}\r\n` : `*${count * 2}\r\n`;
  }

  /** Begins a set of `count` members. RESP2 gets an array instead. */
  set(count: number): void {
    this.#text += this.resp3 ? `~${count}\r\n` : `*${count}\r\n`;
  }

  /** Begins an out-of-band message of `count` elements. RESP2 gets an array instead. */
  push(count: number): void {
    this.#text += this.resp3 ? `>${count}\r\n` : `*${count}\r\n`;
  }

  /** Removes and returns the buffered replies, in order, as latin1 strings and buffers. */
  takeParts(): (string | Buffer)[] {
    this.#endText();
    const parts = this.#parts;
    this.#parts = [];
    this.#partsBytes = 0;
    return parts;
  }

  /** Sends any buffered replies. This takes a single write unless they include a large value. */
  flushTo(connection: Connection): void {
    if (this.#parts.length === 0) {
      if (this.#text === "") return;
      const text = this.#text;
      this.#text = "";
      connection.writeText(text);
      return;
    }
    connection.cork();
    for (const part of this.takeParts()) {
      if (typeof part === "string") connection.writeText(part);
      else connection.writeBytes(part);
    }
    connection.uncork();
  }

  #byteBulk(text: string): void {
    this.#text += `$${text.length}\r\n${text}\r\n`;
  }

  #endText(): void {
    if (this.#text === "") return;
    this.#parts.push(this.#text);
    this.#partsBytes += this.#text.length;
    this.#text = "";
  }
}

/** Returns the UTF-8 bytes of `text` as a latin1 string. ASCII text is returned unchanged. */
export function byteText(text: string): string {
  for (let i = 0; i < text.length; i++) {
    if (text.charCodeAt(i) > 0x7f) return Buffer.from(text, "utf8").toString("latin1");
  }
  return text;
}

/** Replaces line breaks, so that quoted client input cannot forge a reply. */
function oneLine(text: string): string {
  const line = text.includes("\r") || text.includes("\n") ? text.replace(/[\r\n]/g, " ") : text;
  return byteText(line);
}

/** Formats a double as Redis does. */
function doubleText(value: number): string {
  if (Number.isNaN(value)) return "nan";
  if (value === Infinity) return "inf";
  if (value === -Infinity) return "-inf";
  return String(value);
}
