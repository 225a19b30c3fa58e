/**
 * Splits a line into words like a shell. Works on bytes, so that binary data survives:
 *
 *     blanks            separate words
 *     'a "b" c'         literal
 *     "a \"b\" \x00"    with \\ \" \n \r \t and \xHH
 *     a\ b              a backslash escapes a blank, a quote or a backslash
 *
 * A shell would also turn {"a":1} into {a:1} and C:\temp into C:temp. Such words are refused,
 * because the user means them literally.
 */

/** The words, or why there are none. */
export type Words = readonly Buffer[] | { readonly problem: string };

const blank = 0x20;
const tab = 0x09;
const singleQuote = 0x27;
const doubleQuote = 0x22;
const backslash = 0x5c;
const letterX = 0x78;

/** Escapes in double quotes. Other characters, quote and backslash included, mean themselves. */
const escapes: ReadonlyMap<number, number> = new Map([
  [0x6e, 0x0a],
  [0x72, 0x0d],
  [0x74, 0x09],
]);

export function splitWords(line: Uint8Array): Words {
  return new WordSplitter(line).split();
}

const lostQuotes = `a word has quotes in it, which would be lost; put all of it into single quotes, as '{"a":1}'`;
const lostBackslash = String.raw`a word has a backslash in it, which would be lost; put all of it into single quotes, as 'C:\temp'`;

class WordSplitter {
  readonly #line: Uint8Array;
  /** The word being read; no word is longer than the line. */
  readonly #word: Buffer;
  #at = 0;
  #length = 0;

  constructor(line: Uint8Array) {
    this.#line = line;
    this.#word = Buffer.alloc(line.length);
  }

  split(): Words {
    const words: Buffer[] = [];
    for (;;) {
      while (isBlank(this.#line[this.#at])) this.#at++;
      if (this.#at === this.#line.length) return words;
      this.#length = 0;
      const problem = this.#readWord();
      if (problem !== undefined) return { problem };
      words.push(Buffer.from(this.#word.subarray(0, this.#length)));
    }
  }

  /** Up to the next blank that is not quoted. */
  #readWord(): string | undefined {
    let isPlain = false;
    let isQuoted = false;
    while (this.#at < this.#line.length && !isBlank(this.#line[this.#at])) {
      const byte = this.#take();
      if (byte === singleQuote || byte === doubleQuote) {
        if (isPlain) return lostQuotes;
        isQuoted = true;
        const closed = byte === singleQuote ? this.#readSingle() : this.#readDouble();
        if (!closed) return `a ${byte === singleQuote ? "single" : "double"} quote is not closed`;
      } else if (byte === backslash) {
        if (this.#at === this.#line.length) return "nothing follows the last backslash";
        const next = this.#take();
        if (!isBlank(next) && next !== backslash && next !== singleQuote && next !== doubleQuote)
          return lostBackslash;
        this.#keep(next);
      } else {
        if (isQuoted) return lostQuotes;
        isPlain = true;
        this.#keep(byte);
      }
    }
    return undefined;
  }

  #readSingle(): boolean {
    while (this.#at < this.#line.length) {
      const byte = this.#take();
      if (byte === singleQuote) return true;
      this.#keep(byte);
    }
    return false;
  }

  #readDouble(): boolean {
    while (this.#at < this.#line.length) {
      const byte = this.#take();
      if (byte === doubleQuote) return true;
      if (byte !== backslash) this.#keep(byte);
      else if (this.#at < this.#line.length) this.#keep(this.#readEscape());
    }
    return false;
  }

  #readEscape(): number {
    const letter = this.#take();
    if (letter !== letterX) return escapes.get(letter) ?? letter;
    const digits = Buffer.from(this.#line.subarray(this.#at, this.#at + 2)).toString("latin1");
    if (!/^[0-9a-f]{2}$/i.test(digits)) return letter;
    this.#at += 2;
    return Number.parseInt(digits, 16);
  }

  #take(): number {
    return this.#line[this.#at++] ?? 0;
  }

  #keep(byte: number): void {
    this.#word[this.#length++] = byte;
  }
}

function isBlank(byte: number | undefined): boolean {
  return byte === blank || byte === tab;
}
