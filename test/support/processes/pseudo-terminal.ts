/**
 * Runs `truba` in a real pseudo terminal, created by util-linux's `script`. Tests type keys and
 * read an emulated screen.
 */
import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import type { ChildProcessWithoutNullStreams } from "node:child_process";
import { once } from "node:events";
import { Screen } from "../../cli/repl/screen.ts";
import { eventually } from "../checks.ts";
import { quickMain } from "./program.ts";

/** The reason to skip a test that needs a pseudo terminal, or false. */
export const noTerminal: string | false = spawnSync("script", ["--version"])
  .stdout?.toString()
  .includes("util-linux")
  ? false
  : "not installed: `script` of util-linux, which makes pseudo terminals";

export class PseudoTerminal implements AsyncDisposable {
  readonly screen: Screen;
  readonly #child: ChildProcessWithoutNullStreams;
  readonly #ended: Promise<unknown>;
  /** The raw output, including escape sequences. */
  output = "";
  /** The length of the screen's text up to the last prompt. */
  #seen = 0;

  /** Runs `truba` with these arguments, which must not contain spaces. */
  constructor(
    words: readonly string[],
    options: { columns?: number; environment?: Readonly<Record<string, string>> } = {},
  ) {
    const columns = options.columns ?? 400;
    this.screen = new Screen(columns);
    const command = `stty cols ${columns} rows 50; exec "${process.execPath}" "${quickMain}" ${words.join(" ")}`;
    this.#child = spawn("script", ["-qfec", command, "/dev/null"], {
      env: { ...interactiveEnvironment(), ...options.environment },
    });
    this.#ended = once(this.#child, "close");
    this.#child.stdout.setEncoding("utf8").on("data", (text: string) => {
      this.output += text;
      this.screen.write(text);
    });
  }

  /** Types the keys without waiting. */
  type(keys: string): void {
    this.#child.stdin.write(keys);
  }

  /** Waits until the screen shows exactly this text. */
  async shows(expected: string): Promise<void> {
    await eventually(
      () => this.screen.text === expected,
      () => `the screen shows\n${this.screen.text}\nand should show\n${expected}`,
    );
  }

  /**
   * Waits for an empty prompt. Later checks of the typed line and its reply ignore the text before
   * it.
   */
  async prompted(): Promise<void> {
    await eventually(
      () => this.screen.text.slice(this.#seen).endsWith(this.#seen === 0 ? "\n> " : "> "),
      () => `there is no prompt:\n${this.screen.text}`,
    );
    this.#seen = this.screen.text.length;
  }

  /** Waits until exactly this text follows the last prompt. */
  async showsBehind(expected: string): Promise<void> {
    await eventually(
      () => this.screen.text.slice(this.#seen) === expected,
      () => `the text after the last prompt is\n${this.screen.text.slice(this.#seen)}`,
    );
  }

  /** Waits for the reply to the line typed at the last prompt, checks it, and returns it. */
  async answers(expected: string | RegExp): Promise<string> {
    const behind = (): string => this.screen.text.slice(this.#seen);
    await eventually(
      () => behind().endsWith("\n> "),
      () => `there is no answer:\n${behind()}`,
    );
    const answer = behind().slice(behind().indexOf("\n") + 1, -"\n> ".length);
    this.#seen = this.screen.text.length;
    if (typeof expected === "string") assert.equal(answer, expected);
    else assert.match(answer, expected);
    return answer;
  }

  /** Types a line at the prompt, checks its reply, and returns the reply. */
  ask(line: string, expected: string | RegExp): Promise<string> {
    this.type(`${line}\r`);
    return this.answers(expected);
  }

  /** Resolves with the exit code of the program. */
  async ended(): Promise<number | null> {
    await this.#ended;
    return this.#child.exitCode;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#child.kill("SIGKILL");
    await this.#ended;
  }
}

/** Returns an interactive user's environment, without the variables that control colours in CI. */
function interactiveEnvironment(): Record<string, string | undefined> {
  const words = new Set([
    "CI",
    "TEAMCITY_VERSION",
    "TF_BUILD",
    "FORCE_COLOR",
    "NO_COLOR",
    "NODE_DISABLE_COLORS",
  ]);
  const kept = Object.entries(process.env).filter(([name]) => !words.has(name));
  return { ...Object.fromEntries(kept), TERM: "xterm" };
}
