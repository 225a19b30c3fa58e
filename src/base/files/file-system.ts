/**
 * The file system interface that all storage code uses. `NodeFileSystem` is the real
 * implementation. The simulator's disk tracks written and synced data separately, and can lose,
 * tear and corrupt it.
 *
 * Durability: written bytes survive a power loss only after a sync of the file. A created, renamed
 * or removed name survives only after `syncDirectorySync` of its directory. Each unsynced 512-byte
 * sector may survive or not, independently.
 *
 * System errors are thrown unchanged (`code` = ENOENT, ENOSPC, EIO, …) for the caller to handle.
 */
import type { LogFile } from "./log-file.ts";

export interface FileSystem {
  openSync(path: string, mode: OpenMode): FileHandle;
  /** Names in a directory, sorted. */
  listSync(directory: string): string[];
  existsSync(path: string): boolean;
  /** Creates a directory and its parents, private to their owner. Does nothing if it exists. */
  makeDirectorySync(path: string): void;
  /** Atomically replaces `to` if it exists. */
  renameSync(from: string, to: string): void;
  /** Like `renameSync`, but off the event loop: a rename may wait for the file system's journal. */
  rename(from: string, to: string): Promise<void>;
  unlinkSync(path: string): void;
  /** Like `unlinkSync`, but off the event loop: freeing a large file takes milliseconds. */
  unlink(path: string): Promise<void>;
  /** The directory must be empty. */
  removeDirectorySync(path: string): void;
  syncDirectorySync(path: string): void;
  syncDirectory(path: string): Promise<void>;
  /** Free bytes available to an unprivileged process on the disk that holds `path`. */
  freeBytesSync(path: string): number;
  /** Total size in bytes of the disk that holds `path`. Both sizes are Infinity if it reports none. */
  totalBytesSync(path: string): number;
  /** What tells a directory from its copies, as far as the file system keeps it. */
  inodeSync?(directory: string): Inode;
  /**
   * Locks the directory until it is released or this process exits in any way. Throws TrubaError
   * DATALOCKED if another process holds the lock.
   */
  lock(directory: string, listener?: LockListener): Promise<DirectoryLock>;
  /** For the log in `directory`, which must close it. */
  openLogDisk(directory: string): Promise<LogDisk>;
}

/** A field is absent if it may change while the directory stays. Device numbers always may. */
export interface Inode {
  readonly number?: string;
  readonly birthMs?: number;
}

/** The operations that a commit may have to wait for. They follow the rules of {@link FileSystem}. */
export interface LogDisk extends Pick<FileSystem, "rename" | "unlink" | "syncDirectory"> {
  /**
   * Where they run: on a `thread` of their own, or in Node's `pool` if none can be started. Files in
   * memory are written on the event loop (`sync`).
   */
  readonly mode: "sync" | "pool" | "thread";
  /** Opens an existing file for its sole writer, which continues at `position`. */
  open(path: string, position: number): Promise<LogFile>;
  /**
   * Like `FileHandle.read`, on the log's thread: it does not wait for Node's pool, but commits wait
   * for it. Returns `undefined` after `close`.
   */
  maybeRead?(path: string, target: Uint8Array, position: number): Promise<number> | undefined;
  /** Its files must have been closed. */
  close(): Promise<void>;
}

export interface DirectoryLock {
  /**
   * Since when only processes of this version have used the directory, in wall time. It passes from
   * each owner to the next one of the same version, and is lost otherwise. It is not synced.
   */
  newSinceMs?: number | undefined;
  release(): void;
}

/** For `create` the file must not exist; for the other modes it must. All modes can read. */
export type OpenMode = "read" | "write" | "create";

/**
 * The permissions of new files and directories. Each file is private itself, because an operator
 * may have created the data directory with access for everyone.
 */
export const privateModes = { file: 0o600, directory: 0o700 } as const;

/** Receives the events of a lock. */
export interface LockListener {
  /** A message for the operator while the lock is being acquired. */
  note(text: string): void;
  /** The directory was deleted, replaced or taken over. Every change to it fails from now on. */
  lost(error: Error): void;
}

/**
 * An open file. All positions and lengths are in bytes. Calls on one handle must not overlap in
 * time, except that reads may overlap with reads. A buffer passed in belongs to the file system
 * until the call returns or its promise settles.
 */
export interface FileHandle {
  sizeSync(): number;
  /** Reads into `target` from `position`. Returns the byte count, which is short only at EOF. */
  readSync(target: Uint8Array, position: number): number;
  read(target: Uint8Array, position: number): Promise<number>;
  /** Writes all of `bytes`, or throws. */
  writeSync(bytes: Uint8Array, position: number): void;
  write(bytes: Uint8Array, position: number): Promise<void>;
  /** Makes the data durable (fdatasync). The handle must not be used after a failure. */
  syncDataSync(): void;
  syncData(): Promise<void>;
  closeSync(): void;
}
