/**
 * Passes input to the line editor only while it shows a prompt. Keys and pasted lines that arrive
 * during a command are buffered, and each line gets its own prompt. Ctrl-C is reported at once.
 *
 * A chunk of text is inserted as text. Given as keys, Node's editor would append it regardless of
 * the cursor and miscount the line's rows.
 */
import { Readable } from "node:stream";
import { StringDecoder } from "node:string_decoder";

/** A terminal as Node gives it. */
export interface KeySource extends Readable {
  setRawMode?(mode: boolean): unknown;
}

export interface GatedInputParts {
  readonly source: KeySource;
  /** Inserts text where the cursor is. */
  readonly insert: (text: string) => void;
  /** Ctrl-C while the gate is held; earlier buffered input is dropped. */
  readonly onInterrupt: () => void;
}

/** The most characters buffered during a command; further input is dropped. */
const keptMaxLength = 4_194_304;

const interrupt = "\u0003";
const escape = "\u001b";

export class GatedInput extends Readable {
  /** For the line editor: it is a terminal. */
  readonly isTTY = true;
  readonly #parts: GatedInputParts;
  readonly #decoder = new StringDecoder("utf8");
  #kept = "";
  /** The start of an escape sequence that was split between chunks. */
  #escape = "";
  #held = true;
  #ended = false;
  #pumping = false;

  constructor(parts: GatedInputParts) {
    super();
    this.#parts = parts;
    parts.source.on("data", (chunk: Buffer) => this.#take(this.#decoder.write(chunk)));
    parts.source.once("end", () => this.#end());
    // A terminal that hangs up ends so.
    parts.source.once("error", () => this.#end());
  }

  setRawMode(mode: boolean): this {
    this.#parts.source.setRawMode?.(mode);
    return this;
  }

  /** Buffers input from now on. */
  hold(): void {
    this.#held = true;
  }

  /** Passes on buffered and new input until the next {@link hold}. */
  release(): void {
    this.#held = false;
    void this.#pump();
  }

  override _read(): void {}

  override _destroy(error: Error | null, callback: (error?: Error | null) => void): void {
    this.#parts.source.pause();
    callback(error);
  }

  #take(text: string): void {
    const at = this.#held ? text.lastIndexOf(interrupt) : -1;
    if (at >= 0) {
      this.#kept = "";
      this.#parts.onInterrupt();
    }
    const rest = text.slice(at + 1);
    if (this.#kept.length + rest.length <= keptMaxLength) this.#kept += rest;
    void this.#pump();
  }

  #nextPiece(): string {
    if (this.#escape !== "") return this.#kept.slice(0, 1);
    return pieces.exec(this.#kept)?.[0] ?? this.#kept;
  }

  #end(): void {
    this.#ended = true;
    void this.#pump();
  }

  /** Passes on one piece at a time, so that the editor can hold the gate after each line. */
  async #pump(): Promise<void> {
    if (this.#pumping) return;
    this.#pumping = true;
    while (!this.#held && this.#kept !== "" && !this.destroyed) {
      const piece = this.#nextPiece();
      this.#kept = this.#kept.slice(piece.length);
      if (isText(piece) && this.#escape === "") this.#parts.insert(piece);
      else this.push(piece);
      this.#escape = cutEscape.test(this.#escape + piece) ? this.#escape + piece : "";
      if (this.#kept !== "") await new Promise(setImmediate);
    }
    this.#pumping = false;
    if (this.#ended && !this.#held && this.#kept === "" && !this.destroyed) this.push(null);
  }
}

/** Matches text (tabs included), a line ending, a key or an escape sequence (ECMA-48 §5.4). */
const pieces = new RegExp(
  String.raw`^(?:\r\n|${escape}(?:\[\[?[0-9;?]*[@-~]?|O[^\p{Cc}]?|[^\p{Cc}])?|[^\p{Cc}](?:\t*[^\p{Cc}])*|.)`,
  "su",
);

/** An incomplete escape sequence, which the next input continues. */
const cutEscape = new RegExp(String.raw`^${escape}(?:\[\[?[0-9;?]*|O)?$`);

/** More than one character, and no key. */
function isText(piece: string): boolean {
  return !/^\p{Cc}/u.test(piece) && Array.from(piece.slice(0, 4)).length > 1;
}
