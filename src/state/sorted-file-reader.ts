/**
 * Reads a sorted file in order, one verified block at a time. Only the end shows whether the whole
 * file is intact, so the caller must be prepared to discard earlier rows.
 *
 * One buffer is consumed while the other is filled. When a block straddles two reads, its first
 * part is copied into the space that each buffer reserves at its front.
 */
import { assert } from "../base/assert.ts";
import { checksum, checksumNext } from "../base/checksum.ts";
import { systemErrorCode } from "../base/errors.ts";
import type { FileHandle, FileSystem } from "../base/files/file-system.ts";
import { limits } from "../base/limits.ts";
import {
  blockHeaderBytes,
  checkFileHeader,
  damaged,
  deletedBody,
  readBlockHeader,
  readFileFooter,
  sortedFileName,
  fileFooterBytes,
  fileHeaderBytes,
  fileRowHeaderBytes,
} from "./sorted-file-format.ts";
import type { RowSink, SortedFileFooter, SortedFile } from "./sorted-file-format.ts";
import type { TimeSlice } from "./time-slice.ts";

/** Space reserved at a buffer's front for the first part of a block of the usual size. */
const frontBytes = limits.sortedFileBlockBytes + blockHeaderBytes;
/** The number of rows processed between two checks of the clock. */
const rowsPerClockCheck = 64;

interface ReadAhead {
  readonly buffer: Buffer;
  readonly bytes: number;
  readonly read: Promise<number>;
}

export class SortedFileReader {
  readonly info: SortedFile;
  readonly path: string;
  readonly #handle: FileHandle;
  readonly #footer: SortedFileFooter;

  /** The row that {@link nextRow} moved to; valid until {@link nextBlock}. */
  table = 0;
  orderHash = 0;
  /** Table and order hash as one number. Rows sort by it, and by key when it is equal. */
  order = -1;
  buffer: Buffer;
  keyStart = 0;
  keyBytes = 0;
  bodyStart = 0;
  bodyBytes = 0;
  deleted = false;

  /** [#next, #end) of `buffer` is read from the file but not yet consumed as a block. */
  #next: number;
  #end: number;
  #spare: Buffer;
  #ahead: ReadAhead | undefined;
  /** The file offset of the next read. */
  #readPosition = fileHeaderBytes;
  /** The file offset at which the blocks end and the footer begins. */
  readonly #blocksEnd: number;
  /** The file offset of the next block. */
  #blockPosition = fileHeaderBytes;

  #rowAt = 0;
  #rowsEnd = 0;
  #rowsLeft = 0;
  #blocks = 0;
  #rows = 0;
  #blocksChecksum = checksum(new Uint8Array(0));

  /**
   * Opens the file and checks its length, header and footer. Throws TrubaError DATADAMAGED if it is
   * missing or differs from the manifest, and DATAVERSION if a newer version wrote it.
   */
  constructor(files: FileSystem, directory: string, partition: number, info: SortedFile) {
    this.info = info;
    this.path = `${directory}/${sortedFileName(info.id)}`;
    this.#blocksEnd = info.bytes - fileFooterBytes;
    this.#handle = openFile(files, this.path);
    try {
      this.#footer = checkEnds(this.#handle, this.path, partition, info);
    } catch (error) {
      this.#handle.closeSync();
      throw error;
    }
    const bufferBytes = frontBytes + Math.min(limits.sortedFileReadBytes, info.bytes);
    this.buffer = Buffer.allocUnsafe(bufferBytes);
    this.#spare = Buffer.allocUnsafe(bufferBytes);
    this.#next = frontBytes;
    this.#end = frontBytes;
  }

  /**
   * Verifies and enters the next block; `false` at the end of an intact file. Throws DATADAMAGED.
   */
  async nextBlock(): Promise<boolean> {
    assert(this.#rowsLeft === 0, "all rows of a block must be read before the next block");
    const left = this.#blocksEnd - this.#blockPosition;
    if (left === 0) {
      this.#checkTotals();
      return false;
    }
    if (left < blockHeaderBytes) throw this.#damage("the block header is truncated");
    if (this.#end - this.#next < blockHeaderBytes) await this.#fill(blockHeaderBytes);
    const header = readBlockHeader(this.buffer, this.#next);
    if (header === undefined) throw this.#damage("the header is damaged");
    if (header.number !== this.#blocks)
      throw this.#damage(`the header belongs to block ${header.number}`);
    const bytes = blockHeaderBytes + header.bytes;
    if (bytes > left) throw this.#damage(`the block has ${bytes} bytes, but only ${left} remain`);
    if (this.#end - this.#next < bytes) await this.#fill(bytes);
    this.#rowAt = this.#next + blockHeaderBytes;
    this.#rowsEnd = this.#next + bytes;
    this.#rowsLeft = header.rows;
    if (checksum(this.buffer.subarray(this.#rowAt, this.#rowsEnd)) !== header.checksum) {
      throw this.#damage("row checksum mismatch");
    }
    this.#blocksChecksum = checksumNext(
      this.#blocksChecksum,
      this.buffer.subarray(this.#next + 16, this.#next + 20),
    );
    this.#next = this.#rowsEnd;
    this.#blockPosition += bytes;
    this.#blocks++;
    this.#rows += header.rows;
    return true;
  }

  /** Moves to the block's next row; `false` at its end. Throws DATADAMAGED for malformed rows. */
  nextRow(): boolean {
    if (this.#rowsLeft === 0) {
      if (this.#rowAt !== this.#rowsEnd)
        throw this.#damageBefore("trailing bytes after the last row");
      return false;
    }
    const at = this.#rowAt;
    const buffer = this.buffer;
    if (this.#rowsEnd - at < fileRowHeaderBytes) throw this.#damageBefore("a row is truncated");
    const body = buffer.readUInt32LE(at);
    const hash = buffer.readUInt32LE(at + 4);
    const table = buffer[at + 8] as number;
    const keyBytes = buffer[at + 9] as number;
    this.deleted = body === deletedBody;
    this.bodyBytes = this.deleted ? 0 : body;
    this.table = table;
    this.orderHash = hash;
    this.keyBytes = keyBytes;
    this.keyStart = at + fileRowHeaderBytes;
    this.bodyStart = this.keyStart + keyBytes;
    this.#rowAt = this.bodyStart + this.bodyBytes;
    if (this.#rowAt > this.#rowsEnd) throw this.#damageBefore("a row is truncated");
    const order = table * 0x1_0000_0000 + hash;
    if (order < this.order) throw this.#damageBefore("rows are out of order");
    this.order = order;
    this.#rowsLeft--;
    return true;
  }

  /** Passes the block's rows to the sink. Returns `false` if the time slice ended first. */
  deliver(sink: RowSink, slice: TimeSlice): boolean {
    for (let count = 1; this.nextRow(); count++) {
      sink(
        this.table,
        this.buffer,
        this.keyStart,
        this.keyBytes,
        this.bodyStart,
        this.bodyBytes,
        this.deleted,
      );
      if (count % rowsPerClockCheck === 0 && slice.isOver()) return false;
    }
    return true;
  }

  /** Waits for a pending read-ahead, then closes the file. */
  async close(): Promise<void> {
    try {
      await this.#ahead?.read;
    } catch {
      // The read-ahead's result is not needed, so neither is its error.
    }
    this.#ahead = undefined;
    this.#handle.closeSync();
  }

  /** Reads until the buffer holds `bytes` bytes from `#next` onwards. */
  async #fill(bytes: number): Promise<void> {
    while (this.#end - this.#next < bytes) {
      this.#readAhead();
      const ahead = this.#ahead;
      assert(ahead !== undefined, "a block must not extend beyond the file's blocks");
      this.#ahead = undefined;
      const position = this.#readPosition - ahead.bytes;
      const got = await this.#read(ahead, position);
      if (got < ahead.bytes)
        throw damaged(this.path, `the run file ends at offset ${position + got}`);
      this.#append(ahead, bytes);
      this.#readAhead();
    }
  }

  async #read(ahead: ReadAhead, position: number): Promise<number> {
    try {
      return await ahead.read;
    } catch (error) {
      if (systemErrorCode(error) !== "EIO") throw error;
      throw damaged(this.path, `offset ${position}: the run file cannot be read`, error);
    }
  }

  /** Appends new bytes to the unconsumed ones, so that `neededBytes` end up contiguous. */
  #append({ buffer: read, bytes }: ReadAhead, neededBytes: number): void {
    const tail = this.#end - this.#next;
    if (tail <= frontBytes) {
      this.buffer.copy(read, frontBytes - tail, this.#next, this.#end);
      if (this.buffer.length === read.length) this.#spare = this.buffer;
      else this.#spare = Buffer.allocUnsafe(read.length);
      this.buffer = read;
      this.#next = frontBytes - tail;
      this.#end = frontBytes + bytes;
      return;
    }
    // The row is larger than a block. Its beginning is copied once, however many reads it spans.
    if (this.#end + bytes > this.buffer.length) {
      const joined = Buffer.allocUnsafe(neededBytes + limits.sortedFileReadBytes);
      this.buffer.copy(joined, 0, this.#next, this.#end);
      this.buffer = joined;
      this.#next = 0;
      this.#end = tail;
    }
    this.#end += read.copy(this.buffer, this.#end, frontBytes, frontBytes + bytes);
    this.#spare = read;
  }

  /** Starts the next read into the spare buffer, unless one is pending or everything was read. */
  #readAhead(): void {
    const bytes = Math.min(limits.sortedFileReadBytes, this.#blocksEnd - this.#readPosition);
    if (this.#ahead !== undefined || bytes === 0) return;
    const buffer = this.#spare;
    const read = this.#handle.read(
      buffer.subarray(frontBytes, frontBytes + bytes),
      this.#readPosition,
    );
    // Avoid an unhandled rejection. The error is raised when the read is awaited.
    read.catch(() => {});
    this.#readPosition += bytes;
    this.#ahead = { buffer, bytes, read };
  }

  #checkTotals(): void {
    const footer = this.#footer;
    const matches =
      footer.blocks === this.#blocks &&
      footer.rows === this.#rows &&
      footer.blocksChecksum === this.#blocksChecksum;
    if (!matches) throw damaged(this.path, "the blocks do not match the footer");
  }

  #damage(what: string): Error {
    return damaged(this.path, `block ${this.#blocks} at offset ${this.#blockPosition}: ${what}`);
  }

  #damageBefore(what: string): Error {
    return damaged(
      this.path,
      `block ${this.#blocks - 1} before offset ${this.#blockPosition}: ${what}`,
    );
  }
}

/**
 * Checks a file's length, header and footer against the manifest. Throws like
 * {@link SortedFileReader}.
 */
export function checkSortedFile(
  files: FileSystem,
  directory: string,
  partition: number,
  info: SortedFile,
): void {
  const path = `${directory}/${sortedFileName(info.id)}`;
  const handle = openFile(files, path);
  try {
    checkEnds(handle, path, partition, info);
  } finally {
    handle.closeSync();
  }
}

function openFile(files: FileSystem, path: string): FileHandle {
  try {
    return files.openSync(path, "read");
  } catch (error) {
    if (systemErrorCode(error) !== "ENOENT") throw error;
    throw damaged(path, "the run file is listed in the manifest but missing", error);
  }
}

function checkEnds(
  handle: FileHandle,
  path: string,
  partition: number,
  info: SortedFile,
): SortedFileFooter {
  const size = handle.sizeSync();
  if (size !== info.bytes) {
    throw damaged(path, `the run file has ${size} bytes; the manifest specifies ${info.bytes}`);
  }
  const header = readPiece(handle, path, { position: 0, bytes: fileHeaderBytes });
  checkFileHeader(header, path, { id: info.id, partition });
  const footer = readPiece(handle, path, {
    position: info.bytes - fileFooterBytes,
    bytes: fileFooterBytes,
  });
  return readFileFooter(footer, path, info);
}

function readPiece(
  handle: FileHandle,
  path: string,
  piece: { position: number; bytes: number },
): Buffer {
  const target = Buffer.alloc(piece.bytes);
  try {
    if (handle.readSync(target, piece.position) === piece.bytes) return target;
  } catch (error) {
    if (systemErrorCode(error) !== "EIO") throw error;
    throw damaged(path, `offset ${piece.position}: the run file cannot be read`, error);
  }
  throw damaged(path, `the run file ends before offset ${piece.position + piece.bytes}`);
}
