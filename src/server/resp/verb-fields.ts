/**
 * Parses arguments by the types of protocol/verbs/field.ts. Errors name the field, value and limit.
 */
import { durationExamples, durationSuggestion, readDuration } from "../../base/time/duration.ts";
import { type ErrorCode, TrubaError } from "../../base/errors.ts";
import { secondsMax } from "../../protocol/verbs/field.ts";
import { int64Max, int64Min, parseInt64 } from "../../protocol/int64.ts";
import type { Int64 } from "../../protocol/verbs/requests.ts";
import { type Call, bytesOf, quoted, textOf } from "./call.ts";

/** Caches the last text of an often repeated argument, to avoid decoding the same bytes again. */
export class RepeatedText {
  readonly #bytes = Buffer.alloc(64);
  #length = -1;
  #text = "";

  of(call: Call, index: number): string {
    const start = call.start(index);
    const length = call.end(index) - start;
    if (length === this.#length && this.#matches(call.buffer, start, length)) return this.#text;
    const text = textOf(call, index);
    if (length <= this.#bytes.length) {
      call.buffer.copy(this.#bytes, 0, start, start + length);
      this.#length = length;
      this.#text = text;
    }
    return text;
  }

  #matches(source: Buffer, start: number, length: number): boolean {
    for (let i = 0; i < length; i++) if (source[start + i] !== this.#bytes[i]) return false;
    return true;
  }
}

const zero = 0x30;
const nine = 0x39;
const minus = 0x2d;

/** Integers with up to this many digits are always exact as doubles. */
const exactDigits = 15;

/** Whether an argument begins with a digit. */
export function beginsWithDigit(call: Call, index: number): boolean {
  const byte = call.buffer[call.start(index)] as number;
  return call.end(index) > call.start(index) && byte >= zero && byte <= nine;
}

/** A whole number from `least` to 2^53 - 1. */
export function countOf(
  call: Call,
  index: number,
  { least, label, code = "BADVALUE" }: { least: number; label: string; code?: ErrorCode },
): number {
  const start = call.start(index);
  const value = digitsOf(call.buffer, start, call.end(index));
  if (value >= least && Number.isSafeInteger(value)) return value;
  throw new TrubaError(
    code,
    `${label} is ${quoted(call, index)}; it must be a whole number from ${least} to ${Number.MAX_SAFE_INTEGER}`,
  );
}

/** Parses a signed 64-bit integer: a number within ±(2^53 - 1), otherwise a bigint. */
export function int64Of(call: Call, index: number, label: string): Int64 {
  const start = call.start(index);
  const end = call.end(index);
  const isNegative = call.buffer[start] === minus;
  const first = isNegative ? start + 1 : start;
  if (end - first <= exactDigits) {
    const value = digitsOf(call.buffer, first, end);
    // Avoid returning -0.
    if (value >= 0) return isNegative && value !== 0 ? -value : value;
  } else {
    const text = call.buffer.toString("latin1", start, end);
    const value = parseInt64(text);
    if (value !== undefined) return value;
  }
  throw new TrubaError(
    "BADVALUE",
    `${label} is ${quoted(call, index)}; it must be a whole number from ${int64Min} to ${int64Max}`,
  );
}

/** Parses a duration into ms; a plain number is seconds. Rounds up, so timers never fire early. */
export function millisecondsOf(call: Call, index: number, label: string): number {
  // Fast path: whole seconds are parsed without allocating a string.
  const whole = digitsOf(call.buffer, call.start(index), call.end(index));
  if (whole >= 0 && whole <= secondsMax) return whole * 1_000;
  const text = whole < 0 ? textOf(call, index) : "";
  const ms = readDuration(text, "s");
  if (ms !== undefined && ms < (secondsMax + 1) * 1_000) return ms;
  throw new TrubaError(
    "BADVALUE",
    `${label} is ${quoted(call, index)}; it must be seconds from 0 to ${secondsMax}, such as 5 or 0.25, or a duration with units, such as ${durationExamples}${durationSuggestion(text, "s")}`,
  );
}

/** Decodes UTF-8 strictly, since different invalid bytes would all decode to U+FFFD. */
export function utf8Of(call: Call, index: number, label: string): string {
  const text = textOf(call, index);
  if (!text.includes("\ufffd")) return text;
  const bytes = bytesOf(call, index);
  if (Buffer.from(text, "utf8").equals(bytes)) return text;
  throw new TrubaError("BADVALUE", `${label} is ${quoted(call, index)}; it must be UTF-8`);
}

/** Decimal digits as a number, inexact beyond 2^53; -1 if empty or not all digits. */
function digitsOf(buffer: Buffer, start: number, end: number): number {
  if (start >= end) return -1;
  let value = 0;
  for (let i = start; i < end; i++) {
    const digit = (buffer[i] as number) - zero;
    if (digit < 0 || digit > 9) return -1;
    value = value * 10 + digit;
  }
  return value;
}
