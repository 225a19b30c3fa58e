/** The real disk as a log uses it: on a thread of its own, and under the directory's lock. */
import { constants } from "node:fs";
import { must } from "../assert.ts";
import type { OwnedDirectory } from "../ownership/owned-directory.ts";
import { retryWhileBusy } from "./busy-file.ts";
import type { FileSystem, LogDisk } from "./file-system.ts";
import { type LogDescriptor, LogFile, type LogWrite, readLogFileStart } from "./log-file.ts";
import type { LogThread } from "./log-thread.ts";
import { withPath } from "./node-file-handle.ts";
import type { QuickWrites } from "./quick-writes.ts";

interface Parts {
  readonly thread: LogThread;
  readonly files: FileSystem;
  readonly platform: NodeJS.Platform;
  readonly lock: OwnedDirectory | undefined;
  /** Absent while no write may block the event loop. */
  readonly quickWrites: () => QuickWrites | undefined;
  /** The file system's open files, whose errors name their current path. */
  readonly handles: Set<{ path: string }>;
  readonly onRenamed: (from: string, to: string) => void;
  /** Throws, unless the file system cannot sync directories at all. */
  readonly onDirectorySyncFailed: (path: string, error: unknown) => void;
}

export class ThreadLogDisk implements LogDisk {
  readonly mode = "thread";
  readonly #parts: Parts;
  #lastRead: Promise<unknown> | undefined;
  #isClosed = false;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  async open(path: string, position: number): Promise<LogFile> {
    const { files, platform, lock } = this.#parts;
    const reader = files.openSync(path, "read");
    let start;
    try {
      start = readLogFileStart(reader, position);
    } finally {
      reader.closeSync();
    }
    const cached = await this.#open(path, constants.O_RDWR);
    // Without O_DIRECT on this file system, or without a spare descriptor, the page cache is used.
    const direct =
      platform === "linux"
        ? await this.#open(path, constants.O_WRONLY | constants.O_DIRECT).catch(() => undefined)
        : undefined;
    const file = new LogFile({ cached, direct }, start);
    try {
      // Only now is it certain that the path has led into the directory that this process owns.
      lock?.check();
    } catch (error) {
      await file.close();
      throw error;
    }
    return file;
  }

  async rename(from: string, to: string): Promise<void> {
    await this.#change("rename", from, to);
    this.#parts.onRenamed(from, to);
  }

  unlink(path: string): Promise<void> {
    return this.#change("unlink", path);
  }

  async syncDirectory(path: string): Promise<void> {
    const { thread, platform, onDirectorySyncFailed } = this.#parts;
    if (platform === "win32") return;
    await thread.syncDirectory(path).catch((error: unknown) => onDirectorySyncFailed(path, error));
  }

  maybeRead(path: string, target: Uint8Array, position: number): Promise<number> | undefined {
    if (this.#isClosed) return undefined;
    const read = this.#parts.thread.read(path, target, position);
    this.#lastRead = read.catch(() => {});
    return read;
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#lastRead;
    await this.#parts.thread.stop();
  }

  async #open(path: string, flags: number): Promise<LogDescriptor> {
    const descriptor = Number(await this.#parts.thread.call("open", path, flags));
    return new ThreadDescriptor(this.#parts, descriptor, path);
  }

  #change(name: "rename" | "unlink", ...paths: string[]): Promise<void> {
    const { thread, platform, lock } = this.#parts;
    return retryWhileBusy(async () => {
      lock?.check();
      await thread.call(name, ...paths);
    }, platform);
  }
}

class ThreadDescriptor implements LogDescriptor {
  path: string;
  readonly #parts: Parts;
  /** Unset by a close: descriptors are reused, so a late write would land in another file. */
  #descriptor: number | undefined;

  constructor(parts: Parts, descriptor: number, path: string) {
    this.#parts = parts;
    this.#descriptor = descriptor;
    this.path = path;
    parts.handles.add(this);
  }

  write(write: LogWrite): Promise<void> | undefined {
    const { thread, quickWrites } = this.#parts;
    const quick = quickWrites();
    if (quick?.admits(write) !== true || !thread.isIdle) return this.#writeInThread(write);
    const ended = quick.begin();
    if (!quick.isDiskQuick) return this.#writeInThread(write).then(ended);
    try {
      this.#writeInline(write);
    } catch (error) {
      return Promise.reject(error);
    }
    ended();
    return undefined;
  }

  async #writeInThread(write: LogWrite): Promise<void> {
    const { thread, lock } = this.#parts;
    const descriptor = this.#checkedDescriptor();
    try {
      await thread.write(descriptor, write);
    } catch (error) {
      throw withPath(error, this.path);
    }
    if (write.syncs) lock?.checkAfterSync();
  }

  #writeInline(write: LogWrite): void {
    const { thread, lock } = this.#parts;
    const descriptor = this.#checkedDescriptor();
    try {
      thread.writeInline(descriptor, write);
    } catch (error) {
      throw withPath(error, this.path);
    }
    lock?.checkAfterSync();
  }

  #checkedDescriptor(): number {
    const descriptor = must(this.#descriptor, "a file of the log is used after it was closed");
    this.#parts.lock?.checkAfterPause();
    return descriptor;
  }

  async close(): Promise<void> {
    const descriptor = this.#descriptor;
    this.#descriptor = undefined;
    this.#parts.handles.delete(this);
    if (descriptor !== undefined) await this.#parts.thread.call("close", descriptor);
  }
}
