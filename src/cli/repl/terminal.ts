/** The line editor: prompt, history, completion, and messages above the line being typed. */
import * as readline from "node:readline";
import type { Completer } from "./completer.ts";
import { GatedInput, type KeySource } from "./gated-input.ts";
import { isKept, type LineHistory } from "./line-history.ts";

export interface TerminalParts {
  readonly input: KeySource;
  readonly output: NodeJS.WritableStream;
  readonly history: LineHistory;
  readonly completer: Completer;
  /** Runs a line. The next prompt appears when it has finished. */
  readonly onLine: (line: string) => Promise<void>;
  /** Called when Ctrl-C is pressed while a line is running. */
  readonly onInterrupt: () => void;
}

const prompt = "> ";
const hint = "(to leave, type exit or press Ctrl-D)";

export class Terminal {
  readonly #output: NodeJS.WritableStream;
  readonly #input: GatedInput;
  readonly #editor: readline.Interface;
  readonly #history: LineHistory;
  readonly #onLine: (line: string) => Promise<void>;
  /** Resolves when the user has left the REPL. */
  readonly closed: Promise<void>;
  /** The editor's history, newest line first. The editor modifies this array in place. */
  readonly #lines: string[];
  /** While Ctrl-R is repeated: the matching lines that were not shown yet. */
  #matches: string[] | undefined;
  /** Receives the next line while a question is open. */
  #answer: ((line: string) => void) | undefined;
  #isPrompting = false;
  #isClosed = false;

  constructor({ input, output, history, completer, onLine, onInterrupt }: TerminalParts) {
    this.#output = output;
    this.#history = history;
    this.#lines = history.lines.toReversed();
    this.#onLine = onLine;
    this.#input = new GatedInput({
      source: input,
      onInterrupt,
      insert: (text) => this.#editor.write(text),
    });
    this.#editor = readline.createInterface({
      input: this.#input,
      output,
      terminal: true,
      prompt,
      history: this.#lines,
      historySize: history.maxCount,
      removeHistoryDuplicates: true,
      completer: (line: string, callback: CompleterCallback) => {
        completer.complete(line).then(
          (found) => callback(null, [[...found.words], found.replaces]),
          () => callback(null, [[], line]),
        );
      },
    });
    this.closed = new Promise((resolve) => {
      this.#editor.once("close", () => {
        this.#isClosed = true;
        this.#input.destroy();
        if (this.#isPrompting) this.#output.write("\n");
        this.#isPrompting = false;
        this.#answer?.("");
        resolve();
      });
    });
    this.#editor.on("line", (line) => void this.#take(line));
    this.#input.on("keypress", (_text: unknown, key: readline.Key) => {
      if (key.ctrl === true && key.name === "r") this.#search();
      else this.#matches = undefined;
    });
    this.#editor.on("SIGINT", () => this.#clear());
    this.#editor.on("history", (lines: string[]) => {
      if (lines[0] !== undefined && (this.#answer || !isKept(lines[0]))) lines.shift();
    });
  }

  /** Shows the prompt. */
  prompt(): void {
    if (this.#isClosed) return;
    this.#isPrompting = true;
    this.#editor.prompt();
    this.#input.release();
  }

  /**
   * Asks a question while a line is running. Lines that were pasted after that one do not answer
   * it, and run later. The answer is empty after Ctrl-C or Ctrl-D.
   */
  async ask(question: string): Promise<string> {
    if (this.#isClosed) return "";
    const putBack = this.#input.setAside();
    const answer = await new Promise<string>((resolve) => {
      this.#answer = resolve;
      this.#editor.setPrompt(question);
      this.prompt();
    });
    this.#answer = undefined;
    this.#editor.setPrompt(prompt);
    putBack();
    return answer;
  }

  /** Prints lines above the one that is being typed. */
  print(text: string): void {
    if (!this.#isPrompting) {
      this.#output.write(`${text}\n`);
      return;
    }
    const { rows } = this.#editor.getCursorPos();
    readline.moveCursor(this.#output, 0, -rows);
    readline.cursorTo(this.#output, 0);
    readline.clearScreenDown(this.#output);
    // The editor redraws the line starting `rows` rows above the cursor.
    this.#output.write(`${text}\n${"\n".repeat(rows)}`);
    this.#editor.prompt(true);
  }

  /** Closes the editor, as Ctrl-D does. */
  close(): void {
    this.#editor.close();
  }

  async #take(line: string): Promise<void> {
    this.#isPrompting = false;
    this.#input.hold();
    if (this.#answer !== undefined) return this.#answer(line);
    this.#history.add(line);
    await this.#onLine(line);
    this.prompt();
  }

  /** Handles Ctrl-C at the prompt. */
  #clear(): void {
    const isEmpty = this.#editor.line === "";
    this.#erase();
    if (this.#answer !== undefined) this.#editor.write(null, { name: "return" });
    else if (isEmpty) this.print(hint);
  }

  /** Handles Ctrl-R: shows the latest line with the typed text, and older ones when repeated. */
  #search(): void {
    const typed = this.#editor.line.toLowerCase();
    this.#matches ??= this.#lines.filter((line) => line.toLowerCase().includes(typed));
    const found = this.#matches.shift();
    if (found === undefined) return;
    this.#erase();
    this.#editor.write(found);
  }

  #erase(): void {
    this.#editor.write(null, { ctrl: true, name: "e" });
    this.#editor.write(null, { ctrl: true, name: "u" });
  }
}

type CompleterCallback = (error: Error | null, result: [string[], string]) => void;
