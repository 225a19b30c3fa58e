/**
 * Skips the rest of an oversized RESP command, so that it can be rejected in order and the
 * connection stays usable. Argument bodies are only counted; only the next `$length` header is
 * buffered.
 */

import { limits } from "../../base/limits.ts";
import { expectedBulkError, respErrors } from "./resp-errors.ts";

const carriageReturn = 0x0d;
const lineFeed = 0x0a;
const dollar = 0x24;

/** The maximum length of a valid `$length\r\n` header. */
const headerMaxBytes = 24;

const headerPattern = /^\$(0|[1-9]\d*)\r\n$/;

export class RespSkipper {
  /** The protocol error, or empty if there has been none. */
  errorText = "";
  /** The remaining bytes of the current argument's body, including its CRLF. */
  #bodyLeft: number;
  /** The number of arguments after the current one. */
  #argumentsLeft: number;
  #header = "";

  /** Starts just before an argument body of `bodyBytes`; `argumentsAfter` arguments follow. */
  constructor(bodyBytes: number, argumentsAfter: number) {
    this.#bodyLeft = bodyBytes + 2;
    this.#argumentsLeft = argumentsAfter;
  }

  /** Whether the whole command has been skipped. */
  get done(): boolean {
    return this.#bodyLeft === 0 && this.#argumentsLeft === 0;
  }

  /** Skips until the command ends, the bytes end or an error occurs. Returns the next offset. */
  skip(bytes: Uint8Array, start: number): number {
    let at = start;
    while (at < bytes.length && !this.done && this.errorText === "") {
      if (this.#bodyLeft > 2) {
        const step = Math.min(this.#bodyLeft - 2, bytes.length - at);
        this.#bodyLeft -= step;
        at += step;
      } else if (this.#bodyLeft > 0) {
        const expected = this.#bodyLeft === 2 ? carriageReturn : lineFeed;
        if (bytes[at++] !== expected) this.errorText = respErrors.missingBulkEnd;
        this.#bodyLeft--;
      } else {
        this.#readHeaderByte(bytes[at++] ?? 0);
      }
    }
    return at;
  }

  #readHeaderByte(byte: number): void {
    if (this.#header === "" && byte !== dollar) {
      this.errorText = expectedBulkError(byte);
      return;
    }
    this.#header += String.fromCharCode(byte);
    if (byte !== lineFeed && this.#header.length < headerMaxBytes) return;
    const length = headerPattern.exec(this.#header)?.[1];
    this.#header = "";
    if (length === undefined || Number(length) > limits.respSkipMaxBytes) {
      this.errorText = respErrors.invalidBulkLength;
      return;
    }
    this.#bodyLeft = Number(length) + 2;
    this.#argumentsLeft--;
  }
}
