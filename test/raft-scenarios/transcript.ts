/** The output of one command of a scenario. Level `none` silences everything but errors. */

/** The output of a command that prints nothing else. */
export const nothing = "ok\n";

const levels: readonly string[] = ["debug", "info", "warn", "error", "fatal", "none"];

export class Transcript {
  /** One of {@link levels}. Truba's core logs nothing, so only `none` matters. */
  #level = "debug";
  #text = "";
  #indent = "";

  get level(): string {
    return this.#level;
  }

  get isQuiet(): boolean {
    return this.#level === "none";
  }

  setLevel(level: string): void {
    const wanted = level.toLowerCase();
    if (!levels.includes(wanted)) {
      const names = levels.map((name) => name.toUpperCase()).join(" ");
      throw new ScenarioError(`log levels must be either of [${names}]`);
    }
    this.#level = wanted;
  }

  /** Appends complete lines. Only the last may lack its newline. */
  write(text: string): void {
    if (this.isQuiet || text === "") return;
    this.#text += this.#indent === "" ? text : text.replaceAll(/^(?=.)/gm, this.#indent);
  }

  /** Writes a heading, followed by the output of `work` indented by two spaces. */
  section(heading: string, work: () => void): void {
    this.write(`${heading}\n`);
    const before = this.#indent;
    this.#indent += "  ";
    try {
      work();
    } finally {
      this.#indent = before;
    }
  }

  /** The output since the last call, or `ok`. Errors appear even when quiet. */
  take(error?: ScenarioError): string {
    const text = this.#text + (error === undefined ? "" : `${error.message}\n`);
    this.#text = "";
    return text === "" ? nothing : text;
  }
}

/** A rejected or invalid command, shown in the transcript. Any other error fails the file. */
export class ScenarioError extends Error {
  override readonly name = "ScenarioError";
}
