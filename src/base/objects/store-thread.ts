/**
 * The file calls with which a directory store writes and reads an object. An upload makes a dozen of
 * them, and in Node's pool each would wait behind the application's jobs. They cannot use the log's
 * thread, because the archive's disk may hang. All methods pass on the errors of the system.
 */
import { constants, promises as fs } from "node:fs";
import { systemErrorCode } from "../errors.ts";
import { privateModes } from "../files/file-system.ts";
import { type FileFunction, LogThread } from "../files/log-thread.ts";
import { NodeFileSystem, noDirectorySync } from "../files/node-file-system.ts";
import { limits } from "../limits.ts";
import type { Clock, Timer } from "../time/clock.ts";

export interface FileFacts {
  readonly type: "file" | "directory" | "other";
  readonly size: number;
}

export class StoreThread {
  readonly #clock: Clock;
  /** Resolves with `undefined` where threads are not allowed. */
  #thread: Promise<LogThread | undefined> | undefined;
  #callsCount = 0;
  /** A store is never closed, so its thread ends when it is idle. */
  #idle: Timer | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  async stat(path: string): Promise<FileFacts> {
    const { mode, size } = (await this.#call("stat", path)) as { mode: number; size: number };
    const kind = mode & constants.S_IFMT;
    if (kind === constants.S_IFDIR) return { type: "directory", size };
    return { type: kind === constants.S_IFREG ? "file" : "other", size };
  }

  async read(path: string): Promise<Buffer> {
    const { buffer, byteOffset, length } = (await this.#call("readFile", path)) as Uint8Array;
    return Buffer.from(buffer, byteOffset, length);
  }

  /** Creates a private file, and syncs it. */
  async write(path: string, bytes: Buffer): Promise<void> {
    await this.#call("writeFile", path, bytes, {
      flag: "wx",
      mode: privateModes.file,
      flush: true,
    });
  }

  async link(from: string, to: string): Promise<void> {
    await this.#call("link", from, to);
  }

  /** Removes a file or a tree, if it exists. */
  async remove(path: string): Promise<void> {
    await this.#call("rm", path, { recursive: true, force: true });
  }

  async syncDirectory(path: string): Promise<void> {
    if (process.platform === "win32") return;
    try {
      await this.#use((thread) => (thread ?? new NodeFileSystem()).syncDirectory(path));
    } catch (error) {
      if (!noDirectorySync.has(systemErrorCode(error))) throw error;
    }
  }

  #call(name: FileFunction & keyof typeof fs, ...args: unknown[]): Promise<unknown> {
    const inPool = fs[name] as (...args: unknown[]) => Promise<unknown>;
    return this.#use((thread) => thread?.call(name, ...args) ?? inPool(...args));
  }

  async #use<T>(work: (thread: LogThread | undefined) => Promise<T>): Promise<T> {
    this.#idle?.cancel();
    this.#callsCount++;
    const thread = await (this.#thread ??= LogThread.start().catch(() => undefined));
    try {
      return await work(thread);
    } finally {
      if (--this.#callsCount === 0)
        this.#idle = this.#clock.after(limits.storeThreadIdleMaxMs, () => {
          this.#thread = undefined;
          void thread?.stop();
        });
    }
  }
}
