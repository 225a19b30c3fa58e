/** A program of a project under a tool that restarts it: a file watcher, or PM2. */
import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../support/checks.ts";
import { TemporaryDirectory } from "../../support/resources.ts";
import type { Project, ShellCommand } from "./project.ts";

const waitMaxMs = 60_000;

/** The line by which a program reports each of its starts. */
export const startLine = "console.log(`started ${process.pid}`);\n";

export class Supervised implements AsyncDisposable {
  readonly #project: Project;
  readonly #name: string;
  readonly #command: ShellCommand;
  /** Each program has a daemon of its own, whose files are outside the watched project. */
  readonly #pm2Home: TemporaryDirectory | undefined;
  #finalOutput: string | undefined;

  /** Runs `NAME.mjs` by a command that is written for `worker.mjs`. */
  constructor(project: Project, { command, name }: { command: string; name: string }) {
    this.#project = project;
    this.#name = name;
    this.#pm2Home = command.includes("pm2") ? new TemporaryDirectory() : undefined;
    this.#command = this.#start(command.replace("worker.mjs", `${name}.mjs`));
  }

  /** The output of the tool, and of all starts of the program. */
  get output(): string {
    if (this.#finalOutput !== undefined) return this.#finalOutput;
    const home = this.#pm2Home?.path;
    if (home === undefined) return this.#command.output;
    const logs = ["pm2.log", `logs/${this.#name}-out.log`, `logs/${this.#name}-error.log`];
    const written = logs.map((log) => join(home, log)).filter((path) => existsSync(path));
    return [this.#command.output, ...written.map((path) => readFileSync(path, "utf8"))].join("\n");
  }

  /** The process id of each start so far. */
  get starts(): number[] {
    return this.printed("started").map(Number);
  }

  /** The rest of each line that begins with these words. */
  printed(words: string): string[] {
    const lines = this.output.matchAll(new RegExp(`^${words} (.*)$`, "gm"));
    return Array.from(lines, ([, rest = ""]) => rest);
  }

  /** Waits for a condition, or fails with the output. */
  async reaches(holds: () => boolean | Promise<boolean>): Promise<void> {
    await until(async () => (await holds()) || sleep(50, false), String(holds), waitMaxMs).catch(
      (error: unknown) => assert.fail(`${String(error)}\n${this.output}`),
    );
  }

  async pm2(words: string): Promise<void> {
    await this.#command.exit();
    const command = this.#start(`npx pm2 ${words}`);
    assert.equal(await command.exit(), 0, command.output);
  }

  /** Ends the tool and the program. */
  async end(): Promise<void> {
    if (this.#finalOutput !== undefined) return;
    using home = this.#pm2Home;
    await (home === undefined ? this.#command.end("SIGKILL") : this.pm2("kill"));
    this.#finalOutput = this.output;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.end();
  }

  #start(text: string): ShellCommand {
    return this.#project.start(text, this.#pm2Home && { PM2_HOME: this.#pm2Home.path });
  }
}
