/**
 * Passes input to the line editor only while it shows a prompt. Keys and pasted lines that arrive
 * during a command are buffered, and each line gets its own prompt. Ctrl-C is reported at once.
 *
 * A chunk of text is inserted as text. If it were passed as keys, Node's editor would append it
 * regardless of the cursor and miscount the line's rows.
 */
import { Readable } from "node:stream";
import { StringDecoder } from "node:string_decoder";

/** The terminal's input stream, such as `process.stdin`. */
export interface KeySource extends Readable {
  setRawMode?(mode: boolean): unknown;
}

export interface GatedInputParts {
  readonly source: KeySource;
  /** Inserts text where the cursor is. */
  readonly insert: (text: string) => void;
  /** Called for Ctrl-C while input is held. Input buffered before it is dropped. */
  readonly onInterrupt: () => void;
}

/** The most characters buffered during a command; further input is dropped. */
const bufferMaxLength = 4_194_304;

const interrupt = "\u0003";
const escape = "\u001b";

export class GatedInput extends Readable {
  /** Makes the line editor treat this stream as a terminal. */
  readonly isTTY = true;
  readonly #parts: GatedInputParts;
  readonly #decoder = new StringDecoder("utf8");
  #buffered = "";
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
    // A terminal hangup is reported as an error.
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

  /** Takes the buffered input away. The returned function puts it back, before any newer input. */
  setAside(): () => void {
    const earlier = this.#buffered;
    this.#buffered = "";
    return () => void (this.#buffered = earlier + this.#buffered);
  }

  override _read(): void {}

  override _destroy(error: Error | null, callback: (error?: Error | null) => void): void {
    this.#parts.source.pause();
    callback(error);
  }

  #take(text: string): void {
    const at = this.#held ? text.lastIndexOf(interrupt) : -1;
    if (at >= 0) {
      this.#buffered = "";
      this.#parts.onInterrupt();
    }
    const rest = text.slice(at + 1);
    if (this.#buffered.length + rest.length <= bufferMaxLength) this.#buffered += rest;
    void this.#pump();
  }

  #nextPiece(): string {
    if (this.#escape !== "") return this.#buffered.slice(0, 1);
    return pieces.exec(this.#buffered)?.[0] ?? this.#buffered;
  }

  #end(): void {
    this.#ended = true;
    void this.#pump();
  }

  /** Passes on one piece at a time, so that the editor can hold the gate after each line. */
  async #pump(): Promise<void> {
    if (this.#pumping) return;
    this.#pumping = true;
    while (!this.#held && this.#buffered !== "" && !this.destroyed) {
      const piece = this.#nextPiece();
      this.#buffered = this.#buffered.slice(piece.length);
      if (isText(piece) && this.#escape === "") this.#parts.insert(piece);
      else this.push(piece);
      this.#escape = incompleteEscape.test(this.#escape + piece) ? this.#escape + piece : "";
      if (this.#buffered !== "") await new Promise(setImmediate);
    }
    this.#pumping = false;
    if (this.#ended && !this.#held && this.#buffered === "" && !this.destroyed) this.push(null);
  }
}

/** Matches text (tabs included), a line ending, a key or an escape sequence (ECMA-48 §5.4). */
const pieces = new RegExp(
  String.raw`^(?:\r\n|${escape}(?:\[\[?[0-9;?]*[@-~]?|O[^\p{Cc}]?|[^\p{Cc}])?|[^\p{Cc}](?:\t*[^\p{Cc}])*|.)`,
  "su",
);

/** An incomplete escape sequence, which the next input continues. */
const incompleteEscape = new RegExp(String.raw`^${escape}(?:\[\[?[0-9;?]*|O)?$`);

/** Whether the piece is text of several characters rather than a single key press. */
function isText(piece: string): boolean {
  return !/^\p{Cc}/u.test(piece) && Array.from(piece.slice(0, 4)).length > 1;
}
