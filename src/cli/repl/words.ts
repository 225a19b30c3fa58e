/**
 * Splits a line into words like a shell. Works on bytes, so that binary data survives:
 *
 *     blanks            separate words
 *     'a "b" c'         literal
 *     "a \"b\" \x00"    with \\ \" \n \r \t and \xHH
 *     a\ b              a backslash escapes a blank, a quote or a backslash
 *
 * A shell would also turn {"a":1} into {a:1} and C:\temp into C:temp. Such words are refused,
 * because the user means them literally. Where JSON is expected, an object or array is one word as
 * it is typed.
 */

/** The words, or why there are none. */
export type Words = readonly Buffer[] | { readonly problem: string };

/** Blanks, single-quoted text, double-quoted text, an escape, plain text, or a stray character. */
const pieces = /([ \t]+)|'([^']*)'|"([^"\\]*(?:\\.[^"\\]*)*)"|\\([ \t\\'"])|([^ \t\\'"]+)|./gs;

/** Escapes in double quotes. Other characters, quote and backslash included, mean themselves. */
const escapes: Readonly<Record<string, string>> = { n: "\n", r: "\r", t: "\t" };

const lostQuotes = `a word has quotes in it, which would be lost; put all of it into single quotes, as '{"a":1}'`;
const lostBackslash = String.raw`a word has a backslash in it, which would be lost; put all of it into single quotes, as 'C:\temp'`;

/** `isJsonAfter` is asked with the words so far. */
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

/** Up to the bracket that closes the first one, or else all. The node checks the rest. */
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
  if (character === "\\") return isLast ? "nothing follows the last backslash" : lostBackslash;
  return `a ${character === "'" ? "single" : "double"} quote is not closed`;
}
