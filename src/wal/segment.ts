/** Segment files: their names, and a window for reading one sequentially. */
import { assert } from "../base/assert.ts";
import type { FileHandle, FileSystem } from "../base/files/file-system.ts";

/** A segment of the log that is in use. */
export interface Segment {
  readonly id: number;
  readonly path: string;
  /** The size in bytes, according to the segment's header. */
  readonly length: number;
  /** Whether the segment's first batch is intact, so that it can become the oldest segment. */
  readonly canBegin: boolean;
  /** The handle for reading entries. Writes use another handle, so that both may overlap. */
  readonly reader: FileHandle;
}

const segmentName = /^([0-9a-f]{16})\.wal$/;
const spareName = /^spare-([1-9][0-9]{0,8})(\.tmp)?$/;

export function segmentFile(id: number): string {
  return `${id.toString(16).padStart(16, "0")}.wal`;
}

export function pathOf(directory: string, file: string): string {
  return `${directory}/${file}`;
}

export function sizeOf(files: FileSystem, path: string): number {
  const handle = files.openSync(path, "read");
  try {
    return handle.sizeSync();
  } finally {
    handle.closeSync();
  }
}

/** The files in a log's directory. */
export interface DirectoryListing {
  /** The ids of the segments, in ascending order. */
  readonly segments: readonly number[];
  /** Names of spare segments, finished and unfinished. */
  readonly spares: readonly string[];
}

/** Lists the log's files without opening them. A missing directory counts as empty. */
export function listLog(files: FileSystem, directory: string): DirectoryListing {
  const segments: number[] = [];
  const spares: string[] = [];
  const names = files.existsSync(directory) ? files.listSync(directory) : [];
  for (const name of names) {
    const digits = segmentName.exec(name)?.[1];
    if (digits !== undefined) segments.push(Number.parseInt(digits, 16));
    else if (spareName.test(name)) spares.push(name);
  }
  segments.sort((a, b) => a - b);
  return { segments, spares };
}

/** Parses the number in a spare's name. Numbers are assigned in ascending order, so are unique. */
export function spareNumber(name: string): number {
  return Number(spareName.exec(name)?.[1] ?? 0);
}

const windowBytes = 1_048_576;

/** Reads a file mostly sequentially, through a buffer that grows to the largest requested range. */
export class FileWindow {
  readonly #handle: Pick<FileHandle, "readSync">;
  /** The offset beyond which nothing is read. */
  readonly #limit: number;
  #memory = Buffer.alloc(0);
  #start = 0;
  #filled = 0;

  constructor(handle: Pick<FileHandle, "readSync">, limitBytes: number) {
    this.#handle = handle;
    this.#limit = limitBytes;
  }

  /** `bytes` bytes from `position`, or fewer at the file's end. Valid until the next call. */
  view(position: number, bytes: number): Buffer {
    assert(position >= 0, "a position must not be negative");
    const end = Math.min(position + bytes, this.#limit);
    if (position >= end) return this.#memory.subarray(0, 0);
    if (position < this.#start || end > this.#start + this.#filled) {
      const wanted = Math.min(Math.max(end - position, windowBytes), this.#limit - position);
      if (this.#memory.length < wanted) this.#memory = Buffer.allocUnsafe(wanted);
      this.#start = position;
      this.#filled = this.#handle.readSync(this.#memory.subarray(0, wanted), position);
    }
    const from = position - this.#start;
    return this.#memory.subarray(from, Math.min(from + end - position, this.#filled));
  }
}
