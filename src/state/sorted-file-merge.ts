/**
 * Plans and executes merges of sorted files, from file to file in one pass. The newest row of each
 * key wins. A merge has one of two triggers:
 *
 * - Space: the files exceed twice the live bytes. All are merged into one base, without deletions.
 * - Count: there are too many deltas. The newest files that together outweigh an older one are
 *   merged with it. So a row is rewritten about once per doubling, and small deltas leave a large
 *   base alone. Such a merge may free nothing, so twice as many deltas are allowed while they are
 *   large.
 */
import { must } from "../base/assert.ts";
import type { FileSystem } from "../base/files/file-system.ts";
import { limits } from "../base/limits.ts";
import type { Clock } from "../base/time/clock.ts";
import type { SortedFile } from "./sorted-file-format.ts";
import { SortedFileReader } from "./sorted-file-reader.ts";
import type { SortedFileWriter } from "./sorted-file-writer.ts";
import { TimeSlice } from "./time-slice.ts";

/** The number of rows processed between two checks of the clock. */
const rowsPerClockCheck = 16;

/** The files to merge: those at indexes [`from`, `to`). */
export interface MergePlan {
  readonly from: number;
  readonly to: number;
}

/** The files to merge now, if any. `liveBytes` counts keys, bodies and headers of the live rows. */
export function planMerge(
  sortedFiles: readonly SortedFile[],
  liveBytes: number,
): MergePlan | undefined {
  if (sortedFiles.length < 2) return undefined;
  const total = sortedFiles.reduce((bytes, file) => bytes + file.bytes, 0);
  if (total > 2 * liveBytes + limits.mergeMinBytes) return bounded(0, sortedFiles.length);
  const isLarge = must(sortedFiles.at(-1)).bytes >= limits.deltaLargeBytes;
  if (sortedFiles.length - 1 <= limits.deltasMaxCount * (isLarge ? 2 : 1)) return undefined;
  let newer = total;
  for (const [place, file] of sortedFiles.entries()) {
    newer -= file.bytes;
    if (file.bytes < newer) return bounded(place, sortedFiles.length);
  }
  // Each file outweighs all newer ones together, so their number is logarithmic and needs no merge.
  return undefined;
}

/** Limits a merge to its oldest files, in case failed merges have let many files accumulate. */
export function bounded(from: number, to: number): MergePlan {
  return { from, to: Math.min(to, from + limits.mergeFilesMaxCount) };
}

export interface SortedFileMerge {
  /** One reader per file, oldest first, each positioned at the start. */
  readonly readers: readonly SortedFileReader[];
  readonly writer: Pick<SortedFileWriter, "add" | "isFull" | "flush">;
  /** Allowed only if the oldest file is being merged, since deletions then have nothing to hide. */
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
  const writer: SortedFileMerge["writer"] = {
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
  writeSome({ writer, dropDeleted, slice }: SortedFileMerge): boolean {
    for (let count = 1; ; count++) {
      const newest = this.#lowest();
      if (newest < 0) return false;
      const row = this.#at(newest);
      if (!(dropDeleted && row.deleted)) {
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

  /**
   * Returns the reader with the newest row of the lowest key, and skips that key's older rows.
   * Returns -1 at the end.
   */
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
