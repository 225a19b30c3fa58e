/**
 * Reads users' text from files and standard input: UTF-8, with an optional byte-order mark. Other
 * encodings are refused by name, since they would be garbled.
 */

/** The text, or why there is none: to finish "it …". */
export type TextReading = { readonly text: string } | { readonly problem: string };

/** Quotes in pairs, those of word processors among them. */
export const quotePairs: readonly string[] = ['""', "''", "``", "“”", "„“", "‘’", "«»"];

/** Blanks and characters that cannot be seen, at the ends. */
const clinging = /^[\s\p{Cc}\p{Cf}]+|[\s\p{Cc}\p{Cf}]+$/gu;

/** Trims quotes, blanks and invisible characters (a Windows carriage return) off a short value. */
export function bareText(given: string): string {
  const text = given.replace(clinging, "");
  const [first = "", last = ""] = [text.at(0), text.at(-1)];
  const isQuoted = text.length > 1 && quotePairs.includes(first + last);
  return isQuoted ? text.slice(1, -1).replace(clinging, "") : text;
}

const strict = new TextDecoder("utf-8", { fatal: true });

/** Never throws. */
export function readText(bytes: Uint8Array): TextReading {
  const wide = wideName(bytes);
  if (wide !== undefined) return { problem: `is in ${wide}; it must be saved as UTF-8` };
  try {
    return { text: strict.decode(bytes) };
  } catch {
    return {
      problem: `is not UTF-8 from line ${lineOfProblem(bytes)} on; if it is in an encoding of one language, such as Windows-1251 or Latin-1, it must be saved as UTF-8`,
    };
  }
}

/** Known by its mark, or by the zero byte that each of its first letters has. */
function wideName([a, b, c, d]: Uint8Array): string | undefined {
  const has = (first: number, second: number): boolean => a === first && b === second;
  if (has(0xff, 0xfe) || has(0xfe, 0xff)) return c === 0 && d === 0 ? "UTF-32" : "UTF-16";
  if (has(0, 0)) return "UTF-32";
  return a !== undefined && b !== undefined && (a === 0) !== (b === 0) ? "UTF-16" : undefined;
}

/** The line with the first byte that cannot stand there. */
function lineOfProblem(bytes: Uint8Array): number {
  // A decoder that is told of the bytes line by line; a line break is never part of a letter.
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
