/** The instances of transaction-rounds.ts: real processes through which transactions push. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { must } from "../../../src/base/assert.ts";
import { type Truba, connect } from "../../../src/index.ts";
import { eventually } from "../../support/checks.ts";
import { RunningProcess, ServerProcess, fourPartitions } from "../../support/processes/program.ts";
import { Producer } from "./planned-transactions.ts";

// @inputs test/long/transactions/producing-program.ts

/** The timeout of every wait in a round. */
export const waitMaxMs = 120_000;

export interface InstanceOptions {
  readonly folder: string;
  readonly url: string;
  readonly deadAfterMs: number;
  readonly seed: number;
}

export interface ProducingInstance extends AsyncDisposable {
  readonly name: string;
  readonly folder: string;
  /** Whether `run` may be called. */
  readonly canRun: boolean;
  start(): Promise<void>;
  /** Resolves with the instance's client port. */
  listen(): Promise<number>;
  /** Resolves with what the process has logged. */
  kill(): Promise<string>;
  signal(signal: NodeJS.Signals): void;
  /** Runs a transaction; see `Producer.run`. */
  run(number: number): Promise<string>;
}

/**
 * A `truba serve` process. A client in this process runs its transactions, even while it is down.
 */
export class ServedInstance implements ProducingInstance {
  readonly name = "the server";
  readonly folder: string;
  readonly #options: InstanceOptions;
  readonly #server: ServerProcess;
  #db: Truba | undefined;
  #producer: Producer | undefined;

  constructor(options: InstanceOptions) {
    this.folder = options.folder;
    this.#options = options;
    const flags = [
      ...fourPartitions,
      "--log",
      options.url,
      "--dead-after",
      `${options.deadAfterMs}ms`,
    ];
    this.#server = new ServerProcess({ data: options.folder, flags });
  }

  get canRun(): boolean {
    return this.#producer !== undefined;
  }

  get db(): Truba {
    return must(this.#db);
  }

  async start(): Promise<void> {
    await this.#server.start();
    this.#db ??= await connect(this.#server.address, { discover: false });
    this.#producer ??= new Producer(this.#db, this.#options);
  }

  async listen(): Promise<number> {
    return this.#server.port;
  }

  async kill(): Promise<string> {
    const { signal, stdout, stderr } = await this.#server.end("SIGKILL");
    assert.equal(signal, "SIGKILL", `${this.name} ended by itself: ${stdout}${stderr}`);
    return stdout + stderr;
  }

  signal(signal: NodeJS.Signals): void {
    this.#server.signal(signal);
  }

  run(number: number): Promise<string> {
    return must(this.#producer).run(number);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#server.kill();
    await Promise.all([this.#db?.close(), this.#producer?.close()]);
  }
}

/** An application with an embedded instance. Its open transactions pause and die with it. */
export class EmbeddedInstance implements ProducingInstance {
  readonly name: string;
  readonly folder: string;
  canRun = false;
  readonly #options: InstanceOptions;
  readonly #pending = new Map<string, (outcome: string) => void>();
  #process: RunningProcess | undefined;

  constructor(name: string, options: InstanceOptions) {
    this.name = name;
    this.folder = options.folder;
    this.#options = options;
  }

  async start(): Promise<void> {
    const { folder, url, deadAfterMs, seed } = this.#options;
    const program = join(import.meta.dirname, "producing-program.ts");
    const words = [program, folder, url, String(deadAfterMs), String(seed)];
    const running = new RunningProcess([process.execPath, ...words], {
      directory: import.meta.dirname,
    });
    this.#process = running;
    createInterface(running.child.stdout).on("line", (line) => this.#read(line));
    void running.ended.then(() => {
      this.canRun = false;
      for (const resolve of this.#pending.values()) resolve("the application was killed");
      this.#pending.clear();
    });
    const what = (): string => `${this.name} does not start: ${running.stdout}${running.stderr}`;
    await eventually(() => this.canRun || running.child.exitCode !== null, what, waitMaxMs);
    assert.ok(this.canRun, what());
  }

  async kill(): Promise<string> {
    const { signal, stderr } = await must(this.#process).end("SIGKILL");
    assert.equal(signal, "SIGKILL", `${this.name} ended by itself: ${stderr}`);
    return stderr;
  }

  signal(signal: NodeJS.Signals): void {
    must(this.#process).child.kill(signal);
  }

  run(number: number): Promise<string> {
    return this.#ask(String(number));
  }

  async listen(): Promise<number> {
    return Number((await this.#ask("listen")).split(":").at(-1));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#process?.end("SIGKILL");
  }

  #ask(line: string): Promise<string> {
    must(this.#process).child.stdin.write(`${line}\n`);
    return new Promise((resolve) => this.#pending.set(line, resolve));
  }

  #read(line: string): void {
    if (line === "ready") this.canRun = true;
    const [asked = "", ...words] = line.split(" ");
    this.#pending.get(asked)?.(words.join(" "));
    this.#pending.delete(asked);
  }
}
