/**
 * Plans and runs merges: file to file, in one pass; the newest row of each key wins. Two reasons:
 *
 * - Space: the runs exceed twice the live bytes. All become one base, without deletions.
 * - Count: too many deltas. The newest runs that together outweigh an older one are merged with it.
 *   So a row is rewritten about once per doubling, and small deltas leave a large base alone. Such
 *   a merge may free nothing, so while the deltas are large it waits for twice as many.
 */
import { must } from "../base/assert.ts";
import { limits } from "../base/limits.ts";
import type { RunInfo } from "./run-format.ts";
import type { RunReader } from "./run-reader.ts";
import type { RunWriter } from "./run-writer.ts";
import type { TimeSlice } from "./time-slice.ts";

/** Rows between two looks at the clock. */
const rowsPerLook = 16;

/** A stretch of runs, from the place `from` on, `to` not included. */
export interface MergePlan {
  readonly from: number;
  readonly to: number;
}

/** The runs to merge now, if any. `liveBytes`: keys, bodies and headers of the live rows. */
export function planMerge(runs: readonly RunInfo[], liveBytes: number): MergePlan | undefined {
  if (runs.length < 2) return undefined;
  const total = runs.reduce((bytes, run) => bytes + run.bytes, 0);
  if (total > 2 * liveBytes + limits.mergeMinBytes) return bounded(0, runs.length);
  const isLarge = must(runs.at(-1)).bytes >= limits.deltaLargeBytes;
  if (runs.length - 1 <= limits.deltasMaxCount * (isLarge ? 2 : 1)) return undefined;
  let newer = total;
  for (const [place, run] of runs.entries()) {
    newer -= run.bytes;
    if (run.bytes < newer) return bounded(place, runs.length);
  }
  // Each run outweighs all newer ones together: so there are few, whatever the limit says.
  return undefined;
}

/** Where many merges have failed, the oldest runs first. */
function bounded(from: number, to: number): MergePlan {
  return { from, to: Math.min(to, from + limits.mergeRunsMaxCount) };
}

export interface RunMerge {
  /** Oldest first, none of them begun. */
  readonly readers: readonly RunReader[];
  readonly writer: RunWriter;
  /** Only when the oldest run is among the readers: then a deletion hides nothing below. */
  readonly dropDeleted: boolean;
  readonly slice: TimeSlice;
  isCancelled(): boolean;
}

/**
 * Writes the merged rows; `false` if cancelled. Throws DATADAMAGED or file system errors. The
 * writer is neither finished nor abandoned.
 */
export async function mergeRuns(merge: RunMerge): Promise<boolean> {
  const { writer, slice } = merge;
  const heads = new Heads(merge.readers);
  for (;;) {
    if (merge.isCancelled()) return false;
    await heads.refill();
    if (slice.isOver()) await slice.rest();
    if (!heads.writeSome(merge)) return true;
    // Also when a reader needs its next block: with rows above half a block, that is every row.
    if (!writer.isFull()) continue;
    await writer.flush();
    slice.restart();
  }
}

/** The next row of each run. */
class Heads {
  readonly #readers: readonly RunReader[];
  /** The order of each reader's row; Infinity at the end of its run. */
  readonly #orders: Float64Array;
  /** Readers that need their next block. */
  #waiting: number[] = [];

  constructor(readers: readonly RunReader[]) {
    this.#readers = readers;
    this.#orders = new Float64Array(readers.length);
    this.#waiting = readers.map((_, place) => place);
  }

  async refill(): Promise<void> {
    for (const place of this.#waiting) this.#orders[place] = await firstOrder(this.#at(place));
    this.#waiting = [];
  }

  /** Writes until a block ends, the writer is full or the slice is over; `false` at the end. */
  writeSome({ writer, dropDeleted, slice }: RunMerge): boolean {
    for (let looked = 1; ; looked++) {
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
      if (looked % rowsPerLook === 0 && slice.isOver()) return true;
    }
  }

  /** The reader with the lowest key's newest row; skips the key's older rows. -1 at the end. */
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

  #at(place: number): RunReader {
    return this.#readers[place] as RunReader;
  }
}

/** Moves to the next non-empty block's first row. Returns its order, or Infinity at the end. */
async function firstOrder(reader: RunReader): Promise<number> {
  while (await reader.nextBlock()) {
    if (reader.nextRow()) return reader.order;
  }
  return Infinity;
}

function compareKeys(a: RunReader, b: RunReader): number {
  return a.buffer.compare(
    b.buffer,
    b.keyStart,
    b.keyStart + b.keyBytes,
    a.keyStart,
    a.keyStart + a.keyBytes,
  );
}
