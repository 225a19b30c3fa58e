/** The real file system, over `node:fs`: one system call per method, and no buffering. */
import { execFileSync } from "node:child_process";
import * as fs from "node:fs";
import { dirname } from "node:path";
import { AssertionError } from "../assert.ts";
import { isError } from "../realm.ts";
import { retryWhileBusy, retryWhileBusySync } from "./busy-file.ts";
import { DirectAppender } from "./direct-appender.ts";
import { errorText, systemErrorCode } from "../errors.ts";
import {
  type FileHandle,
  type FileSystem,
  type LockListener,
  type OpenMode,
  privateModes,
} from "./file-system.ts";
import { lockFolder, type LockOptions } from "./folder-lock.ts";
import { type Logger, silentLogger } from "../logger.ts";

const openFlags = { read: "r", write: "r+", append: "r+", create: "wx+" } as const;

/** Error codes from file systems that cannot sync a directory: VM shares, some network mounts. */
const noDirectorySync: ReadonlySet<string | undefined> = new Set([
  "EINVAL",
  "ENOTSUP",
  "EOPNOTSUPP",
  "ENOSYS",
  "EBADF",
]);

/** An upper bound on the memory page size, and on the block size of local file systems. */
const blockMaxBytes = 65_536;

export class NodeFileSystem implements FileSystem {
  readonly #platform: NodeJS.Platform;
  readonly #logger: Logger;
  readonly #locking: LockOptions;
  /** Whether the warning about unsupported directory sync has been logged. */
  #warned = false;
  /** Caches the fundamental block size for each transfer size. */
  readonly #blockBytes = new Map<number, number>();
  /** The open files, so that their errors have the new name after a rename. */
  readonly #handles = new Set<NodeFileHandle>();

  /** `platform` selects the locking method, for tests. `logger` is warned of missing features. */
  constructor(
    platform: NodeJS.Platform = process.platform,
    logger: Logger = silentLogger,
    locking: LockOptions = {},
  ) {
    this.#locking = locking;
    this.#platform = platform;
    this.#logger = logger;
  }

  openSync(path: string, mode: OpenMode): FileHandle {
    const cached = this.#open(path, openFlags[mode]);
    if (mode !== "append" || this.#platform !== "linux") return cached;
    let direct: FileHandle | undefined;
    try {
      const { O_WRONLY, O_DIRECT } = fs.constants;
      direct = this.#open(path, O_WRONLY | O_DIRECT);
      return new DirectAppender({ cached, direct });
    } catch {
      // No O_DIRECT on this file system, or no spare descriptor: fall back to the page cache.
      direct?.closeSync();
      return cached;
    }
  }

  #open(path: string, flags: fs.OpenMode): NodeFileHandle {
    return new NodeFileHandle(fs.openSync(path, flags, privateModes.file), path, this.#handles);
  }

  listSync(directory: string): string[] {
    return fs.readdirSync(directory).sort();
  }

  existsSync(path: string): boolean {
    return fs.existsSync(path);
  }

  makeDirectorySync(path: string): void {
    // Node's `recursive` option loops forever, with growing memory, in places such as /proc.
    try {
      fs.mkdirSync(path, privateModes.directory);
    } catch (error) {
      if (fs.existsSync(path) && fs.statSync(path).isDirectory()) return;
      const parent = dirname(path);
      if (systemErrorCode(error) !== "ENOENT" || fs.existsSync(parent) || parent === path)
        throw error;
      this.makeDirectorySync(parent);
      fs.mkdirSync(path, privateModes.directory);
    }
  }

  renameSync(from: string, to: string): void {
    retryWhileBusySync(() => fs.renameSync(from, to), this.#platform);
    this.#renamed(from, to);
  }

  async rename(from: string, to: string): Promise<void> {
    await retryWhileBusy(() => fs.promises.rename(from, to), this.#platform);
    this.#renamed(from, to);
  }

  #renamed(from: string, to: string): void {
    for (const handle of this.#handles) if (handle.path === from) handle.path = to;
  }

  unlinkSync(path: string): void {
    retryWhileBusySync(() => fs.unlinkSync(path), this.#platform);
  }

  unlink(path: string): Promise<void> {
    return retryWhileBusy(() => fs.promises.unlink(path), this.#platform);
  }

  syncDirectorySync(path: string): void {
    // Windows cannot sync a directory; NTFS journals directory changes automatically.
    if (this.#platform === "win32") return;
    const descriptor = fs.openSync(path, fs.constants.O_RDONLY | fs.constants.O_DIRECTORY);
    try {
      fs.fsyncSync(descriptor);
    } catch (error) {
      this.#directorySyncFailed(path, error);
    } finally {
      fs.closeSync(descriptor);
    }
  }

  async syncDirectory(path: string): Promise<void> {
    if (this.#platform === "win32") return;
    const handle = await fs.promises.open(path, fs.constants.O_RDONLY | fs.constants.O_DIRECTORY);
    try {
      await handle.sync();
    } catch (error) {
      this.#directorySyncFailed(path, error);
    } finally {
      await handle.close();
    }
  }

  /** Warns once if the file system does not support directory sync. Rethrows any other error. */
  #directorySyncFailed(path: string, error: unknown): void {
    if (!noDirectorySync.has(systemErrorCode(error))) throw withPath(error, path);
    if (this.#warned) return;
    this.#warned = true;
    this.#logger.warn(
      { path, error: errorText(error) },
      "this file system cannot sync directories; new files may be lost in a power failure",
    );
  }

  freeBytesSync(path: string): number {
    const found = fs.statfsSync(path);
    return found.bavail * this.#blockSize(path, found);
  }

  totalBytesSync(path: string): number {
    const found = fs.statfsSync(path);
    return found.blocks * this.#blockSize(path, found);
  }

  /**
   * The unit of statfs block counts, which Node reports from version 24.21 on. Earlier versions
   * report only the transfer size, which is equal on local disks but up to 256 times larger on VM
   * mounts. There the `stat` command is used, with the transfer size as fallback.
   */
  #blockSize(path: string, found: { bsize: number; frsize?: number }): number {
    if (found.frsize !== undefined) return found.frsize;
    const transferBytes = found.bsize;
    if (transferBytes <= blockMaxBytes || this.#platform !== "linux") return transferBytes;
    let bytes = this.#blockBytes.get(transferBytes);
    if (bytes === undefined) {
      bytes = fundamentalBlockBytes(path) ?? transferBytes;
      this.#blockBytes.set(transferBytes, bytes);
    }
    return bytes;
  }

  lock(directory: string, listener?: LockListener): Promise<{ release(): void }> {
    return lockFolder(directory, { ...this.#locking, platform: this.#platform, listener });
  }
}

class NodeFileHandle implements FileHandle {
  path: string;
  readonly #descriptor: number;
  readonly #handles: Set<NodeFileHandle>;
  #open = true;

  /** It is one of `handles` until it is closed. */
  constructor(descriptor: number, path: string, handles: Set<NodeFileHandle>) {
    this.path = path;
    this.#descriptor = descriptor;
    this.#handles = handles.add(this);
  }

  sizeSync(): number {
    this.#mustBeOpen();
    return fs.fstatSync(this.#descriptor).size;
  }

  readSync(target: Uint8Array, position: number): number {
    this.#mustBeOpen();
    let done = 0;
    try {
      while (done < target.length) {
        const length = target.length - done;
        const count = fs.readSync(this.#descriptor, target, done, length, position + done);
        if (count === 0) break;
        done += count;
      }
    } catch (error) {
      throw withPath(error, this.path);
    }
    return done;
  }

  async read(target: Uint8Array, position: number): Promise<number> {
    this.#mustBeOpen();
    let done = 0;
    try {
      while (done < target.length) {
        const count = await readSome(this.#descriptor, target, done, position + done);
        if (count === 0) break;
        done += count;
      }
    } catch (error) {
      throw withPath(error, this.path);
    }
    return done;
  }

  writeSync(bytes: Uint8Array, position: number): void {
    this.#mustBeOpen();
    try {
      for (let done = 0; done < bytes.length;)
        done += fs.writeSync(this.#descriptor, bytes, done, bytes.length - done, position + done);
    } catch (error) {
      throw withPath(error, this.path);
    }
  }

  async write(bytes: Uint8Array, position: number): Promise<void> {
    this.#mustBeOpen();
    try {
      for (let done = 0; done < bytes.length;)
        done += await writeSome(this.#descriptor, bytes, done, position + done);
    } catch (error) {
      throw withPath(error, this.path);
    }
  }

  syncDataSync(): void {
    this.#mustBeOpen();
    try {
      fs.fdatasyncSync(this.#descriptor);
    } catch (error) {
      throw withPath(error, this.path);
    }
  }

  syncData(): Promise<void> {
    this.#mustBeOpen();
    return new Promise((resolve, reject) => {
      fs.fdatasync(this.#descriptor, (error) =>
        error === null ? resolve() : reject(withPath(error, this.path)),
      );
    });
  }

  /** Closing twice is harmless. */
  closeSync(): void {
    if (!this.#open) return;
    this.#open = false;
    this.#handles.delete(this);
    fs.closeSync(this.#descriptor);
  }

  /** Descriptors are reused, so a late write would land in another file. */
  #mustBeOpen(): void {
    if (!this.#open) throw new AssertionError(`file "${this.path}" is used after it was closed`);
  }
}

/** Appends the path to a system error's message. Node omits it for calls on a descriptor. */
function withPath(error: unknown, path: string): unknown {
  if (isError(error) && systemErrorCode(error) !== undefined && !("path" in error))
    error.message += ` '${path}'`;
  return error;
}

/** Runs `stat` from coreutils or BusyBox. */
function fundamentalBlockBytes(path: string): number | undefined {
  try {
    const output = execFileSync("stat", ["-f", "-c", "%S", path], {
      encoding: "utf8",
      timeout: 5_000,
      stdio: ["ignore", "pipe", "ignore"],
    });
    const bytes = Number(output);
    return Number.isSafeInteger(bytes) && bytes > 0 ? bytes : undefined;
  } catch {
    return undefined;
  }
}

function readSome(
  descriptor: number,
  target: Uint8Array,
  offset: number,
  position: number,
): Promise<number> {
  return new Promise((resolve, reject) => {
    fs.read(descriptor, target, offset, target.length - offset, position, (error, count) =>
      error === null ? resolve(count) : reject(error),
    );
  });
}

function writeSome(
  descriptor: number,
  bytes: Uint8Array,
  offset: number,
  position: number,
): Promise<number> {
  return new Promise((resolve, reject) => {
    fs.write(descriptor, bytes, offset, bytes.length - offset, position, (error, count) =>
      error === null ? resolve(count) : reject(error),
    );
  });
}
