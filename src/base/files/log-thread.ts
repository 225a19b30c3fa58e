/**
 * A thread that makes the system calls of one log, or of its archive, one at a time and in order.
 *
 * Each call is a message, and so is its result. The bytes of a write pass through shared memory, which
 * the caller leaves alone until it has the result.
 */
import { constants, fdatasyncSync, writeSync } from "node:fs";
import { Worker } from "node:worker_threads";
import { assert, must } from "../assert.ts";
import { asError } from "../errors.ts";
import { Fifo } from "../fifo.ts";
import { type LogWrite, logWriteMaxBytes } from "./log-file.ts";

/** A string, so that a bundler has no file to find and no function to rewrite. */
const source = `
const fs = require("node:fs");
const { parentPort, workerData: memory } = require("node:worker_threads");
const bytes = new Uint8Array(memory, 0, memory.byteLength);
let syscall;

function write(descriptor, length, position, syncs) {
  for (let done = 0; done < length; )
    done += fs.writeSync(descriptor, bytes, done, length - done, position + done);
  syscall = "fdatasync";
  if (syncs) fs.fdatasyncSync(descriptor);
}

function read(path, length, position) {
  const target = new Uint8Array(length);
  const descriptor = fs.openSync(path, "r");
  try {
    return target.subarray(0, fs.readSync(descriptor, target, 0, length, position));
  } finally {
    fs.closeSync(descriptor);
  }
}

parentPort.on("message", ([name, ...args]) => {
  syscall = name;
  let result;
  try {
    if (name === "write") write(...args);
    else result = { value: name === "read" ? read(...args) : fs[name + "Sync"](...args) };
  } catch (error) {
    result = { ...error, message: error.message, code: error.code, syscall };
  }
  parentPort.postMessage(result);
});
parentPort.postMessage(undefined);`;

/** Nothing, the result of the function, or the fields of an error. */
type Result = undefined | { readonly value: unknown } | { readonly message: string };

export type FileFunction =
  | "open"
  | "close"
  | "fsync"
  | "rename"
  | "unlink"
  | "link"
  | "stat"
  | "readFile"
  | "writeFile"
  | "rm";

interface Call {
  /** Hands the call to the idle thread. */
  send(): void;
  resolve(result: unknown): void;
  reject(error: Error): void;
}

export class LogThread {
  readonly #worker: Worker;
  readonly #bytes: Uint8Array;
  /** The pending calls. The thread has the first. */
  readonly #calls = new Fifo<Call>();
  #failure: Error | undefined;

  private constructor() {
    // Direct writes need aligned memory. Node has none, but V8 maps a growable buffer in whole pages.
    const memory = new SharedArrayBuffer(logWriteMaxBytes, { maxByteLength: logWriteMaxBytes });
    this.#bytes = new Uint8Array(memory, 0, logWriteMaxBytes);
    this.#worker = new Worker(source, {
      eval: true,
      name: "truba-log",
      workerData: memory,
      // Otherwise it would load the application's preloaded modules, and share its output streams.
      execArgv: [],
      env: {},
      stdout: true,
      stderr: true,
    });
    this.#worker.on("message", (result: Result) => this.#settle(result));
    this.#worker.on("error", (error) => this.#fail(asError(error)));
    this.#worker.on("exit", () => this.#fail(new Error("the log's thread has ended")));
  }

  /** Rejects where threads are not allowed, or if the system has no resources for one. */
  static async start(): Promise<LogThread> {
    const thread = new LogThread();
    await thread.#enqueue(() => {});
    return thread;
  }

  get isIdle(): boolean {
    return this.#calls.length === 0 && this.#failure === undefined;
  }

  /** Calls the synchronous form of a function of `node:fs`. Descriptors belong to the thread. */
  call(name: FileFunction, ...args: unknown[]): Promise<unknown> {
    return this.#enqueue(() => this.#worker.postMessage([name, ...args], []));
  }

  /** Resolves with the number of bytes read. */
  async read(path: string, target: Uint8Array, position: number): Promise<number> {
    const send = (): void => this.#worker.postMessage(["read", path, target.length, position], []);
    const bytes = (await this.#enqueue(send)) as Uint8Array;
    target.set(bytes);
    return bytes.length;
  }

  async syncDirectory(path: string): Promise<void> {
    const descriptor = await this.call("open", path, constants.O_RDONLY | constants.O_DIRECTORY);
    try {
      await this.call("fsync", descriptor);
    } finally {
      await this.call("close", descriptor);
    }
  }

  write(descriptor: number, write: LogWrite): Promise<unknown> {
    return this.#enqueue(() => {
      const { position, syncs } = write;
      this.#worker.postMessage(["write", descriptor, this.#copy(write), position, syncs], []);
    });
  }

  /** Makes the same calls as {@link write} on the caller's thread. Throws the system's error. */
  writeInline(descriptor: number, write: LogWrite): void {
    assert(this.isIdle, "a write passes a call of the log's thread");
    const length = this.#copy(write);
    for (let done = 0; done < length;)
      done += writeSync(descriptor, this.#bytes, done, length - done, write.position + done);
    if (write.syncs) fdatasyncSync(descriptor);
  }

  /** Resolves when the thread can no longer touch a file. Pending calls reject. */
  async stop(): Promise<void> {
    this.#fail(new Error("the log's thread was stopped"));
    this.#worker.ref();
    await this.#worker.terminate();
  }

  /** Returns the length of the write. */
  #copy({ parts }: LogWrite): number {
    let length = 0;
    for (const part of parts) {
      this.#bytes.set(part, length);
      length += part.length;
    }
    return length;
  }

  #enqueue(send: Call["send"]): Promise<unknown> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    return new Promise((resolve, reject) => {
      this.#calls.push({ send, resolve, reject });
      if (this.#calls.length > 1) return;
      send();
      // Only a pending call keeps the process alive.
      this.#worker.ref();
    });
  }

  #settle(result: Result): void {
    if (this.#failure !== undefined) return;
    const call = must(this.#calls.shift());
    if (result === undefined || "value" in result) call.resolve(result?.value);
    else call.reject(Object.assign(new Error(result.message), result));
    if (this.#calls.length === 0) this.#worker.unref();
    else this.#calls.first?.send();
  }

  #fail(error: Error): void {
    this.#failure ??= error;
    while (this.#calls.length > 0) this.#calls.shift()?.reject(this.#failure);
  }
}
