/**
 * Finds the file that holds an entry, without any I/O. The log knows the entries of its segments.
 * Every other file covers a range of positions in each partition, and ranges never overlap.
 */
import { assert, must } from "../base/assert.ts";
import { prefixLength } from "../base/bisect.ts";
import type { Clock } from "../base/time/clock.ts";
import type { EntryPlaces } from "../wal/entry-index.ts";
import { recordHeaderBytes } from "../wal/format.ts";
import { type Extent, FileIndex } from "./file-index.ts";
import type { NodeReference } from "./reference.ts";
import { type FileShare, ValueFile } from "./value-file.ts";

export class FileMap {
  readonly #placesOf: (partition: number) => EntryPlaces;
  readonly #clock: Clock;
  /** The segments of the log that have had a reference, by id. */
  readonly #inLog = new Map<number, ValueFile>();
  #released: readonly ValueFile[] = [];
  /** The shares of the released files by partition, oldest first. */
  #shares: FileShare[][] = [];

  constructor(
    listed: readonly ValueFile[],
    placesOf: (partition: number) => EntryPlaces,
    clock: Clock,
  ) {
    this.#placesOf = placesOf;
    this.#clock = clock;
    for (const file of listed) if (file.hasLogName) this.#inLog.set(file.segment, file);
    this.replace(
      [],
      listed.filter(({ hasLogName }) => !hasLogName),
    );
  }

  /** The files that are no longer part of the log, oldest first. */
  get released(): readonly ValueFile[] {
    return this.#released;
  }

  get all(): ValueFile[] {
    return [...this.#released, ...this.#inLog.values()];
  }

  /** `undefined` if no file has the entry. */
  shareOf(partition: number, position: number): FileShare | undefined {
    const places = this.#placesOf(partition);
    if (position >= places.oldest && position <= places.last)
      return this.#segment(places.segmentOf(position)).shareOf(partition);
    const shares = this.#shares[partition] ?? [];
    const share = shares[prefixLength(shares, ({ last }) => last < position)];
    return share !== undefined && share.first <= position ? share : undefined;
  }

  isInLog(file: ValueFile): boolean {
    return this.#inLog.get(file.segment) === file;
  }

  /** The offset of a value in a segment that {@link isInLog}. */
  offsetInLog({ partition, position, offset }: Omit<NodeReference, "length" | "checksum">): number {
    return this.#placesOf(partition).offsetOf(position) + recordHeaderBytes + offset;
  }

  /** Takes over the log's oldest segment, just before the log forgets its entries. */
  release(segment: number, bytes: number): ValueFile {
    const file = this.#segment(segment);
    this.#inLog.delete(segment);
    if (!file.isListed) {
      file.bytes = bytes;
      file.unwrittenIndex = this.#indexOf(file);
    }
    this.replace([], [file]);
    return file;
  }

  replace(removed: readonly ValueFile[], added: readonly ValueFile[]): void {
    this.#released = withChange(this.#released, removed, added);
    this.#shares = [];
    for (const file of this.#released)
      for (const [partition, share] of file.shares) {
        const shares = (this.#shares[partition] ??= []);
        assert((shares.at(-1)?.last ?? 0) < share.first, "the ranges of value files overlap");
        shares.push(share);
      }
  }

  /** The log's own table has no entry that Raft has overwritten, so the index has none either. */
  #indexOf({ segment, shares }: ValueFile): FileIndex {
    const extents: Extent[] = [];
    for (const [partition, share] of shares) {
      const places = this.#placesOf(partition);
      share.first = places.oldest;
      share.last = places.lastIn(segment);
      for (let position = share.first; position <= share.last; position++) {
        const fileOffset = this.offsetInLog({ partition, position, offset: 0 });
        extents.push({ partition, position, offset: 0, fileOffset });
      }
    }
    return FileIndex.of(extents);
  }

  #segment(segment: number): ValueFile {
    if (!this.#inLog.has(segment)) {
      const file = new ValueFile({ segment, pack: 0, checkedAtMs: this.#clock.wallMs() });
      file.hasLogName = true;
      this.#inLog.set(segment, file);
    }
    return must(this.#inLog.get(segment));
  }
}

/** Returns a changed list of files, oldest first. */
export function withChange(
  files: readonly ValueFile[],
  removed: readonly ValueFile[],
  added: readonly ValueFile[],
): ValueFile[] {
  const gone = new Set(removed);
  return [...files.filter((file) => !gone.has(file)), ...added].sort(
    (a, b) => a.segment - b.segment,
  );
}
