/**
 * Splits a line into words like a shell. Works on bytes, so that binary data survives:
 *
 *     spaces            separate words
 *     'a "b" c'         literal
 *     "a \"b\" \x00"    with \\ \" \n \r \t and \xHH
 *     a\ b              a backslash escapes a space, a quote or a backslash
 *
 * A shell would also turn {"a":1} into {a:1} and C:\temp into C:temp. Such words are rejected,
 * because the user means them literally. Where JSON is expected, an object or array is one word as
 * it is typed.
 */

/** The words of a line, or the reason why it cannot be split. */
export type Words = readonly Buffer[] | { readonly problem: string };

/** Matches spaces, single- or double-quoted text, an escape, plain text, or a stray character. */
const pieces = /([ \t]+)|'([^']*)'|"([^"\\]*(?:\\.[^"\\]*)*)"|\\([ \t\\'"])|([^ \t\\'"]+)|./gs;

/** Escapes in double quotes. Other characters, quote and backslash included, mean themselves. */
const escapes: Readonly<Record<string, string>> = { n: "\n", r: "\r", t: "\t" };

const lostQuotes = `an argument contains quotes that would be removed; enclose it in single quotes, as in '{"a":1}'`;
const lostBackslash = String.raw`an argument contains a backslash that would be removed; enclose it in single quotes, as in 'C:\temp'`;

/**
 * Splits a line. `isJsonAfter` receives the words so far and says whether JSON is expected next.
 */
export function splitWords(
  line: Uint8Array,
  isJsonAfter: (words: readonly string[]) => boolean = () => false,
): Words {
  const typed = Buffer.from(line).toString("latin1");
  const scanner = new RegExp(pieces);
  const words: string[] = [];
  let word: string | undefined;
  let isPlain = false;
  let isQuoted = false;
  for (let match = scanner.exec(typed); match !== null; match = scanner.exec(typed)) {
    const [piece, blanks, single, double, escaped, plain] = match;
    if (word === undefined && /^[{[]/.test(piece) && isJsonAfter(words)) {
      scanner.lastIndex = match.index + jsonLength(typed.slice(match.index));
      words.push(typed.slice(match.index, scanner.lastIndex));
      continue;
    }
    if (blanks !== undefined) {
      if (word !== undefined) words.push(word);
      word = undefined;
      isPlain = isQuoted = false;
      continue;
    }
    isPlain ||= plain !== undefined;
    isQuoted ||= /^['"]/.test(piece);
    if (isPlain && isQuoted) return { problem: lostQuotes };
    const text = plain ?? single ?? escaped ?? double?.replace(/\\(x[\da-fA-F]{2}|.)/gs, unescaped);
    if (text === undefined)
      return { problem: strayProblem(piece, match.index + 1 === line.length) };
    word = (word ?? "") + text;
  }
  if (word !== undefined) words.push(word);
  return words.map((one) => Buffer.from(one, "latin1"));
}

/** Writes the text so that {@link splitWords} reads it as one word. */
export function quotedWord(text: string): string {
  return /^[\w.:-]+$/.test(text) ? text : `"${text.replace(/["\\]/g, "\\$&")}"`;
}

/**
 * The length up to the matching closing bracket, or of all the text. The node validates the JSON.
 */
function jsonLength(text: string): number {
  let depth = 0;
  for (const { 0: token, index } of text.matchAll(/"[^"\\]*(?:\\.[^"\\]*)*"?|[{}[\]]/gs)) {
    if (token === "{" || token === "[") depth++;
    else if (!token.startsWith('"') && --depth === 0) return index + 1;
  }
  return text.length;
}

function unescaped(_: string, escape: string): string {
  if (escape.length === 1) return escapes[escape] ?? escape;
  return String.fromCharCode(Number.parseInt(escape.slice(1), 16));
}

function strayProblem(character: string, isLast: boolean): string {
  if (character === "\\") return isLast ? "the line ends with a backslash" : lostBackslash;
  return `a ${character === "'" ? "single" : "double"} quote is not closed`;
}
