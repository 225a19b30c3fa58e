/**
 * A process whose functions the benchmark calls, one at a time. It runs from a bundle, because a
 * TypeScript loader would add its thread and memory to the figures.
 */
import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { basename, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { buildSync } from "esbuild";
import type { Calls } from "./serve-calls.ts";
import type { Environment } from "./sync-shim.ts";

/** A lost job would otherwise be awaited for ever. */
const answerTimeoutMs = 600_000;

interface Start {
  /** A module that calls `serveCalls`. */
  readonly source: URL;
  /** Receives the bundle. */
  readonly directory: string;
  /** The process inherits only PATH, so that no variable configures a library unnoticed. */
  readonly environment: Environment;
  /** Becomes `process.argv[2]`, as JSON. */
  readonly argument: unknown;
}

export class MeasuredProcess<Served extends Calls> implements AsyncDisposable {
  readonly #child: ChildProcess;
  readonly #ended: Promise<unknown>;

  private constructor(child: ChildProcess) {
    this.#child = child;
    this.#ended = once(child, "exit");
  }

  static async start<Served extends Calls>(start: Start): Promise<MeasuredProcess<Served>> {
    const source = fileURLToPath(start.source);
    const outfile = resolve(start.directory, `${basename(source, ".ts")}.mjs`);
    if (!existsSync(outfile))
      buildSync({
        entryPoints: [source],
        outfile,
        bundle: true,
        platform: "node",
        format: "esm",
        target: "node26",
      });
    const env = { PATH: process.env["PATH"], ...start.environment };
    const child = fork(outfile, [JSON.stringify(start.argument)], { env, execArgv: [] });
    const started = new MeasuredProcess<Served>(child);
    await started.#answer("its start");
    return started;
  }

  async call<Name extends keyof Served & string>(
    name: Name,
    ...args: Parameters<Served[Name]>
  ): Promise<Awaited<ReturnType<Served[Name]>>> {
    this.#child.send({ name, args });
    return (await this.#answer(name)) as Awaited<ReturnType<Served[Name]>>;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#child.kill("SIGKILL");
    await this.#ended;
  }

  async #answer(during: string): Promise<unknown> {
    const signal = AbortSignal.timeout(answerTimeoutMs);
    const failed = this.#ended.then(() => {
      throw new Error(`a measured process ended during ${during}`);
    });
    const [answer] = await Promise.race([once(this.#child, "message", { signal }), failed]);
    return (answer as { result: unknown }).result;
  }
}
