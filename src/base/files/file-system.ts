/**
 * Files for all code below the surfaces. `NodeFileSystem` is the real implementation. The
 * simulator's disk separates written from synced data, and loses, tears and damages it.
 *
 * Durability: written bytes survive a power loss only after a sync of the file. A created, renamed
 * or removed name survives only after `syncDirectorySync` of its directory. Each unsynced 512-byte
 * sector may survive or not, independently.
 *
 * System errors are thrown unchanged (`code` = ENOENT, ENOSPC, EIO, …) for the caller to handle.
 */
export interface FileSystem {
  openSync(path: string, mode: OpenMode): FileHandle;
  /** Names in a directory, sorted. */
  listSync(directory: string): string[];
  existsSync(path: string): boolean;
  /** Makes a directory and its parents; nothing happens if it is there. */
  makeDirectorySync(path: string): void;
  /** Replaces `to` in one step if it exists. */
  renameSync(from: string, to: string): void;
  /** As `renameSync`, off the event loop: where the journal is busy a rename waits for it. */
  rename(from: string, to: string): Promise<void>;
  unlinkSync(path: string): void;
  /** As `unlinkSync`, off the event loop: to free a large file takes milliseconds. */
  unlink(path: string): Promise<void>;
  syncDirectorySync(path: string): void;
  syncDirectory(path: string): Promise<void>;
  /** Bytes that a process without privileges can still write on the disk that holds `path`. */
  freeBytesSync(path: string): number;
  /** Size of that disk in bytes, with all that is on it. */
  totalBytesSync(path: string): number;
  /**
   * Locks the directory for this process, until release or any kind of exit. Throws TrubaError
   * DATALOCKED if another process holds it.
   */
  lock(directory: string, listener?: LockListener): Promise<{ release(): void }>;
}

/**
 * For `create` the file must not exist; for the others it must. All modes can read. `append` is for
 * the only writer of a log: a write may zero the bytes behind it, up to the end of its 4 KiB page.
 */
export type OpenMode = "read" | "write" | "append" | "create";

/** Receives the events of a lock. */
export interface LockListener {
  /** A message for the operator while the lock is being acquired. */
  note(text: string): void;
  /** Another machine has taken the directory: nothing may be written any more. */
  lost(error: Error): void;
}

/**
 * An open file. All positions and lengths are bytes. No two calls on one handle may overlap in
 * time, except reads with reads. A buffer handed over belongs to the file system until the call
 * returns or its promise settles.
 */
export interface FileHandle {
  sizeSync(): number;
  /** Fills `target` from `position`. Returns the count, which is short only at the file's end. */
  readSync(target: Uint8Array, position: number): number;
  read(target: Uint8Array, position: number): Promise<number>;
  /** Writes all of `bytes`, or throws. */
  writeSync(bytes: Uint8Array, position: number): void;
  write(bytes: Uint8Array, position: number): Promise<void>;
  /** Makes data and needed metadata durable (fdatasync). After a failure the handle is useless. */
  syncDataSync(): void;
  syncData(): Promise<void>;
  closeSync(): void;
}
