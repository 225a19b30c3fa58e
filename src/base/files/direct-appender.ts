/**
 * Appends to a file, bypassing the page cache (O_DIRECT), which shortens each sync. Direct
 * writes are whole pages, so each repeats the last page's earlier bytes and ends in zeros:
 *
 *     | earlier bytes | new bytes ..|...............|..... | zeros |
 *     page                          page            page
 *
 * Durability still comes from the sync. If the system refuses a direct write, the cache is used.
 */
import { roundUp } from "../bytes.ts";
import { systemErrorCode } from "../errors.ts";
import type { FileHandle } from "./file-system.ts";

const pageBytes = 4_096;
/** Longer writes are split into pieces of this size. */
const pieceMaxBytes = 4_194_304;

export class DirectAppender implements FileHandle {
  readonly #cached: FileHandle;
  readonly #direct: FileHandle;
  /** The write buffer. It starts with the page that contains `#end`, zeroed from `#end` on. */
  readonly #buffer = alignedBytes(pieceMaxBytes);
  /** Most writes fit in one page, and reuse this view. */
  readonly #firstPage = this.#buffer.subarray(0, pageBytes);
  /** The end of the last whole page when the file was opened. */
  readonly #pagesEnd: number;
  #isUnsupported = false;
  /** The offset at which the last write ended; -1 while the buffer may differ from the file. */
  #end = -1;
  /** The number of buffer bytes that hold content. */
  #filled = 0;

  /** Takes two handles of the same file. Closing the appender closes both. */
  constructor(handles: { cached: FileHandle; direct: FileHandle }) {
    this.#cached = handles.cached;
    this.#direct = handles.direct;
    const size = this.sizeSync();
    this.#pagesEnd = size - (size % pageBytes);
  }

  sizeSync(): number {
    return this.#cached.sizeSync();
  }

  readSync(target: Uint8Array, position: number): number {
    return this.#cached.readSync(target, position);
  }

  read(target: Uint8Array, position: number): Promise<number> {
    return this.#cached.read(target, position);
  }

  writeSync(bytes: Uint8Array, position: number): void {
    const end = position + bytes.length;
    try {
      for (let at = position; at < end && this.#isDirect(end); at = this.#written(at))
        this.#direct.writeSync(this.#pages(bytes, at - position, at), at - (at % pageBytes));
    } catch (error) {
      this.#fallBackOrThrow(error);
    }
    if (this.#isDirect(end)) return;
    this.#end = -1;
    this.#cached.writeSync(bytes, position);
  }

  async write(bytes: Uint8Array, position: number): Promise<void> {
    const end = position + bytes.length;
    try {
      for (let at = position; at < end && this.#isDirect(end); at = this.#written(at))
        await this.#direct.write(this.#pages(bytes, at - position, at), at - (at % pageBytes));
    } catch (error) {
      this.#fallBackOrThrow(error);
    }
    if (this.#isDirect(end)) return;
    this.#end = -1;
    await this.#cached.write(bytes, position);
  }

  syncDataSync(): void {
    this.#cached.syncDataSync();
  }

  syncData(): Promise<void> {
    return this.#cached.syncData();
  }

  closeSync(): void {
    try {
      this.#direct.closeSync();
    } finally {
      this.#cached.closeSync();
    }
  }

  /** Whether a write up to `end` can be direct: its zero padding must not extend the file. */
  #isDirect(end: number): boolean {
    return !this.#isUnsupported && (end <= this.#pagesEnd || end % pageBytes === 0);
  }

  /** Fills the buffer with the next piece: `bytes` from index `from`, to be put at `position`. */
  #pages(bytes: Uint8Array, from: number, position: number): Uint8Array {
    const memory = this.#buffer;
    const earlier = position % pageBytes;
    const follows = position === this.#end;
    this.#end = -1;
    if (!follows) {
      memory.fill(0, 0, pageBytes);
      this.#cached.readSync(memory.subarray(0, earlier), position - earlier);
    }
    const count = Math.min(bytes.length - from, pieceMaxBytes - earlier);
    memory.set(count === bytes.length ? bytes : bytes.subarray(from, from + count), earlier);
    this.#filled = earlier + count;
    if (this.#filled <= pageBytes) return this.#firstPage;
    return memory.subarray(0, roundUp(this.#filled, pageBytes)).fill(0, this.#filled);
  }

  /** After the piece at `position` is written: keeps its last page and returns its end offset. */
  #written(position: number): number {
    const filled = this.#filled;
    this.#end = position - (position % pageBytes) + filled;
    if (filled >= pageBytes) {
      this.#filled = filled % pageBytes;
      this.#buffer.copyWithin(0, filled - this.#filled, filled).fill(0, this.#filled, pageBytes);
    }
    return this.#end;
  }

  /** EINVAL means that the file system lacks direct writes or needs a different alignment. */
  #fallBackOrThrow(error: unknown): void {
    if (systemErrorCode(error) !== "EINVAL") throw error;
    this.#isUnsupported = true;
  }
}

/** Node has no aligned allocation, but V8 maps a resizable buffer in whole pages. */
function alignedBytes(length: number): Uint8Array {
  return new Uint8Array(new ArrayBuffer(length, { maxByteLength: length }), 0, length);
}
