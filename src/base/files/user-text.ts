/**
 * Decodes user-supplied text from files and standard input: UTF-8, with an optional byte-order
 * mark. Other encodings would be garbled, so they are rejected with an error that names them.
 */

/** The text, or a problem phrased to complete the sentence "it …". */
export type TextReading = { readonly text: string } | { readonly problem: string };

/** Pairs of opening and closing quotes, including typographic ones. */
export const quotePairs: readonly string[] = ['""', "''", "``", "“”", "„“", "‘’", "«»"];

/** Leading and trailing whitespace and invisible characters. */
const padding = /^[\s\p{Cc}\p{Cf}]+|[\s\p{Cc}\p{Cf}]+$/gu;

/** Trims quotes, whitespace and invisible characters (a Windows carriage return) from a value. */
export function bareText(given: string): string {
  const text = given.replace(padding, "");
  const [first = "", last = ""] = [text.at(0), text.at(-1)];
  const isQuoted = text.length > 1 && quotePairs.includes(first + last);
  return isQuoted ? text.slice(1, -1).replace(padding, "") : text;
}

const strict = new TextDecoder("utf-8", { fatal: true });

/** Decodes the bytes as UTF-8. Never throws. */
export function readText(bytes: Uint8Array): TextReading {
  const wide = detectWideEncoding(bytes);
  if (wide !== undefined) return { problem: `is encoded in ${wide}; save it as UTF-8` };
  try {
    return { text: strict.decode(bytes) };
  } catch {
    return {
      problem: `is not valid UTF-8 at line ${lineOfProblem(bytes)}; if it uses a legacy encoding such as Windows-1251 or Latin-1, save it as UTF-8`,
    };
  }
}

/** Detects UTF-16 and UTF-32 by the byte-order mark, or by zero bytes in the first character. */
export function detectWideEncoding([a, b, c, d]: Uint8Array): string | undefined {
  const has = (first: number, second: number): boolean => a === first && b === second;
  if (has(0xff, 0xfe) || has(0xfe, 0xff)) return c === 0 && d === 0 ? "UTF-32" : "UTF-16";
  if (has(0, 0)) return "UTF-32";
  return a !== undefined && b !== undefined && (a === 0) !== (b === 0) ? "UTF-16" : undefined;
}

/** The number of the line that contains the first invalid byte. */
function lineOfProblem(bytes: Uint8Array): number {
  // Decoding line by line is safe, because a newline byte is never part of a multi-byte character.
  let line = 1;
  for (let start = 0; ; line++) {
    const end = bytes.indexOf(0x0a, start);
    try {
      strict.decode(bytes.subarray(start, end === -1 ? bytes.length : end));
    } catch {
      return line;
    }
    if (end === -1) return line;
    start = end + 1;
  }
}
