/**
 * The real file system, over `node:fs`, without buffering. In a directory that it has locked, it
 * enforces the invariant of ownership/owned-directory.ts.
 */
import { execFileSync } from "node:child_process";
import * as fs from "node:fs";
import { dirname } from "node:path";
import { retryWhileBusy, retryWhileBusySync } from "./busy-file.ts";
import { errorText, systemErrorCode } from "../errors.ts";
import {
  type FileHandle,
  type FileSystem,
  type Inode,
  type LockListener,
  type LogDisk,
  type OpenMode,
  privateModes,
} from "./file-system.ts";
import { type Logger, silentLogger } from "../logger.ts";
import { NodeFileHandle, withPath } from "./node-file-handle.ts";
import { type LockOptions, OwnedDirectory } from "../ownership/owned-directory.ts";
import { present } from "../present.ts";
import { LogThread } from "./log-thread.ts";
import { PlainLogDisk } from "./plain-log-disk.ts";
import type { QuickWrites } from "./quick-writes.ts";
import { ThreadLogDisk } from "./thread-log-disk.ts";

const openFlags = { read: "r", write: "r+", create: "wx+" } as const;

/** Error codes from file systems that cannot sync a directory: VM shares, some network mounts. */
export const noDirectorySync: ReadonlySet<string | undefined> = new Set([
  "EINVAL",
  "ENOTSUP",
  "EOPNOTSUPP",
  "ENOSYS",
  "EBADF",
]);

/** Linux's types of file systems that may number a directory anew at each mount. */
const changingInodes: ReadonlySet<number> = new Set(
  Object.values({
    overlay: 0x794c7630,
    fuse: 0x65735546,
    "9p": 0x01021997,
    fat: 0x4d44,
    exfat: 0x2011bab0,
    cifs: 0xff534d42,
    smb2: 0xfe534d42,
    vboxsf: 0x786f4256,
  }),
);

/** An upper bound on the memory page size, and on the block size of local file systems. */
const blockMaxBytes = 65_536;

export class NodeFileSystem implements FileSystem {
  /** Returns an object while the log may block the event loop with quick syncs. */
  quickWrites = (): QuickWrites | undefined => undefined;
  readonly #platform: NodeJS.Platform;
  readonly #logger: Logger;
  readonly #locking: LockOptions;
  /** Whether the warning about unsupported directory sync has been logged. */
  #warned = false;
  /** Caches the fundamental block size for each transfer size. */
  readonly #blockBytes = new Map<number, number>();
  /** The open files, so that their errors have the new name after a rename. */
  readonly #handles = new Set<{ path: string }>();
  /** The latest lock of each directory. One that has ended stays, and refuses late changes. */
  readonly #owned = new Map<string, OwnedDirectory>();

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
    if (mode === "read") this.lockOf(path)?.checkInode();
    else this.lockOf(path)?.check();
    const descriptor = fs.openSync(path, openFlags[mode], privateModes.file);
    return new NodeFileHandle(descriptor, path, this.#handles, this.lockOf(path));
  }

  async openLogDisk(directory: string): Promise<LogDisk> {
    try {
      return new ThreadLogDisk({
        thread: await LogThread.start(),
        files: this,
        platform: this.#platform,
        lock: this.lockOf(directory),
        quickWrites: () => this.quickWrites(),
        handles: this.#handles,
        onRenamed: (from, to) => this.#renamed(from, to),
        onDirectorySyncFailed: (path, error) => this.#directorySyncFailed(path, error),
      });
    } catch (error) {
      const text = "cannot start a thread for the log; its writes share Node's thread pool";
      this.#logger.info({ directory, error: errorText(error) }, text);
      return new PlainLogDisk(this, "pool");
    }
  }

  listSync(directory: string): string[] {
    return fs.readdirSync(directory).sort();
  }

  existsSync(path: string): boolean {
    return fs.existsSync(path);
  }

  makeDirectorySync(path: string): void {
    this.lockOf(dirname(path))?.check();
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
    this.lockOf(from)?.check();
    retryWhileBusySync(() => fs.renameSync(from, to), this.#platform);
    this.#renamed(from, to);
  }

  async rename(from: string, to: string): Promise<void> {
    this.lockOf(from)?.check();
    await retryWhileBusy(() => fs.promises.rename(from, to), this.#platform);
    this.#renamed(from, to);
  }

  #renamed(from: string, to: string): void {
    for (const handle of this.#handles) if (handle.path === from) handle.path = to;
  }

  unlinkSync(path: string): void {
    this.lockOf(path)?.check();
    retryWhileBusySync(() => fs.unlinkSync(path), this.#platform);
  }

  async unlink(path: string): Promise<void> {
    this.lockOf(path)?.check();
    await retryWhileBusy(() => fs.promises.unlink(path), this.#platform);
  }

  removeDirectorySync(path: string): void {
    this.lockOf(path)?.check();
    retryWhileBusySync(() => fs.rmdirSync(path), this.#platform);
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
    this.lockOf(path)?.checkInode();
    const found = fs.statfsSync(path);
    return found.blocks === 0 ? Infinity : found.bavail * this.#blockSize(path, found);
  }

  totalBytesSync(path: string): number {
    const found = fs.statfsSync(path);
    return found.blocks === 0 ? Infinity : found.blocks * this.#blockSize(path, found);
  }

  /**
   * The unit of statfs block counts, which not every runtime reports. The others report only the
   * transfer size, which is equal on local disks but up to 256 times larger on VM mounts.
   * There the `stat` command is used, with the transfer size as fallback.
   */
  #blockSize(path: string, found: { bsize: number; frsize?: number }): number {
    if (found.frsize !== undefined) return found.frsize;
    const transferBytes = found.bsize;
    if (transferBytes <= blockMaxBytes || this.#platform !== "linux") return transferBytes;
    return this.#blockBytes.getOrInsertComputed(
      transferBytes,
      () => fundamentalBlockBytes(path) ?? transferBytes,
    );
  }

  inodeSync(directory: string): Inode {
    const { ino, birthtimeMs, birthtimeNs, ctimeNs } = fs.statSync(directory, { bigint: true });
    const mayChange = changingInodes.has(fs.statfsSync(directory).type >>> 0);
    // Where the system has no birth time, Node reports 0 or the time of the last change.
    const hasBirth = birthtimeNs > 0n && birthtimeNs !== ctimeNs;
    return present({
      number: ino === 0n || mayChange ? undefined : String(ino),
      birthMs: hasBirth ? Number(birthtimeMs) : undefined,
    });
  }

  async lock(directory: string, listener?: LockListener): Promise<OwnedDirectory> {
    const options = { ...this.#locking, platform: this.#platform, listener };
    const owned = await OwnedDirectory.take(directory, options);
    this.#owned.set(directory, owned);
    return owned;
  }

  /** The lock on `path`, or on a directory above it. Paths are compared as they were given. */
  lockOf(path: string): OwnedDirectory | undefined {
    for (const [directory, owned] of this.#owned)
      if (path.startsWith(directory) && (path[directory.length] ?? "/") === "/") return owned;
    return undefined;
  }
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
