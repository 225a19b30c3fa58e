/**
 * Finds the file that holds an entry, without any I/O. The log knows the entries of its segments.
 * Every other file covers a range of positions in each partition, and ranges never overlap.
 */
import { assert, must } from "../../base/assert.ts";
import { prefixLength } from "../../base/bisect.ts";
import type { Clock } from "../../base/time/clock.ts";
import type { EntryPlaces } from "../../wal/entry-index.ts";
import { recordHeaderBytes } from "../../wal/format.ts";
import { type Extent, FileIndex } from "./file-index.ts";
import type { NodeReference } from "../reference.ts";
import { type FileShare, ValueFile } from "./value-file.ts";
import type { LoadedCheckpoint } from "../value-storage.ts";

/** A file, and the last position that it has of some partition. */
export type FileRange = Readonly<Pick<FileShare, "file" | "last">>;

/** The memory of a {@link ValueFile}, and of each of its shares. */
const fileBytes = 1_024;
const shareBytes = 120;

export class FileMap {
  readonly #placesOf: (partition: number) => EntryPlaces;
  readonly #clock: Clock;
  /** The segments of the log that have had a reference, by id. */
  readonly #inLog = new Map<number, ValueFile>();
  #released: readonly ValueFile[] = [];
  #incoming: readonly ValueFile[];
  /** The shares of the released files by partition, oldest first. */
  #shares: FileShare[][] = [];

  constructor(
    listed: readonly ValueFile[],
    placesOf: (partition: number) => EntryPlaces,
    clock: Clock,
  ) {
    this.#placesOf = placesOf;
    this.#clock = clock;
    this.#incoming = listed.filter(({ transfer }) => transfer !== undefined);
    this.replace(
      [],
      listed.filter(({ transfer }) => transfer === undefined),
    );
  }

  /** The files that are no longer part of the log, oldest first. */
  get released(): readonly ValueFile[] {
    return this.#released;
  }

  /** The estimated memory of the released files. */
  get memoryBytes(): number {
    return this.#shares.reduce(
      (sum, { length }) => sum + shareBytes * length,
      fileBytes * this.#released.length,
    );
  }

  /** The packs of unfinished transfers. No row refers to them yet. */
  get incoming(): readonly ValueFile[] {
    return this.#incoming;
  }

  /** The files that rows may refer to. */
  get all(): ValueFile[] {
    return [...this.#released, ...this.#inLog.values()];
  }

  /** The size of the live values in the log's segments. */
  get bytesInLog(): number {
    return [...this.#inLog.values()].reduce((sum, file) => sum + file.total("liveBytes"), 0);
  }

  /** `undefined` if no file has the entry. */
  shareOf(partition: number, position: number): FileShare | undefined {
    // Released files come first: until it is reset, the log may conflict with an installed pack.
    const shares = this.#shares[partition];
    if (shares !== undefined && position <= must(shares.at(-1)).last) {
      const share = must(shares[prefixLength(shares, ({ last }) => last < position)]);
      return share.first <= position ? share : undefined;
    }
    const places = this.#placesOf(partition);
    if (position < places.oldest || position > places.last) return undefined;
    return this.#segment(places.segmentOf(position)).shareOf(partition);
  }

  sharesOf(partition: number): FileShare[] {
    const inLog = [...this.#inLog.values()].flatMap(({ shares }) => shares.get(partition) ?? []);
    return [...(this.#shares[partition] ?? []), ...inLog];
  }

  /** The files that the partition's durable checkpoint refers to, oldest first. */
  durableRangesOf(partition: number): FileRange[] {
    const places = this.#placesOf(partition);
    return this.sharesOf(partition)
      .filter(({ durableBytes }) => durableBytes > 0)
      .map(({ file, last }) => ({
        file,
        last: this.isInLog(file) ? places.lastIn(file.segment) : last,
      }))
      .sort((a, b) => a.last - b.last);
  }

  /** Omits the references that no file holds. */
  byFile(references: readonly NodeReference[]): Map<ValueFile, NodeReference[]> {
    const found = new Map<ValueFile, NodeReference[]>();
    for (const reference of references) {
      const file = this.shareOf(reference.partition, reference.position)?.file;
      if (file === undefined) continue;
      if (!found.has(file)) found.set(file, []);
      must(found.get(file)).push(reference);
    }
    return found;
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
    const listed = this.#released.find((file) => file.hasLogName && file.segment === segment);
    const file = this.#segment(segment);
    this.#inLog.delete(segment);
    if (listed !== undefined) return listed;
    file.markReleased(bytes, this.#indexOf(file));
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

  incomingOf(partition: number): ValueFile[] {
    return this.#incoming.filter(({ shares }) => shares.has(partition));
  }

  /** `transfer` is the position of the checkpoint that the pack came with. */
  addIncoming(pack: ValueFile, transfer: number): void {
    pack.markIncoming(transfer);
    this.#incoming = [...this.#incoming, pack];
  }

  takeIncoming(partition: number): ValueFile[] {
    const packs = this.incomingOf(partition);
    this.#incoming = withChange(this.#incoming, packs, []);
    return packs;
  }

  /** If the checkpoint ends a transfer, its packs replace the partition's newest values. */
  maybeInstall(partition: number, { position, installed }: LoadedCheckpoint): boolean {
    this.#settleEstimates(partition, { position, installed });
    const transfer = this.incomingOf(partition).at(-1)?.transfer ?? Infinity;
    if (installed === 0 || transfer > position) return false;
    const packs = this.takeIncoming(partition);
    this.maybeDropFrom(partition, must(packs[0]).shareOf(partition).first);
    for (const pack of packs) {
      pack.markListed();
      // It must not appear to be dead while the rows are being loaded.
      pack.shareOf(partition).countDurable(pack.bytes);
    }
    this.replace([], packs);
    return true;
  }

  /** Forgets a partition's entries from `position` on. True if it had any released file. */
  maybeDropFrom(partition: number, position: number): boolean {
    const hadFiles = this.#shares[partition] !== undefined;
    for (const share of this.sharesOf(partition)) {
      share.endBefore(position);
      if (share.first >= position) share.file.dropShare(partition);
    }
    if (hadFiles) this.replace([], []);
    return hadFiles;
  }

  /**
   * A rebuilt catalog may include overwritten entries, and the packs of an unfinished transfer.
   * Neither may hide the entries of the log, unless an installed checkpoint has replaced those.
   */
  #settleEstimates(partition: number, { position, installed }: LoadedCheckpoint): void {
    const shares = this.#shares[partition] ?? [];
    if (!shares.some(({ isEstimate }) => isEstimate)) return;
    for (const share of shares) share.confirmRange();
    const { oldest, last } = this.#placesOf(partition);
    const firstInLog = installed === 0 && oldest <= last ? oldest : Infinity;
    this.maybeDropFrom(partition, Math.min(position + 1, firstInLog));
  }

  /** The log's own table has no entry that Raft has overwritten, so the index has none either. */
  #indexOf(file: ValueFile): FileIndex {
    const extents: Extent[] = [];
    for (const [partition, share] of file.shares) {
      const places = this.#placesOf(partition);
      share.setRange({ first: places.oldest, last: places.lastIn(file.segment) });
      // The replica was reset or removed, or its values here are dead. A read may still need them.
      if (share.last < share.first || share.durableBytes === 0) file.dropShare(partition);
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
      this.#inLog.set(segment, file);
    }
    return must(this.#inLog.get(segment));
  }
}

/** The added files take the place of the first removed one, or else come last. */
export function withChange(
  files: readonly ValueFile[],
  removed: readonly ValueFile[],
  added: readonly ValueFile[],
): ValueFile[] {
  const gone = new Set(removed);
  const at = removed[0] === undefined ? files.length : files.indexOf(removed[0]);
  return files.toSpliced(at, 0, ...added).filter((file) => !gone.has(file));
}
