/**
 * The compared servers, their commands and their processes. Each gets a free port and its own
 * folder. All are stopped by process id, however the benchmark ends.
 */

import { spawn } from "node:child_process";
import type { ChildProcess } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";

import { unreachable } from "../../src/base/assert.ts";
import {
  testValueOptions,
  testValuesVariable,
  valuesEnvironment,
} from "../../test/support/value-options.ts";
import { programIn, main } from "../../test/support/build.ts";
import { freePort } from "../../test/support/resources.ts";
import { redisArguments } from "./redis.ts";

const START_TIMEOUT_MS = 60_000;
const STOP_TIMEOUT_MS = 10_000;
const SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP"] as const;

/** `other` is the build of Truba that `--against` names. */
export type ServerName = "truba" | "other" | "redis" | "etcd";

/** The server of the checkout that `--against` names. Throws unless that has been built. */
export function otherBuild(checkout: string): string {
  const program = programIn(checkout);
  if (existsSync(program)) return program;
  throw new Error(`--against is "${checkout}"; it must name a checkout that has been built`);
}

/** A server that has said it is ready. */
export interface RunningServer {
  readonly name: ServerName;
  readonly port: number;
  readonly pid: number;
  readonly data: string;
  /** A program on the PATH, or its path; for Truba, a Node module. */
  readonly program: string;
}

/** A benchmark's running servers, below one folder. Always call `close()`. */
export class Arena {
  readonly directory: string;
  readonly #children = new Map<number, ChildProcess>();
  /** Exiting on a signal triggers the "exit" handler, which kills the servers. */
  readonly #onSignal = (): void => process.exit(130);
  readonly #onExit = (): void => {
    for (const child of this.#children.values()) child.kill("SIGKILL");
    this.#removeDirectory();
  };
  readonly #other: string;
  #folders = 0;

  /** `other` is the program of another build. */
  constructor(other = main) {
    this.#other = other;
    this.directory = mkdtempSync(join(tmpdir(), "truba-bench-"));
    for (const signal of SIGNALS) process.once(signal, this.#onSignal);
    // Also runs after an uncaught error, such as EPIPE from a closed terminal, so no server is left
    // running.
    process.once("exit", this.#onExit);
  }

  /**
   * Starts a server, on the folder of an earlier run or a fresh one. Rejects if it ends or is not
   * ready in a minute.
   */
  async start(
    name: ServerName,
    data = this.#freshFolder(name),
    flags: readonly string[] = [],
  ): Promise<RunningServer> {
    const port = await freePort();
    const environment = { ...process.env };
    Reflect.deleteProperty(environment, testValuesVariable);
    // The other build is the baseline, so it keeps its defaults.
    if (name !== "other") Object.assign(environment, valuesEnvironment(testValueOptions()));
    const { program, args } = this.#command(name, port, data);
    args.push(...flags);
    const isModule = program.endsWith(".js");
    const file = isModule ? process.execPath : program;
    const child = await this.#spawn(file, isModule ? [program, ...args] : args, data, environment);
    if (name === "etcd") await untilConnected(child, port);
    else await waitForReady(name, child);
    return { name, port, pid: pidOf(child), data, program };
  }

  /** Starts a server on a fresh folder, with more arguments. */
  startWith(name: ServerName, flags: readonly string[]): Promise<RunningServer> {
    return this.start(name, undefined, flags);
  }

  /** Starts any program in `data`, and resolves with its process id once it listens on `port`. */
  async launch(server: {
    file: string;
    args: readonly string[];
    data: string;
    environment: NodeJS.ProcessEnv;
    port: number;
  }): Promise<number> {
    const child = await this.#spawn(server.file, server.args, server.data, server.environment);
    await untilConnected(child, server.port);
    return pidOf(child);
  }

  /** SIGTERM, and after ten seconds SIGKILL. */
  async stop(server: RunningServer): Promise<void> {
    const child = this.#children.get(server.pid);
    if (child === undefined) return;
    const timer = setTimeout(() => child.kill("SIGKILL"), STOP_TIMEOUT_MS);
    await this.#end(child, "SIGTERM");
    clearTimeout(timer);
  }

  /** kill -9: the server gets no chance to tidy up. */
  async kill(server: RunningServer): Promise<void> {
    const child = this.#children.get(server.pid);
    if (child !== undefined) await this.#end(child, "SIGKILL");
  }

  /** Stops a server and frees the disk space of its folder. */
  async remove(server: RunningServer): Promise<void> {
    await this.stop(server);
    rmSync(server.data, { recursive: true, force: true });
  }

  /** Kills the remaining servers and removes the folder. */
  async close(): Promise<void> {
    for (const signal of SIGNALS) process.off(signal, this.#onSignal);
    process.off("exit", this.#onExit);
    await Promise.all([...this.#children.values()].map((child) => this.#end(child, "SIGKILL")));
    this.#removeDirectory();
  }

  async #spawn(
    file: string,
    args: readonly string[],
    cwd: string,
    environment: NodeJS.ProcessEnv,
  ): Promise<ChildProcess> {
    const child = spawn(file, args, { cwd, env: environment, stdio: ["ignore", "pipe", "pipe"] });
    await new Promise<void>((resolve, reject) => {
      child.once("spawn", resolve);
      child.once("error", reject);
    });
    const pid = pidOf(child);
    this.#children.set(pid, child);
    child.once("exit", () => this.#children.delete(pid));
    return child;
  }

  #end(child: ChildProcess, signal: NodeJS.Signals): Promise<void> {
    return new Promise((resolve) => {
      if (child.exitCode !== null || child.signalCode !== null) return resolve();
      child.once("exit", () => resolve());
      child.kill(signal);
    });
  }

  /**
   * A server just killed may still make a file while its folder is being emptied: hence the
   * retries.
   */
  #removeDirectory(): void {
    rmSync(this.directory, { recursive: true, force: true, maxRetries: 20, retryDelay: 50 });
  }

  #freshFolder(name: ServerName): string {
    const path = join(this.directory, `${name}-${this.#folders++}`);
    mkdirSync(path);
    return path;
  }

  /** The commands of all servers, in one place. */
  #command(name: ServerName, port: number, data: string): { program: string; args: string[] } {
    switch (name) {
      case "redis":
        return { program: "redis-server", args: redisArguments(port, data) };
      case "truba":
      case "other": {
        const args = ["serve", "--data", data, "--listen", `127.0.0.1:${port}`, "--http", "off"];
        return { program: name === "truba" ? main : this.#other, args };
      }
      case "etcd": {
        const urls = ["listen", "advertise"].map(
          (use) => `--${use}-client-urls=http://127.0.0.1:${port}`,
        );
        return { program: "etcd", args: [`--data-dir=${join(data, "etcd")}`, ...urls] };
      }
      default:
        return unreachable(name);
    }
  }
}

function pidOf({ pid }: ChildProcess): number {
  if (pid === undefined) throw new Error("a process that was started has no id");
  return pid;
}

/** Redis and Truba print a line with the word `ready`. */
function waitForReady(name: ServerName, child: ChildProcess): Promise<void> {
  const { stdout, stderr } = child;
  if (stdout === null || stderr === null) throw new Error(`${name} has no output to read`);
  return new Promise((resolve, reject) => {
    let complaint = "";
    const timer = setTimeout(() => {
      child.kill("SIGKILL");
      reject(new Error(`${name} was not ready after ${START_TIMEOUT_MS} ms`));
    }, START_TIMEOUT_MS);
    createInterface({ input: stdout }).on("line", (line) => {
      if (!/\bready (?:on|to accept)\b/i.test(line)) return;
      clearTimeout(timer);
      resolve();
    });
    stderr.setEncoding("utf8").on("data", (text: string) => {
      complaint = (complaint + text).slice(-2000);
    });
    child.once("exit", (code, signal) => {
      clearTimeout(timer);
      reject(new Error(`${name} ended with ${signal ?? code} before it was ready\n${complaint}`));
    });
  });
}

/** Waits for a server that prints no ready line. */
async function untilConnected(child: ChildProcess, port: number): Promise<void> {
  const end = performance.now() + START_TIMEOUT_MS;
  // Discard its output.
  child.stdout?.resume();
  child.stderr?.resume();
  while (performance.now() < end) {
    const connected = await new Promise<boolean>((resolve) => {
      const socket = connect({ port, host: "127.0.0.1" }, () => resolve(true));
      socket.once("error", () => resolve(false));
      socket.once("connect", () => socket.destroy());
    });
    if (connected) return;
    if (child.exitCode !== null)
      throw new Error(`${child.spawnfile} ended with ${child.exitCode} before it was ready`);
    await sleep(10);
  }
  throw new Error(`nothing answered on port ${port} within ${START_TIMEOUT_MS} ms`);
}
