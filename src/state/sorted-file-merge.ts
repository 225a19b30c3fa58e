/** Merges sorted files, from file to file in one pass. The newest row of each key wins. */
import { must } from "../base/assert.ts";
import type { FileSystem } from "../base/files/file-system.ts";
import type { Clock } from "../base/time/clock.ts";
import type { SortedFile } from "./sorted-file-format.ts";
import { SortedFileReader } from "./sorted-file-reader.ts";
import type { RowWriter } from "./sorted-file-writer.ts";
import { TimeSlice } from "./time-slice.ts";

/** The number of rows processed between two checks of the clock. */
const rowsPerClockCheck = 16;

export interface SortedFileMerge {
  /** One reader per file, oldest first, each positioned at the start. */
  readonly readers: readonly SortedFileReader[];
  /** How many of the last readers only hide older rows: their own are not written. Default 0. */
  readonly hidingCount?: number;
  readonly writer: RowWriter;
  /** Allowed only if no older file has a row that a deletion would have to hide. */
  readonly dropDeleted: boolean;
  readonly slice: TimeSlice;
  isCancelled(): boolean;
}

/**
 * Writes the merged rows, and returns `false` if cancelled. Throws DATADAMAGED or file system
 * errors. The caller must finish or abandon the writer.
 */
export async function mergeSortedFiles(merge: SortedFileMerge): Promise<boolean> {
  const { writer, slice } = merge;
  const heads = new Heads(merge.readers);
  for (;;) {
    if (merge.isCancelled()) return false;
    await heads.refill();
    if (slice.isOver()) await slice.yieldToEventLoop();
    if (!heads.writeSome(merge)) return true;
    // Check this even if a reader ran out of rows: with large rows, that happens after every row.
    if (!writer.isFull()) continue;
    await writer.flush();
    slice.restart();
  }
}

/** A row of a file. Its buffer is valid during the visit only. */
export type SortedFileRow = Pick<
  SortedFileReader,
  "table" | "buffer" | "keyStart" | "bodyStart" | "bodyBytes"
>;

export interface SortedFilePlace {
  readonly files: FileSystem;
  readonly clock: Clock;
  readonly directory: string;
  readonly partition: number;
}

/** Visits the live rows of a checkpoint. Throws like {@link mergeSortedFiles}. */
export async function eachLiveRow(
  { files, clock, directory, partition }: SortedFilePlace,
  sortedFiles: readonly SortedFile[],
  visit: (row: SortedFileRow) => void,
): Promise<void> {
  const writer: RowWriter = {
    add: (table, _hash, buffer, keyStart, _keyBytes, bodyStart, bodyBytes) =>
      visit({ table, buffer, keyStart, bodyStart, bodyBytes }),
    isFull: () => false,
    flush: async () => {},
  };
  const readers: SortedFileReader[] = [];
  try {
    for (const file of sortedFiles)
      readers.push(new SortedFileReader(files, directory, partition, file));
    const slice = new TimeSlice(clock);
    await mergeSortedFiles({ readers, writer, dropDeleted: true, slice, isCancelled: () => false });
  } finally {
    for (const reader of readers) await reader.close();
  }
}

/** The next row of each file. */
class Heads {
  readonly #readers: readonly SortedFileReader[];
  /** The sort order of each reader's current row; Infinity at the end of its file. */
  readonly #orders: Float64Array;
  /** Readers that need their next block. */
  #waiting: number[] = [];

  constructor(readers: readonly SortedFileReader[]) {
    this.#readers = readers;
    this.#orders = new Float64Array(readers.length);
    this.#waiting = readers.map((_, place) => place);
  }

  async refill(): Promise<void> {
    for (const place of this.#waiting) this.#orders[place] = await firstOrder(this.#at(place));
    this.#waiting = [];
  }

  /** Writes rows until a block ends, the writer is full or the slice is over; `false` when done. */
  writeSome({ writer, dropDeleted, slice, hidingCount = 0 }: SortedFileMerge): boolean {
    const writtenCount = this.#readers.length - hidingCount;
    if (this.#orders.subarray(0, writtenCount).every((order) => order === Infinity)) return false;
    for (let count = 1; ; count++) {
      const newest = this.#lowest();
      const row = this.#at(newest);
      if (newest < writtenCount && !(dropDeleted && row.deleted)) {
        writer.add(
          row.table,
          row.orderHash,
          row.buffer,
          row.keyStart,
          row.keyBytes,
          row.bodyStart,
          row.bodyBytes,
          row.deleted,
        );
      }
      this.#advance(newest);
      if (this.#waiting.length > 0 || writer.isFull()) return true;
      if (count % rowsPerClockCheck === 0 && slice.isOver()) return true;
    }
  }

  /** Returns the reader with the newest row of the lowest key, and skips that key's older rows. */
  #lowest(): number {
    const orders = this.#orders;
    let best = -1;
    let bestOrder = Infinity;
    for (let place = orders.length - 1; place >= 0; place--) {
      const order = orders[place] as number;
      if (order > bestOrder || order === Infinity) continue;
      if (order < bestOrder) {
        best = place;
        bestOrder = order;
        continue;
      }
      const compared = compareKeys(this.#at(place), this.#at(best));
      if (compared < 0) best = place;
      else if (compared === 0) this.#advance(place);
    }
    return best;
  }

  #advance(place: number): void {
    const reader = this.#at(place);
    if (reader.nextRow()) this.#orders[place] = reader.order;
    else this.#waiting.push(place);
  }

  #at(place: number): SortedFileReader {
    return this.#readers[place] as SortedFileReader;
  }
}

/** Moves to the next non-empty block's first row. Returns its order, or Infinity at the end. */
async function firstOrder(reader: SortedFileReader): Promise<number> {
  while (await reader.nextBlock()) {
    if (reader.nextRow()) return reader.order;
  }
  return Infinity;
}

/** A loop, because Deno 2.9 checks the ranges of `buffer.compare` against the wrong buffer. */
function compareKeys(a: SortedFileReader, b: SortedFileReader): number {
  const bytes = Math.min(a.keyBytes, b.keyBytes);
  for (let at = 0; at < bytes; at++) {
    const difference = must(a.buffer[a.keyStart + at]) - must(b.buffer[b.keyStart + at]);
    if (difference !== 0) return difference;
  }
  return a.keyBytes - b.keyBytes;
}
