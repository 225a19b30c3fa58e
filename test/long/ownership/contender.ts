/** A process that opens `data` in its working directory, while a preload notes its writes. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { pathToFileURL } from "node:url";
import type { OpenOptions } from "../../../src/index.ts";
import { main, libraryBeside } from "../../support/build.ts";
import { type ProcessOptions, RunningProcess, missing } from "../../support/processes/program.ts";

// @inputs test/long/ownership/contending-program.mjs test/long/ownership/file-calls.mjs
// @inputs test/long/ownership/write-witness.mjs test/long/ownership/claim-faults.mjs

/** Determines which locks of other processes a process can see. */
export interface Isolation {
  readonly hasFlock: boolean;
  readonly hasOwnNetwork: boolean;
}

/** The reason to skip what needs an {@link Isolation}, or false. */
export const noIsolation: string | false =
  (process.platform === "linux" && missing("unshare", "flock")) ||
  (spawnSync("unshare", ["-n", "true"]).status !== 0 && "unshare -n is not permitted here");

/** A command that runs its arguments in the same process. */
export function isolating({ hasFlock, hasOwnNetwork }: Isolation): string[] {
  const network = hasOwnNetwork ? ["unshare", "-n"] : [];
  return [...network, "env", ...(hasFlock ? [] : ["PATH=/nonexistent"])];
}

export interface ContenderOptions extends Isolation {
  /** The program of the build whose library it uses. Default {@link main}. */
  readonly main?: string;
  /** Enables the pauses and kills of claim-faults.mjs. */
  readonly faultSeed?: number;
}

/** The options of any process whose writes are to appear in the journal of `directory`. */
export function witnessed(directory: string, options: ContenderOptions): ProcessOptions {
  const { faultSeed } = options;
  const preloads = ["write-witness.mjs", ...(faultSeed === undefined ? [] : ["claim-faults.mjs"])];
  const urls = preloads.map((file) => pathToFileURL(join(import.meta.dirname, file)));
  const environment = {
    NODE_OPTIONS: urls.map(({ href }) => `--import=${href}`).join(" "),
    FAULT_SEED: String(faultSeed),
  };
  return { directory, environment, main: options.main ?? main, prefix: isolating(options) };
}

type Command = "open" | "push" | "close" | "finishUpgrade" | "contend" | "yield";

export class Contender extends RunningProcess {
  readonly pid = String(this.child.pid);
  readonly #answers = createInterface({ input: this.child.stdout })[Symbol.asyncIterator]();

  constructor(directory: string, options: ContenderOptions) {
    const program = join(import.meta.dirname, "contending-program.mjs");
    const library = libraryBeside(options.main ?? main);
    super([process.execPath, program, library], witnessed(directory, options));
  }

  /** False once the process has ended, or a SIGSTOP has taken effect. */
  get isRunning(): boolean {
    if ((this.child.exitCode ?? this.child.signalCode) !== null) return false;
    return !/^State:\s+[TZ]/m.test(readFileSync(`/proc/${this.pid}/status`, "latin1"));
  }

  /** Resolves with the command's error, or with an empty object. */
  async attempt(
    name: Command,
    options?: OpenOptions,
  ): Promise<{ code?: string; message?: string }> {
    this.child.stdin.write(`${JSON.stringify([name, options])}\n`);
    const { done, value } = await this.#answers.next();
    return done === true ? { message: `the process has ended: ${this.stderr}` } : JSON.parse(value);
  }

  async call(name: Command, options?: OpenOptions): Promise<void> {
    const { message } = await this.attempt(name, options);
    assert.ok(message === undefined, `${name} has failed in process ${this.pid}: ${message}`);
  }
}
