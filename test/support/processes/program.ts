/** Starts real processes: nodes, other commands of the built program, and external tools. */
import { spawn, spawnSync } from "node:child_process";
import type { ChildProcessWithoutNullStreams } from "node:child_process";
import { once } from "node:events";
import { existsSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { must } from "../../../src/base/assert.ts";
import { main } from "../build.ts";
import { eventually } from "../checks.ts";
import { Deadline } from "../durations.ts";
import { Client } from "./client.ts";
import { freePort, TemporaryDirectory } from "../resources.ts";
import { cpuMsOf, residentBytes } from "./process-usage.ts";

/** `npm test` provides a build of the same sources that starts sooner. */
export const quickMain = process.env["BUILT_MAIN"] ?? process.env["TEST_MAIN"] ?? main;

/** The reason to skip a suite that needs the build, or false. */
export const notBuilt: string | false = existsSync(main)
  ? false
  : `${main} is missing: run npm run build`;

export interface ProcessOptions {
  /** The whole standard input. If absent, the input stays open. */
  readonly input?: string | Uint8Array;
  readonly environment?: Readonly<Record<string, string>>;
  /** The working directory, from which the program reads truba.yaml. */
  readonly directory?: string | undefined;
  readonly uid?: number;
  /** The program of another build. Default {@link quickMain}. */
  readonly main?: string;
  /** A command that wraps the program, such as `ip netns exec NAME`. */
  readonly prefix?: readonly string[];
}

export interface Ended {
  /** `null` if a signal killed the process. */
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
  readonly stdout: string;
  readonly stderr: string;
}

/** A command that has not exited after this time, or a node that is not ready, is killed. */
const waitMaxMs = 60_000;

/** Returns a reason to skip that lists the missing tools, or false if all are installed. */
export function missing(...tools: readonly string[]): string | false {
  const absent = tools.filter((tool) => spawnSync("which", [tool]).status !== 0);
  return absent.length === 0 ? false : `not installed: ${absent.join(", ")}`;
}

/** Starts a `truba` command. */
export function begin(args: readonly string[], options: ProcessOptions = {}): RunningProcess {
  return new RunningProcess([process.execPath, options.main ?? quickMain, ...args], options);
}

/** Runs a `truba` command to completion. */
export function run(args: readonly string[], options: ProcessOptions = {}): Promise<Ended> {
  return begin(args, { input: "", ...options }).killAfter(waitMaxMs);
}

/** Runs an installed tool to completion. */
export function runTool(tool: string, args: readonly string[], input = ""): Promise<Ended> {
  return new RunningProcess([tool, ...args], { input }).killAfter(waitMaxMs);
}

/** Runs a node until it exits, as after a refused start. Kills it after `maxMs`. */
export function runServe(
  options: ServeOptions & { data: string },
  maxMs = waitMaxMs,
): Promise<Ended> {
  return begin(serveArguments(options), options).killAfter(maxMs);
}

/** A child process. `await using` kills it at the end of the block. */
export class RunningProcess implements AsyncDisposable {
  readonly child: ChildProcessWithoutNullStreams;
  readonly ended: Promise<Ended>;
  stdout = "";
  stderr = "";

  constructor(words: readonly string[], options: ProcessOptions = {}) {
    const { input, environment = {}, directory, uid, prefix = [] } = options;
    // The test runner's environment must not configure the node.
    const inherited = Object.entries(process.env).filter(([name]) => !name.startsWith("TRUBA_"));
    const [command = "", ...rest] = [...prefix, ...words];
    this.child = spawn(command, rest, {
      env: { ...Object.fromEntries(inherited), ...environment },
      cwd: directory ?? tmpdir(),
      ...(uid === undefined ? {} : { uid, gid: uid }),
    });
    // The process may end without reading its input.
    this.child.stdin.on("error", () => {});
    if (input !== undefined) this.child.stdin.end(input);
    this.child.stdout.setEncoding("utf8").on("data", (text: string) => (this.stdout += text));
    this.child.stderr.setEncoding("utf8").on("data", (text: string) => (this.stderr += text));
    this.ended = once(this.child, "close").then(() => ({
      code: this.child.exitCode,
      signal: this.child.signalCode,
      stdout: this.stdout,
      stderr: this.stderr,
    }));
  }

  /** Sends the signal, and waits for the node to exit. */
  end(signal: NodeJS.Signals): Promise<Ended> {
    this.child.kill(signal);
    return this.ended;
  }

  /** Waits for the process to exit, and kills it after a {@link Deadline} of `ms`. */
  async killAfter(ms: number): Promise<Ended> {
    using _ = new Deadline(ms, () => this.child.kill("SIGKILL"));
    return await this.ended;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.end("SIGKILL");
  }
}

/** A {@link ServerProcess} replaces this with a {@link freePort}, which it can restart on. */
export const anyPort = "127.0.0.1:0";

/** With these flags, a shutdown that waits for its grace period makes the test time out. */
export const patientStop = ["--shutdown-seconds", "1h"];

/** For a test of routing, of merged listings, or of anything else that involves several partitions. */
export const fourPartitions = ["--partitions", "4"];

export interface ServeOptions extends ProcessOptions {
  /** Default: `data` in the working directory. */
  readonly data?: string;
  readonly flags?: readonly string[];
  /** Default {@link anyPort}. */
  readonly listen?: string;
  /** Default: `off`, because port 8080 may be in use. */
  readonly http?: string;
  /** Passes {@link anyPort} on, so that the system chooses. Such a node should not restart. */
  readonly systemPorts?: boolean;
}

export interface ServerOptions extends ServeOptions {
  /** The text of truba.yaml in the working directory. */
  readonly settings?: string;
}

/**
 * A node in a real process, which keeps its data and ports over restarts. Without `data` and
 * `directory` it gets a temporary directory. `await using` kills it and removes that directory.
 */
export class ServerProcess implements AsyncDisposable {
  readonly data: string;
  /** The client port, known after the first start. */
  port = 0;
  /** The URL of the HTTP port, if it is enabled. */
  url = "";
  /** True from when the node is ready until the test stops it. */
  isRunning = false;
  readonly #own: TemporaryDirectory | undefined;
  #options: ServeOptions & { data: string };
  #latest: RunningProcess | undefined;

  constructor({ settings, ...options }: ServerOptions = {}) {
    if ((options.data ?? options.directory) === undefined) this.#own = new TemporaryDirectory();
    const directory = options.directory ?? this.#own?.path;
    if (settings !== undefined) writeFileSync(join(must(directory), "truba.yaml"), settings);
    this.data = options.data ?? join(must(directory), "data");
    this.#options = { ...options, directory, data: this.data };
  }

  static async start(options?: ServerOptions): Promise<ServerProcess> {
    const server = new ServerProcess(options);
    await server.start().catch(async (error: unknown) => {
      await server[Symbol.asyncDispose]();
      throw error;
    });
    return server;
  }

  /** Starts the node, and waits until it is ready. Throws with its output if it exits first. */
  async start(changes: ServeOptions = {}): Promise<void> {
    const options = { ...this.#options, ...changes };
    if (options.systemPorts !== true) {
      if ((options.listen ?? anyPort) === anyPort) options.listen = `127.0.0.1:${await freePort()}`;
      if (options.http === anyPort) options.http = `127.0.0.1:${await freePort()}`;
    }
    const running = begin(serveArguments(options), options);
    this.#latest = running;
    const ready = new Promise<RegExpExecArray>((resolve) => {
      running.child.stdout.on("data", () => {
        const line = /ready on (\S+:(\d+)),(?: (https?:\/\/(\S+)),)? data/.exec(running.stdout);
        if (line !== null) resolve(line);
      });
    });
    using _ = new Deadline(waitMaxMs, () => running.child.kill("SIGKILL"));
    const first = await Promise.race([ready, running.ended]);
    if ("code" in first) {
      const { signal, code, stderr } = first;
      throw new Error(`the node ended with ${signal ?? code} before it was ready:\n${stderr}`);
    }
    const [, listen = "", port, url = "", http = "off"] = first;
    this.#options = { ...options, listen, http };
    this.port = Number(port);
    this.url = url;
    this.isRunning = true;
  }

  get #running(): RunningProcess {
    return must(this.#latest, "the node was never started");
  }

  get pid(): number {
    return this.#running.child.pid ?? -1;
  }

  get stdout(): string {
    return this.#running.stdout;
  }

  get stderr(): string {
    return this.#running.stderr;
  }

  /** Waits for a line of the log. It has its own pipe, so it can arrive after "ready". */
  logs(pattern: RegExp): Promise<void> {
    return eventually(
      () => pattern.test(this.stderr),
      () => `the log does not match ${pattern}:\n${this.stderr}`,
    );
  }

  get ended(): Promise<Ended> {
    return this.#running.ended;
  }

  get address(): string {
    return `127.0.0.1:${this.port}`;
  }

  connect(): Promise<Client> {
    return Client.connect(this.port);
  }

  /** Sends the signal, and waits for the exit. Kills a process that does not stop in time. */
  end(signal: NodeJS.Signals): Promise<Ended> {
    this.isRunning = false;
    this.signal(signal);
    return this.#running.killAfter(waitMaxMs);
  }

  async kill(): Promise<void> {
    if (this.#latest !== undefined) await this.end("SIGKILL");
  }

  /** Sends the signal without waiting. */
  signal(signal: NodeJS.Signals): void {
    this.#running.child.kill(signal);
  }

  /** Returns the process's resident memory in bytes (Linux only). */
  residentBytes(): number {
    return residentBytes(this.pid).now;
  }

  /** Returns the CPU time used so far, which is independent of the machine's load (Linux only). */
  cpuMs(): number {
    return cpuMsOf(this.pid);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.kill();
    this.#own?.[Symbol.dispose]();
  }
}

/** Small log segments make startup quick. `flags` come last, so they override these defaults. */
function serveArguments(options: ServeOptions & { data: string }): string[] {
  const { data, flags = [], listen = anyPort, http = "off" } = options;
  const where = ["--data", data, "--listen", listen, "--http", http];
  return ["serve", ...where, "--wal-segment-bytes", "16777216", ...flags];
}
