/**
 * Writes one sorted file. Rows are encoded into blocks, which are written in large asynchronous
 * writes. After a failure the caller abandons the file and starts another under a new id.
 */
import { assert } from "../base/assert.ts";
import { checksum, checksumNext } from "../base/checksum.ts";
import type { FileHandle, FileSystem } from "../base/files/file-system.ts";
import { limits } from "../base/limits.ts";
import {
  blockHeaderBytes,
  deletedBody,
  keyMaxBytes,
  sortedFileName,
  fileFooterBytes,
  fileHeaderBytes,
  fileRowHeaderBytes,
  tableMaxNumber,
  writeBlockHeader,
  writeFileFooter,
  writeFileHeader,
} from "./sorted-file-format.ts";
import type { RowSource, SortedFileIdentity, SortedFile } from "./sorted-file-format.ts";
import type { TimeSlice } from "./time-slice.ts";

/** Up to this many bytes, a loop is faster than `Buffer.copy`. */
const copyByLoopMaxBytes = 48;
/** The number of rows processed between two checks of the clock. */
const rowsPerClockCheck = 16;

/** Takes rows in order. Call `flush` whenever it `isFull`. */
export type RowWriter = Pick<SortedFileWriter, "add" | "isFull" | "flush">;

/** A file that has no place in a manifest yet. */
export type WrittenFile = Omit<SortedFile, "kind">;

export class SortedFileWriter {
  readonly path: string;
  readonly #identity: SortedFileIdentity;
  readonly #handle: FileHandle;
  /**
   * [0, #sealed) holds complete, unwritten blocks. [#sealed, #end) is the open block, whose header
   * is filled in when it is sealed.
   */
  #buffer: Buffer = Buffer.allocUnsafe(
    limits.sortedFileWriteBytes + 2 * limits.sortedFileBlockBytes,
  );
  #sealed = fileHeaderBytes;
  #end = fileHeaderBytes + blockHeaderBytes;
  #blockRows = 0;
  #blocks = 0;
  #rows = 0;
  #blocksChecksum = checksum(new Uint8Array(0));
  readonly #fourBytes = Buffer.alloc(4);
  #written = 0;
  #unsynced = 0;
  #lastOrder = -1;
  #lastKey: Buffer = Buffer.alloc(keyMaxBytes);
  #lastKeyBytes = 0;

  /** Creates the file; throws the operating system's error. */
  constructor(files: FileSystem, directory: string, identity: SortedFileIdentity) {
    this.path = `${directory}/${sortedFileName(identity.id)}`;
    this.#identity = identity;
    this.#handle = files.openSync(this.path, "create");
    writeFileHeader(this.#buffer, identity);
  }

  /** Whether enough is buffered that {@link flush} should be called before the next row. */
  isFull(): boolean {
    return this.#sealed >= limits.sortedFileWriteBytes;
  }

  /** The size of the file, once the complete blocks are written. */
  get bytes(): number {
    return this.#written + this.#sealed;
  }

  /** Like {@link bytes}, with the open block. */
  get addedBytes(): number {
    return this.#written + this.#end;
  }

  /** Copies in one row, which must sort after the previous one. Does no I/O. */
  add(
    table: number,
    orderHash: number,
    source: Buffer,
    keyStart: number,
    keyBytes: number,
    bodyStart: number,
    bodyBytes: number,
    deleted: boolean,
  ): void {
    assert(table >= 0 && table <= tableMaxNumber, "a table id must fit in one byte");
    assert(keyBytes <= keyMaxBytes, "a key must be at most 255 bytes");
    const body = deleted ? 0 : bodyBytes;
    const rowBytes = fileRowHeaderBytes + keyBytes + body;
    if (
      this.#blockRows > 0 &&
      this.#end - this.#sealed - blockHeaderBytes + rowBytes > limits.sortedFileBlockBytes
    ) {
      this.#seal();
    }
    this.#reserve(rowBytes);
    this.#checkOrder(table * 0x1_0000_0000 + orderHash, source, keyStart, keyBytes);
    const buffer = this.#buffer;
    let at = this.#end;
    buffer.writeUInt32LE(deleted ? deletedBody : body, at);
    buffer.writeUInt32LE(orderHash, at + 4);
    buffer[at + 8] = table;
    buffer[at + 9] = keyBytes;
    at += fileRowHeaderBytes;
    if (bodyStart === keyStart + keyBytes) {
      copy(source, keyStart, buffer, at, keyBytes + body);
    } else {
      copy(source, keyStart, buffer, at, keyBytes);
      copy(source, bodyStart, buffer, at + keyBytes, body);
    }
    this.#end += rowBytes;
    this.#blockRows++;
  }

  /** Writes all complete blocks. Throws system errors, after which the file must be abandoned. */
  async flush(): Promise<void> {
    const bytes = this.#sealed;
    if (bytes === 0) return;
    await this.#handle.write(this.#buffer.subarray(0, bytes), this.#written);
    this.#written += bytes;
    this.#unsynced += bytes;
    this.#buffer.copyWithin(0, bytes, this.#end);
    this.#end -= bytes;
    this.#sealed = 0;
    if (this.#unsynced < limits.fileSyncEveryBytes) return;
    // Sync incrementally: syncing hundreds of megabytes at once would delay the log's own syncs.
    await this.#handle.syncData();
    this.#unsynced = 0;
  }

  /** Writes the rest, syncs the file and closes it. Throws the same errors as {@link flush}. */
  async finish(): Promise<WrittenFile> {
    if (this.#blockRows > 0) this.#seal();
    this.#reserve(fileFooterBytes);
    const bytes = this.#written + this.#sealed + fileFooterBytes;
    const id = this.#identity.id;
    const sum = writeFileFooter(this.#buffer, this.#sealed, {
      blocks: this.#blocks,
      rows: this.#rows,
      bytes,
      id,
      blocksChecksum: this.#blocksChecksum,
    });
    this.#sealed += fileFooterBytes;
    this.#end = this.#sealed;
    await this.flush();
    await this.#handle.syncData();
    this.#handle.closeSync();
    return { id, rows: this.#rows, bytes, checksum: sum };
  }

  /** Closes the file after a failed attempt. */
  abandon(): void {
    try {
      this.#handle.closeSync();
    } catch {
      // Nothing depends on the file's content. It is removed now or at the next start.
    }
  }

  #seal(): void {
    const rowsStart = this.#sealed + blockHeaderBytes;
    const sum = checksum(this.#buffer.subarray(rowsStart, this.#end));
    writeBlockHeader(this.#buffer, this.#sealed, {
      bytes: this.#end - rowsStart,
      rows: this.#blockRows,
      number: this.#blocks,
      checksum: sum,
    });
    this.#fourBytes.writeUInt32LE(sum, 0);
    this.#blocksChecksum = checksumNext(this.#blocksChecksum, this.#fourBytes);
    this.#blocks++;
    this.#rows += this.#blockRows;
    this.#blockRows = 0;
    this.#sealed = this.#end;
    this.#reserve(blockHeaderBytes);
    this.#end += blockHeaderBytes;
  }

  /** Grows the buffer if needed, which happens only for rows larger than a block. */
  #reserve(bytes: number): void {
    const needed = this.#end + bytes;
    if (needed <= this.#buffer.length) return;
    const larger = Buffer.allocUnsafe(needed + limits.sortedFileBlockBytes);
    this.#buffer.copy(larger, 0, 0, this.#end);
    this.#buffer = larger;
  }

  #checkOrder(order: number, source: Buffer, keyStart: number, keyBytes: number): void {
    assert(order >= this.#lastOrder, "rows must be sorted by table and order hash");
    if (order === this.#lastOrder) {
      const key = source.subarray(keyStart, keyStart + keyBytes);
      const compared = key.compare(this.#lastKey.subarray(0, this.#lastKeyBytes));
      assert(compared > 0, "rows with equal order hashes must have strictly ascending keys");
    }
    this.#lastOrder = order;
    this.#lastKeyBytes = keyBytes;
    copy(source, keyStart, this.#lastKey, 0, keyBytes);
  }
}

interface Encoding {
  /** Must be positioned on its first row. */
  readonly source: RowSource;
  readonly writer: RowWriter;
  readonly slice: TimeSlice;
  readonly dropDeleted: boolean;
}

/** Adds the source's rows in time slices. Throws like {@link SortedFileWriter.flush}. */
export async function encodeRows(encoding: Encoding): Promise<void> {
  const { writer, slice } = encoding;
  while (encodeSome(encoding)) {
    if (writer.isFull()) {
      await writer.flush();
      slice.restart();
    } else {
      await slice.yieldToEventLoop();
    }
  }
}

/** Encodes rows until the writer is full or the slice is over. Returns whether rows remain. */
function encodeSome({ source, writer, slice, dropDeleted }: Encoding): boolean {
  for (let count = 1; ; count++) {
    if (!(dropDeleted && source.deleted)) {
      writer.add(
        source.table,
        source.orderHash,
        source.source,
        source.keyStart,
        source.keyBytes,
        source.bodyStart,
        source.bodyBytes,
        source.deleted,
      );
    }
    if (!source.next()) return false;
    if (writer.isFull() || (count % rowsPerClockCheck === 0 && slice.isOver())) return true;
  }
}

function copy(source: Buffer, start: number, target: Buffer, at: number, bytes: number): void {
  if (bytes > copyByLoopMaxBytes) {
    source.copy(target, at, start, start + bytes);
    return;
  }
  for (let i = 0; i < bytes; i++) target[at + i] = source[start + i] as number;
}
