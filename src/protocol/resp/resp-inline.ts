/**
 * Splits an inline RESP command, as typed by people or sent by health checks, at whitespace.
 * Quoting follows Redis (`sdssplitargs`): "…" accepts \n \r \t \b \a \xHH, and any other escaped
 * character stands for itself; '…' accepts only \'.
 */

/**
 * A command's arguments. Argument `i` is the range of `buffer` from `starts[i]` up to `ends[i]`.
 */
export interface InlineArguments {
  readonly buffer: Buffer;
  readonly starts: number[];
  readonly ends: number[];
}

const doubleQuote = 0x22;
const singleQuote = 0x27;
const backslash = 0x5c;
const lowerX = 0x78;

const escapes: ReadonlyMap<number, number> = new Map([
  [0x6e, 0x0a], // \n
  [0x72, 0x0d], // \r
  [0x74, 0x09], // \t
  [0x62, 0x08], // \b
  [0x61, 0x07], // \a
]);

/**
 * Splits a line that has no line ending. Returns `undefined` if a quote is unclosed, or if a
 * closing quote is not followed by whitespace. The result shares no memory with `line`.
 */
export function splitInline(line: Uint8Array): InlineArguments | undefined {
  // Removing quotes and escapes never makes the text longer.
  const buffer = Buffer.allocUnsafe(line.length);
  const starts: number[] = [];
  const ends: number[] = [];
  const cursor: InlineCursor = { at: 0, written: 0 };
  for (;;) {
    while (isSpace(line[cursor.at])) cursor.at++;
    if (cursor.at >= line.length) return { buffer, starts, ends };
    starts.push(cursor.written);
    if (!readArgument(line, buffer, cursor)) return undefined;
    ends.push(cursor.written);
  }
}

/** The read offset in the line, and the write offset in the argument buffer. */
interface InlineCursor {
  at: number;
  written: number;
}

/** Reads one argument, which may be partly quoted. Returns false if its quotes are unbalanced. */
function readArgument(line: Uint8Array, target: Buffer, cursor: InlineCursor): boolean {
  for (;;) {
    const byte = line[cursor.at];
    if (byte === undefined || isSpace(byte)) return true;
    cursor.at++;
    if (byte !== doubleQuote && byte !== singleQuote) {
      target[cursor.written++] = byte;
      continue;
    }
    const closed =
      byte === doubleQuote
        ? readDoubleQuoted(line, target, cursor)
        : readSingleQuoted(line, target, cursor);
    if (!closed) return false;
    // A closing quote ends the argument, so only whitespace may follow.
    return cursor.at >= line.length || isSpace(line[cursor.at]);
  }
}

function readDoubleQuoted(line: Uint8Array, target: Buffer, cursor: InlineCursor): boolean {
  while (cursor.at < line.length) {
    const byte = line[cursor.at++] ?? 0;
    if (byte === doubleQuote) return true;
    target[cursor.written++] =
      byte === backslash && cursor.at < line.length ? readEscape(line, cursor) : byte;
  }
  return false;
}

/** Decodes an escape whose backslash has been read. */
function readEscape(line: Uint8Array, cursor: InlineCursor): number {
  const escaped = line[cursor.at++] ?? 0;
  if (escaped === lowerX) {
    const high = hexDigit(line[cursor.at]);
    const low = hexDigit(line[cursor.at + 1]);
    if (high >= 0 && low >= 0) {
      cursor.at += 2;
      return high * 16 + low;
    }
  }
  return escapes.get(escaped) ?? escaped;
}

function readSingleQuoted(line: Uint8Array, target: Buffer, cursor: InlineCursor): boolean {
  while (cursor.at < line.length) {
    let byte = line[cursor.at++] ?? 0;
    if (byte === singleQuote) return true;
    if (byte === backslash && line[cursor.at] === singleQuote) {
      byte = singleQuote;
      cursor.at++;
    }
    target[cursor.written++] = byte;
  }
  return false;
}

/** Whether the byte is whitespace according to C's `isspace`. */
function isSpace(byte: number | undefined): boolean {
  return byte === 0x20 || (byte !== undefined && byte >= 0x09 && byte <= 0x0d);
}

function hexDigit(byte: number | undefined): number {
  if (byte === undefined) return -1;
  if (byte >= 0x30 && byte <= 0x39) return byte - 0x30;
  const lower = byte | 0x20;
  return lower >= 0x61 && lower <= 0x66 ? lower - 0x61 + 10 : -1;
}
