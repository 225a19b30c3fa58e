/**
 * A disk in memory, as seen by one process. It distinguishes written from synced data, and loses,
 * tears and damages data as disks do. It is the process's file system, and has controls for tests:
 *
 *     failAfter / onOperation      cut the power at a chosen write, sync or directory change
 *     crash / kill, then restart   end the process with or without power loss, start the next one
 *     clone                        the disk as it is now, to crash it in many ways
 *     fail, capacityBytes          errors of the operating system
 *     flipBit, overwrite, truncateFile, loseFile        damage to data at rest
 *
 * After a death the old process's calls fail until `restart`. After that they would write to its
 * successor's disk: let the old process end first, or continue with a clone.
 */
import { posix } from "node:path";
import { assert } from "../src/base/assert.ts";
import type { Clock } from "../src/base/time/clock.ts";
import { TrubaError } from "../src/base/errors.ts";
import type {
  DirectoryLock,
  FileHandle,
  FileSystem,
  Inode,
  LogDisk,
  OpenMode,
} from "../src/base/files/file-system.ts";
import type { Random } from "../src/base/random.ts";
import { losePower, visitSectors } from "./crash-chooser.ts";
import type { CrashChooser, SectorWrite } from "./crash-chooser.ts";
import { DiskError, PowerLossError } from "./disk-error.ts";
import type { DiskFile } from "./disk-file.ts";
import { DiskFaults, changingKinds } from "./disk-faults.ts";
import type { Fault, Operation } from "./disk-faults.ts";
import { NameTree } from "./name-tree.ts";
import { SimulatedFileHandle } from "./simulated-file-handle.ts";
import type { DiskAccess } from "./simulated-file-handle.ts";
import type { SimulatedClock } from "./simulated-clock.ts";
import { SimulatedLogDisk } from "./simulated-log-disk.ts";

/** The clock of the process that uses the disk. Blocking calls advance it. */
export interface DiskClock extends Clock {
  elapse(ms: number): void;
}

export interface SimulatedFileSystemOptions<Time extends DiskClock = SimulatedClock> {
  readonly clock: Time;
  /** Size of the disk. The sum of the sizes of its files counts, holes included. Default 2^40. */
  readonly capacityBytes?: number;
  /** An operation's duration in ms, default 0. A synchronous one moves the clock by it. */
  readonly latencyMs?: (operation: Operation) => number;
  /** Default: a log is written in whole pages, as on Linux. `false`: through the cache. */
  readonly directWrites?: boolean;
  /** Directories that are there, durably, from the start. */
  readonly directories?: readonly string[];
}

export class SimulatedFileSystem implements FileSystem {
  /** May be changed at any time, to fill the disk or to make room. */
  capacityBytes: number;
  /**
   * Called before each operation that changes the disk. A `PowerLossError` that it throws ends the
   * process there, without the operation; any other error is the outcome of the call.
   */
  onOperation: ((operation: Operation) => void) | undefined;
  /** That of every directory. A clone keeps it, as a snapshot of the disk does. */
  inode: Inode = { number: "2", birthMs: 1 };
  readonly #options: SimulatedFileSystemOptions<DiskClock>;
  readonly #clock: DiskClock;
  readonly #faults = new DiskFaults();
  readonly #handles = new Set<SimulatedFileHandle>();
  readonly #locks = new Map<string, symbol>();
  /** By directory: `DirectoryLock.newSinceMs`, which outlasts its lock. */
  readonly #newSinceMs = new Map<string, number | undefined>();
  #tree: NameTree;
  #sequence: number;
  /**
   * `powerless`: the power failed during an operation, and `crash` or `kill` has not been called
   * yet.
   */
  #state: "alive" | "powerless" | "ended" = "alive";
  /** Incremented on each death, so that in-flight calls can detect it. */
  #incarnation = 0;
  #operations = 0;
  #allowed = Infinity;

  constructor(
    options: SimulatedFileSystemOptions<DiskClock>,
    disk: { tree: NameTree; sequence: number } = { tree: new NameTree(), sequence: 0 },
  ) {
    this.#options = options;
    this.#clock = options.clock;
    this.#tree = disk.tree;
    this.#sequence = disk.sequence;
    this.capacityBytes = options.capacityBytes ?? 2 ** 40;
    const directories = options.directories ?? [];
    for (const path of directories) this.#tree.makeDirectory(path);
    if (directories.length > 0) this.#tree.syncAll();
  }

  openSync(path: string, mode: OpenMode): FileHandle {
    const operation: Operation = { kind: mode === "create" ? "create" : "open", path };
    const file = this.#run(operation, () => {
      if (mode !== "create") return this.#tree.file(path, "open");
      // Creating a file needs space too, but EEXIST takes precedence.
      if (this.#tree.find(path) === undefined && this.#freeBytes() === 0) {
        throw new DiskError("ENOSPC", "open", path);
      }
      return this.#tree.createFile(posix.resolve("/", path));
    });
    const handle = new SimulatedFileHandle(file, mode !== "read", this.#access());
    this.#handles.add(handle);
    return handle;
  }

  async openLogDisk(): Promise<LogDisk> {
    return new SimulatedLogDisk(this, this.#options.directWrites !== false);
  }

  listSync(directory: string): string[] {
    return this.#run({ kind: "list", path: directory }, () =>
      [...this.#tree.directory(directory, "scandir").entries.keys()].sort(),
    );
  }

  existsSync(path: string): boolean {
    this.#mustBeAlive("exists");
    return this.#tree.find(path) !== undefined;
  }

  makeDirectorySync(path: string): void {
    this.#run({ kind: "makeDirectory", path }, () => this.#tree.makeDirectory(path));
  }

  renameSync(from: string, to: string): void {
    this.#run({ kind: "rename", path: to }, () =>
      this.#tree.rename(posix.resolve("/", from), posix.resolve("/", to)),
    );
  }

  async rename(from: string, to: string): Promise<void> {
    await this.#later({ kind: "rename", path: to }, () => this.renameSync(from, to));
  }

  unlinkSync(path: string): void {
    const operation: Operation = { kind: "unlink", path };
    this.#elapse(operation);
    this.#run(operation, () => this.#tree.unlink(path));
  }

  async unlink(path: string): Promise<void> {
    const operation: Operation = { kind: "unlink", path };
    await this.#later(operation, () => this.#run(operation, () => this.#tree.unlink(path)));
  }

  removeDirectorySync(path: string): void {
    this.#run({ kind: "unlink", path }, () => this.#tree.removeDirectory(path));
  }

  syncDirectorySync(path: string): void {
    const operation: Operation = { kind: "syncDirectory", path };
    this.#elapse(operation);
    this.#run(operation, () => this.#tree.syncDirectory(path));
  }

  async syncDirectory(path: string): Promise<void> {
    const operation: Operation = { kind: "syncDirectory", path };
    await this.#later(operation, () => this.#run(operation, () => this.#tree.syncDirectory(path)));
  }

  freeBytesSync(path: string): number {
    this.#mustBeAlive("statfs");
    if (this.#tree.find(path) === undefined) throw new DiskError("ENOENT", "statfs", path);
    return this.#freeBytes();
  }

  totalBytesSync(path: string): number {
    this.freeBytesSync(path);
    return this.capacityBytes;
  }

  inodeSync(): Inode {
    return this.inode;
  }

  async lock(directory: string): Promise<DirectoryLock> {
    const path = posix.resolve("/", directory);
    return this.#later({ kind: "open", path }, () => {
      this.#tree.directory(path, "realpath");
      if (this.#locks.has(path)) {
        const text = `data directory "${directory}" is in use by another process`;
        throw new TrubaError("DATALOCKED", text);
      }
      const holder = Symbol("holder of a lock");
      this.#locks.set(path, holder);
      const notes = this.#newSinceMs;
      return {
        get newSinceMs() {
          return notes.get(path);
        },
        set newSinceMs(sinceMs) {
          notes.set(path, sinceMs);
        },
        release: () => {
          if (this.#locks.get(path) === holder) this.#locks.delete(path);
        },
      };
    });
  }

  // Controls for tests.

  /** Operations so far that changed the disk or its durability. */
  get operations(): number {
    return this.#operations;
  }

  /** False from `crash`, `kill` or a fired `failAfter` until `restart`. */
  get alive(): boolean {
    return this.#state === "alive";
  }

  /**
   * Lets the next `operations` operations succeed, and cuts the power during the following one. A
   * write or directory change is then applied but unsynced, for `crash` to decide; a sync makes
   * nothing durable. That call and all later ones throw `PowerLossError`.
   */
  failAfter(operations: number): void {
    this.#allowed = operations;
  }

  /** Power loss: only the chosen unsynced writes survive. Open files and locks are gone. */
  crash(choose: Random | CrashChooser): void {
    this.#die();
    losePower(this.#tree, choose);
  }

  /** Ends only the process: unsynced writes stay visible, and still are not durable. */
  kill(): void {
    this.#die();
  }

  /** The next process begins, with nothing open and nothing locked. */
  restart(): void {
    assert(this.#state === "ended", "restart comes after crash or kill");
    this.#state = "alive";
    this.#allowed = Infinity;
  }

  /**
   * Copies the disk, including unsynced writes, for a live process with no open files, locks,
   * faults or hooks. The contents are copy-on-write, so this is cheap. `changes` can move the copy to
   * another clock.
   */
  clone(changes: Partial<SimulatedFileSystemOptions> = {}): SimulatedFileSystem {
    const disk = { tree: this.#tree.clone(), sequence: this.#sequence };
    const options = { ...this.#options, capacityBytes: this.capacityBytes, directories: [] };
    const clone = new SimulatedFileSystem({ ...options, ...changes }, disk);
    clone.inode = this.inode;
    return clone;
  }

  /** The sectors that a power loss would offer its chooser now, in order. */
  unsyncedSectors(): SectorWrite[] {
    const sectors: SectorWrite[] = [];
    visitSectors(this.#tree.files(), (_file, _write, sector) => sectors.push(sector));
    return sectors;
  }

  /** The directory changes that a power loss would offer its chooser now, in order. */
  unsyncedNames(): { readonly kind: string; readonly path: string }[] {
    return this.#tree.changes.map(({ kind, path }) => ({ kind, path }));
  }

  /** Makes calls fail. A failed sync makes its writes clean and not durable, as on Linux. */
  fail(fault: Fault): void {
    this.#faults.plant(fault);
  }

  /** Removes all faults injected by `fail`. */
  clearFaults(): void {
    this.#faults.clear();
  }

  /** A file's bytes as a process sees them. Also works after the process has died. */
  contents(path: string): Uint8Array {
    const file = this.#tree.file(path, "open");
    const bytes = new Uint8Array(file.size);
    file.read(bytes, 0);
    return bytes;
  }

  /** The sorted paths of all files. Also works after the process has died. */
  paths(): string[] {
    const found: string[] = [];
    const walk = (path: string): void => {
      for (const [name, node] of this.#tree.directory(path, "scandir").entries) {
        if (node.kind === "file") found.push(posix.join(path, name));
        else walk(posix.join(path, name));
      }
    };
    walk("/");
    return found.sort();
  }

  /** Flips one bit. `bit` is 0 (lowest) to 7. */
  flipBit(path: string, byteOffset: number, bit: number): void {
    const byte = new Uint8Array(1);
    const count = this.#tree.file(path, "open").read(byte, byteOffset);
    assert(count === 1, `the bit to flip is past the end of "${path}"`);
    byte[0] = (byte[0] ?? 0) ^ (1 << bit);
    this.overwrite(path, byteOffset, byte);
  }

  /** Durably overwrites bytes, as a media fault would. */
  overwrite(path: string, byteOffset: number, bytes: Uint8Array): void {
    this.#tree.file(path, "open").damage((content) => content.write(bytes, byteOffset));
  }

  /** Durably truncates a file. */
  truncateFile(path: string, sizeBytes: number): void {
    this.#tree.file(path, "open").damage((content) => content.truncate(sizeBytes));
  }

  /** Makes a file disappear without an unlink, as disk damage would. */
  loseFile(path: string): void {
    this.#tree.file(path, "open");
    this.#tree.loseName(path);
  }

  /** Pages of 4 KiB that the disk takes in memory, shared ones counted each time. */
  get storedPages(): number {
    return this.#tree.files().reduce((sum, file) => sum + file.storedPages, 0);
  }

  #access(): DiskAccess {
    const incarnation = this.#incarnation;
    return {
      mustBeAlive: () => {
        if (incarnation !== this.#incarnation)
          throw new PowerLossError("a file that it had opened is used");
        this.#mustBeAlive("a file is used");
      },
      run: <T>(operation: Operation, effect: () => T) => this.#run(operation, effect),
      latencyMs: (operation) => this.#latencyMs(operation),
      elapse: (operation, ms) => this.#elapse(operation, ms),
      later: (operation, finish, ms) => this.#later(operation, finish, ms),
      write: (file: DiskFile, bytes: Uint8Array, position: number) =>
        this.#write(file, bytes, position),
      lastSequence: () => this.#sequence,
      closed: (handle: SimulatedFileHandle) => void this.#handles.delete(handle),
    };
  }

  #run<T>(operation: Operation, effect: () => T): T {
    const { kind, path } = operation;
    this.#mustBeAlive(`${kind} '${path}'`);
    const code = this.#faults.take(operation);
    if (code !== undefined) throw new DiskError(code, kind, path);
    if (!changingKinds.has(kind)) return effect();
    this.#count(operation);
    if (this.#allowed-- > 0) return effect();
    this.#state = "powerless";
    if (kind !== "sync" && kind !== "syncDirectory") effect();
    throw new PowerLossError(`${kind} '${path}'`);
  }

  #count(operation: Operation): void {
    this.#operations++;
    try {
      this.onOperation?.(operation);
    } catch (error) {
      if (error instanceof PowerLossError) this.#state = "powerless";
      throw error;
    }
  }

  /** Writes as much as fits on the disk, then throws ENOSPC if that was not all. */
  #write(file: DiskFile, bytes: Uint8Array, position: number): void {
    const end = position + bytes.length;
    const room = end <= file.size ? Infinity : this.#freeBytes();
    const length = Math.max(0, Math.min(bytes.length, file.size + room - position));
    file.write(bytes.subarray(0, length), position, ++this.#sequence);
    if (length < bytes.length) throw new DiskError("ENOSPC", "write", file.path);
  }

  #freeBytes(): number {
    const files = new Set(this.#tree.visibleFiles());
    for (const { file } of this.#handles) files.add(file);
    let sum = 0;
    for (const file of files) sum += file.size;
    return Math.max(0, this.capacityBytes - sum);
  }

  #latencyMs(operation: Operation): number {
    return this.#options.latencyMs?.(operation) ?? 0;
  }

  #elapse(operation: Operation, ms?: number): void {
    this.#mustBeAlive(operation.kind);
    const latency = ms ?? this.#latencyMs(operation);
    if (latency > 0) this.#clock.elapse(latency);
  }

  #later<T>(operation: Operation, finish: () => T, ms?: number): Promise<T> {
    this.#mustBeAlive(operation.kind);
    const incarnation = this.#incarnation;
    const latency = ms ?? this.#latencyMs(operation);
    return new Promise((resolve, reject) => {
      const done = (): void => {
        try {
          if (incarnation !== this.#incarnation) throw new PowerLossError(operation.kind);
          this.#mustBeAlive(operation.kind);
          resolve(finish());
        } catch (error) {
          reject(error);
        }
      };
      if (latency > 0) this.#clock.after(latency, done);
      else this.#clock.soon(done);
    });
  }

  #mustBeAlive(call: string): void {
    if (this.#state !== "alive") throw new PowerLossError(call);
  }

  #die(): void {
    this.#state = "ended";
    this.#incarnation++;
    this.#handles.clear();
    this.#locks.clear();
  }
}
