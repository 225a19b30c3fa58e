/** A command's arguments: in the decoder's buffer, or in a copy if the command must wait. */
import { must } from "../../base/assert.ts";
import { TrubaError } from "../../base/errors.ts";
import { shown } from "../../base/shown-value.ts";

/** Arguments 0 (the name) to `count` - 1, each the bytes start(i) to end(i) of `buffer`. */
export interface Call {
  readonly buffer: Buffer;
  readonly count: number;
  start(index: number): number;
  end(index: number): number;
}

/** A copy of a call that stays valid after the decoder advances. */
export class CopiedCall implements Call {
  readonly buffer: Buffer;
  readonly count: number;
  readonly #starts: number[] = [];
  readonly #ends: number[] = [];

  constructor(call: Call) {
    let bytes = 0;
    for (let i = 0; i < call.count; i++) bytes += call.end(i) - call.start(i);
    this.buffer = Buffer.allocUnsafe(bytes);
    this.count = call.count;
    let at = 0;
    for (let i = 0; i < call.count; i++) {
      this.#starts.push(at);
      at += call.buffer.copy(this.buffer, at, call.start(i), call.end(i));
      this.#ends.push(at);
    }
  }

  start(index: number): number {
    return must(this.#starts[index]);
  }

  end(index: number): number {
    return must(this.#ends[index]);
  }
}

/** A view of some of a call's arguments, for FCALL and for cutting off trailing options. */
export class CallView implements Call {
  readonly #call: Call;
  readonly #nameIndex: number;
  readonly #skip: number;
  readonly count: number;

  /** Argument 0 maps to `nameIndex`, argument 1 to `firstIndex`, and so on up to `end`. */
  constructor(call: Call, view: { nameIndex: number; firstIndex: number; end: number }) {
    this.#call = call;
    this.#nameIndex = view.nameIndex;
    this.#skip = view.firstIndex - 1;
    this.count = view.end - this.#skip;
  }

  get buffer(): Buffer {
    return this.#call.buffer;
  }

  start(index: number): number {
    return this.#call.start(index === 0 ? this.#nameIndex : index + this.#skip);
  }

  end(index: number): number {
    return this.#call.end(index === 0 ? this.#nameIndex : index + this.#skip);
  }
}

/** An argument's bytes, which share the call's buffer. */
export function bytesOf(call: Call, index: number): Buffer {
  return call.buffer.subarray(call.start(index), call.end(index));
}

/** An argument as text; bytes that are not UTF-8 become U+FFFD. */
export function textOf(call: Call, index: number): string {
  return call.buffer.toString("utf8", call.start(index), call.end(index));
}

/** Compares an argument with `word` (ASCII capitals and digits), ignoring case. */
export function isWord(call: Call, index: number, word: string): boolean {
  const start = call.start(index);
  if (call.end(index) - start !== word.length) return false;
  for (let i = 0; i < word.length; i++) {
    const byte = call.buffer[start + i] as number;
    const upper = byte >= 0x61 && byte <= 0x7a ? byte - 0x20 : byte;
    if (upper !== word.charCodeAt(i)) return false;
  }
  return true;
}

/** An argument as a decimal integer within ±2^53, optionally signed; otherwise `undefined`. */
export function integerOf(call: Call, index: number): number | undefined {
  const text = call.buffer.toString("latin1", call.start(index), call.end(index));
  if (!/^[+-]?\d{1,16}$/.test(text)) return undefined;
  const value = Number(text);
  return Number.isSafeInteger(value) ? value : undefined;
}

/** An argument, escaped and truncated for use in an error message. */
export function quoted(call: Call, index: number): string {
  return shown(textOf(call, index));
}

/** Throws Redis' "syntax error" unless the condition holds. */
export function checkSyntax(condition: boolean): asserts condition {
  if (!condition) throw new TrubaError("ERR", "syntax error");
}
