/**
 * One partition's checkpoints on disk: immutable sorted files, and a manifest that lists the
 * current ones. One `addDelta` and one `maybeMerge` may run concurrently; the delta follows the
 * merged file.
 *
 * Invariants
 * 1. Every file in the manifest on disk is complete; after an uncertain replacement, in either one.
 * 2. A file id is never reused, even after a failed attempt.
 * 3. After an error the store is as it was before the call.
 */
import { dirname } from "node:path";
import { assert, must } from "../base/assert.ts";
import { TrubaError, systemErrorCode } from "../base/errors.ts";
import type { Clock } from "../base/time/clock.ts";
import type { FileSystem } from "../base/files/file-system.ts";
import type { Logger } from "../base/logger.ts";
import { CheckpointReceiver, ExportedCheckpoint } from "./checkpoint-transfer.ts";
import type { ReceivedCheckpoint } from "./checkpoint-transfer.ts";
import { checkWholeFile } from "./checkpoint-check.ts";
import { CurrentManifest } from "./current-manifest.ts";
import { type DiskShortage, isWorthRewriting } from "./disk-shortage.ts";
import { sortedJson } from "./manifest.ts";
import type { Manifest } from "./manifest.ts";
import {
  type MergeStep,
  fileMaxBytesOf,
  mergeBytesOf,
  planForSpace,
  planMerge,
  stepsOf,
  totalBytesOf,
} from "./merge-plan.ts";
import { fileFrameBytes, incomingName, sortedFileName } from "./sorted-file-format.ts";
import type { RowSink, RowSource, SortedFile } from "./sorted-file-format.ts";
import { type SortedFileRow, mergeSortedFiles } from "./sorted-file-merge.ts";
import { SortedFileReader } from "./sorted-file-reader.ts";
import { type WrittenFile, encodeRows, SortedFileWriter } from "./sorted-file-writer.ts";
import { SplitWriter } from "./split-writer.ts";
import { inspectCheckpointDirectory, makeDirectoryDurably } from "./store-directory.ts";
import { StrayFiles } from "./stray-files.ts";
import { TimeSlice } from "./time-slice.ts";

/** Free space needed per byte of a merge's output, allowing for block headers and log growth. */
const mergeSpaceRatio = 1.25;
/** The same for block headers alone. */
const blocksRatio = 1.001;

export interface CheckpointStoreOptions {
  readonly files: FileSystem;
  readonly clock: Clock;
  readonly logger: Logger;
  /** The partition's directory. It is created if it does not exist. */
  readonly directory: string;
  readonly partition: number;
}

interface AddedRows {
  readonly source: RowSource;
  readonly liveBytes: number;
  readonly isBase: boolean;
}

export class CheckpointStore {
  readonly #files: FileSystem;
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #directory: string;
  readonly #partition: number;

  readonly #current: CurrentManifest;
  #nextFileId: number;
  readonly #strays: StrayFiles;
  #adding: Promise<void> | undefined;
  #merging: Promise<boolean> | undefined;
  #loading: Promise<void> | undefined;
  #adopting: Promise<void> | undefined;
  #checking: Promise<void> | undefined;
  readonly #exports = new Set<ExportedCheckpoint>();
  /** The open receivers, each with its checkpoint once that is complete. */
  readonly #receivers = new Map<CheckpointReceiver, ReceivedCheckpoint | undefined>();
  /** The sorted files that are being written, or were until their step ends. */
  readonly #writers = new Set<SplitWriter>();
  #closed = false;

  private constructor(
    options: CheckpointStoreOptions,
    manifest: Manifest | undefined,
    nextFileId: number,
  ) {
    this.#files = options.files;
    this.#clock = options.clock;
    this.#logger = options.logger;
    this.#directory = options.directory;
    this.#partition = options.partition;
    this.#nextFileId = nextFileId;
    this.#strays = new StrayFiles(options.files, options.logger);
    this.#current = new CurrentManifest({
      ...options,
      manifest,
      strays: this.#strays,
      nextFileId: () => this.#nextFileId,
    });
  }

  /**
   * Opens or creates the directory, and checks the manifest's sorted files. `manifest` is undefined
   * if there is no checkpoint. Throws system errors, or TrubaError DATADAMAGED (naming the file) or
   * DATAVERSION without changing anything.
   */
  static async open(
    options: CheckpointStoreOptions,
  ): Promise<{ store: CheckpointStore; manifest: Manifest | undefined }> {
    const { files, directory, partition } = options;
    await makeDirectoryDurably(files, directory);
    const { manifest, nextFileId, leftovers } = inspectCheckpointDirectory(
      files,
      directory,
      partition,
    );
    // A killed process may have left the manifest's or the directory's name unsynced. Sync it now:
    // startup trims the log on the assumption that the checkpoint is durable.
    await files.syncDirectory(manifest === undefined ? dirname(directory) : directory);
    const store = new CheckpointStore(options, manifest, nextFileId);
    for (const path of leftovers) store.#strays.add(path);
    return { store, manifest: manifest?.state === null ? undefined : manifest };
  }

  /** Removes a crash's leftovers. Separate from {@link open}, so a failed start changes nothing. */
  removeLeftovers(): Promise<void> {
    return this.#strays.removeAll();
  }

  /** The current sorted files, oldest first: the base, then the deltas. */
  get sortedFiles(): readonly SortedFile[] {
    return this.#current.sortedFiles;
  }

  /** The total size of the current sorted files. */
  get checkpointBytes(): number {
    return totalBytesOf(this.sortedFiles);
  }

  /** The size of the new sorted files of the checkpoint or merge in progress. */
  get unfinishedBytes(): number {
    return [...this.#writers].reduce((sum, { bytes }) => sum + bytes, 0);
  }

  /** The state stored in the manifest; `undefined` before the first checkpoint. */
  get state(): Readonly<Record<string, unknown>> | undefined {
    return this.#current.manifest?.state ?? undefined;
  }

  /**
   * Passes all rows to `sink` in time slices, oldest sorted file first, so a key's last row wins.
   * Throws TrubaError DATADAMAGED with file, block and offset; the caller must then discard the
   * rows.
   */
  load(sink: RowSink): Promise<void> {
    assert(!this.#closed, "the checkpoint store is closed");
    assert(this.#loading === undefined, "a load is already in progress");
    assert(this.#merging === undefined, "cannot load during a merge");
    assert(this.#adopting === undefined, "cannot load during an adoption");
    this.#loading = this.#load(sink).finally(() => {
      this.#loading = undefined;
    });
    return this.#loading;
  }

  /**
   * Makes rows and their `state` (JSON, copied) durable: writes the rows to sorted files, then
   * replaces the manifest. The first checkpoint omits deletions, since there are no older rows to
   * hide. `liveBytes` bounds the size of each file (merge-plan.ts).
   *
   * Throws system errors (ENOSPC, EIO, …). The store is then unchanged, and the next call must
   * include these rows again. After a crash the new state may nevertheless be on disk.
   */
  addDelta(source: RowSource, state: object, liveBytes = Infinity): Promise<void> {
    return this.#begin({ source, liveBytes, isBase: false }, state);
  }

  /**
   * Like {@link addDelta}, but with all live rows, replacing all sorted files. Not during a merge.
   */
  addBase(source: RowSource, state: object, liveBytes = Infinity): Promise<void> {
    assert(this.#merging === undefined, "cannot add a base during a merge");
    return this.#begin({ source, liveBytes, isBase: true }, state);
  }

  #begin(rows: AddedRows, state: object): Promise<void> {
    assert(!this.#closed, "the checkpoint store is closed");
    assert(this.#adding === undefined, "a delta is already being written");
    assert(this.#adopting === undefined, "cannot add a delta during an adoption");
    const copied = copyOf(state);
    this.#adding = this.#add(rows, copied).finally(() => {
      this.#adding = undefined;
      this.#writers.clear();
    });
    return this.#adding;
  }

  /**
   * Verifies all sorted files, or those that `only` selects, even if they are replaced meanwhile. A
   * checkpoint must exist. Throws TrubaError DATADAMAGED with file, block and offset.
   */
  check(only: (file: SortedFile) => boolean = () => true): Promise<void> {
    this.#checking ??= this.#check(this.sortedFiles.filter(only)).finally(() => {
      this.#checking = undefined;
    });
    return this.#checking;
  }

  /**
   * Merges sorted files if they are too large or too many; resolves with whether it did.
   * `liveBytes` counts the live rows' keys, bodies and `fileRowHeaderBytes`. If called after each
   * delta, it keeps files below 2 × `liveBytes` + `mergeMinBytes`, or 3 × during a merge, not
   * counting newer deltas.
   *
   * Does nothing during another merge, a load or an adoption, without disk space, or on `close`.
   * Throws TrubaError DATADAMAGED or system errors, in which case the failed step has no effect.
   */
  maybeMerge(liveBytes: number, shortage?: DiskShortage): Promise<boolean> {
    const busy = this.#merging !== undefined || this.#loading !== undefined;
    if (this.#closed || busy || this.#adopting !== undefined) return Promise.resolve(false);
    const { sortedFiles } = this;
    const isUrgent = this.canFreeSpace(liveBytes, shortage);
    const plan = isUrgent ? planForSpace(sortedFiles) : planMerge(sortedFiles, liveBytes);
    if (plan === undefined) return Promise.resolve(false);
    const files = sortedFiles.slice(plan.from, plan.to);
    // Estimate from live bytes, so that deleting data eventually allows a merge on a full disk.
    const resultBytes = Math.min(totalBytesOf(files), plan.from === 0 ? liveBytes : Infinity);
    const mergeBytes = this.mergeBytes(liveBytes);
    const isSplit = plan.freesSpace && resultBytes > mergeBytes && !this.hasSpaceFor(resultBytes);
    const stepBytes = isSplit ? mergeBytes : resultBytes;
    const makeSpace = (): boolean => {
      if (!isUrgent) return this.hasSpaceFor(stepBytes);
      // The files of earlier steps may be pinned, and the log goes on growing.
      const fits = stepBytes * blocksRatio < must(shortage).usableBytes();
      if (fits) shortage?.makeSpace(stepBytes * blocksRatio);
      return fits;
    };
    const steps = stepsOf(files, isSplit ? stepBytes : Infinity, plan.from === 0);
    this.#merging = this.#mergeAll(steps, liveBytes, makeSpace).finally(() => {
      this.#merging = undefined;
    });
    return this.#merging;
  }

  /** The free space that a merge of all sorted files needs. */
  mergeBytes(liveBytes: number): number {
    return mergeBytesOf(this.sortedFiles, liveBytes);
  }

  /** Whether the disk is short, and a merge of all sorted files is worthwhile and fits. */
  canFreeSpace(liveBytes: number, shortage: DiskShortage | undefined): boolean {
    const { length } = this.sortedFiles;
    if (shortage === undefined || length < 2) return false;
    const bytes = this.checkpointBytes - length * fileFrameBytes;
    if (!isWorthRewriting({ bytes, liveBytes }, shortage)) return false;
    return this.mergeBytes(liveBytes) * blocksRatio < shortage.usableBytes();
  }

  /** Whether rows of this size fit the disk with ease. False if its space is unknown. */
  hasSpaceFor(bytes: number): boolean {
    try {
      return this.#files.freeBytesSync(this.#directory) >= bytes * mergeSpaceRatio;
    } catch (error) {
      // The log makes the same call, and reports its error.
      if (systemErrorCode(error) === undefined) throw error;
      return false;
    }
  }

  /**
   * Visits the live rows of the newest checkpoint, even if it is replaced meanwhile. Throws
   * TrubaError DATADAMAGED, STOPPED if the replica was removed, or system errors.
   */
  async eachRow(visit: (row: SortedFileRow) => void): Promise<void> {
    if (this.#closed || this.state === undefined)
      throw new TrubaError("STOPPED", `partition ${this.#partition} has no checkpoint`);
    const exported = await this.exportFiles();
    await exported.eachRow(visit).finally(() => exported.release());
  }

  /** Exports the newest checkpoint, which must exist. Its files are kept until it is released. */
  exportFiles(): Promise<ExportedCheckpoint> {
    assert(!this.#closed, "the checkpoint store is closed");
    const manifest = must(this.#current.manifest, "there is no checkpoint to export");
    assert(manifest.state !== null, "there is no checkpoint to export");
    const { sortedFiles } = manifest;
    for (const file of sortedFiles) this.#strays.pin(this.#current.pathOf(file));
    const exported = new ExportedCheckpoint(
      {
        files: this.#files,
        clock: this.#clock,
        directory: this.#directory,
        partition: this.#partition,
      },
      manifest,
      () => {
        this.#exports.delete(exported);
        for (const file of sortedFiles) this.#strays.unpin(this.#current.pathOf(file));
        // After an uncertain replacement, the manifest on disk may still list these files.
        if (!this.#closed && !this.#current.isInDoubt) void this.#strays.removeAll();
      },
    );
    this.#exports.add(exported);
    return Promise.resolve(exported);
  }

  /**
   * Starts receiving a checkpoint, kept apart until adopted. Its file ids are at least `minFileId`.
   */
  receive(minFileId = 0): CheckpointReceiver {
    assert(!this.#closed, "the checkpoint store is closed");
    const receiver = new CheckpointReceiver({
      files: this.#files,
      directory: this.#directory,
      partition: this.#partition,
      nextFileId: () => (this.#nextFileId = Math.max(this.#nextFileId, minFileId) + 1) - 1,
      remove: (path) => this.#strays.remove(path),
      received: (checkpoint) => this.#receivers.set(receiver, checkpoint),
      ended: () => this.#receivers.delete(receiver),
    });
    this.#receivers.set(receiver, undefined);
    return receiver;
  }

  /**
   * Atomically replaces this checkpoint with a received one, then removes the old sorted files.
   * `fields` override its state; the default marks it as installed. No delta or load may run
   * meanwhile; a merge is cancelled. After a crash, either the old or the new checkpoint is found
   * intact.
   *
   * Throws system errors; the store is then unchanged, and the checkpoint must be received again.
   */
  adopt(received: ReceivedCheckpoint, fields: object = { installed: 1 }): Promise<void> {
    assert(!this.#closed, "the checkpoint store is closed");
    assert(this.#adopting === undefined, "an adoption is already in progress");
    assert(this.#adding === undefined, "cannot adopt while a delta is being written");
    assert(this.#loading === undefined, "cannot adopt during a load");
    const receiver = [...this.#receivers].find(([, checkpoint]) => checkpoint === received)?.[0];
    must(receiver, "the checkpoint was already adopted, or is another store's").adopted();
    const state = copyOf({ ...received.state, ...fields });
    this.#adopting = this.#adopt(received.sortedFiles, state).finally(() => {
      this.#adopting = undefined;
    });
    return this.#adopting;
  }

  /** Cancels a merge and transfers, waits for other work, and closes all files. Never throws. */
  async close(): Promise<void> {
    this.#closed = true;
    const receivers = [...this.#receivers.keys()].map((receiver) => receiver.abandon());
    await Promise.allSettled([this.#adding, this.#merging, this.#loading, this.#adopting]);
    await this.#checking?.catch(() => {});
    await Promise.allSettled(receivers);
    for (const exported of this.#exports) await exported.end();
  }

  async #load(sink: RowSink): Promise<void> {
    const slice = new TimeSlice(this.#clock);
    for (const file of this.sortedFiles) {
      const reader = new SortedFileReader(this.#files, this.#directory, this.#partition, file);
      try {
        while (await reader.nextBlock()) {
          while (!reader.deliver(sink, slice)) await slice.yieldToEventLoop();
          if (slice.isOver()) await slice.yieldToEventLoop();
        }
      } finally {
        await reader.close();
      }
    }
  }

  async #add(
    { source, liveBytes, isBase }: AddedRows,
    state: Readonly<Record<string, unknown>>,
  ): Promise<void> {
    await this.#makeFirstManifest();
    const dropDeleted = isBase || this.sortedFiles.length === 0;
    const added = await this.#writeSortedFiles(liveBytes, async (writer, slice) => {
      if (source.next()) await encodeRows({ source, writer, slice, dropDeleted });
      return true;
    });
    await this.#current.replace(must(added), (sortedFiles) => ({
      sortedFiles: withKinds([...(isBase ? [] : sortedFiles), ...must(added)]),
      state,
    }));
  }

  async #check(sortedFiles: readonly SortedFile[]): Promise<void> {
    const exported = await this.exportFiles();
    const place = { files: this.#files, directory: this.#directory, partition: this.#partition };
    try {
      for (const file of sortedFiles) if (!this.#closed) await checkWholeFile(place, file);
    } finally {
      exported.release();
    }
  }

  /**
   * Writes an empty manifest before the first sorted file, so that files without one prove it was
   * lost.
   */
  async #makeFirstManifest(): Promise<void> {
    if (this.#current.manifest !== undefined) return;
    await this.#current.replace([], (sortedFiles) => ({ sortedFiles, state: null }));
  }

  async #adopt(
    sortedFiles: readonly SortedFile[],
    state: Readonly<Record<string, unknown>>,
  ): Promise<void> {
    const incoming = `${this.#directory}/${incomingName}`;
    try {
      // A running merge cancels itself. If it has already installed its result, that is replaced.
      await this.#merging?.catch(() => {});
      await this.#makeFirstManifest();
      for (const file of sortedFiles)
        await this.#files.rename(
          `${incoming}/${sortedFileName(file.id)}`,
          this.#current.pathOf(file),
        );
    } catch (error) {
      for (const file of sortedFiles) {
        await this.#strays.remove(`${incoming}/${sortedFileName(file.id)}`);
        await this.#strays.remove(this.#current.pathOf(file));
      }
      throw error;
    }
    await this.#current.replace(sortedFiles, () => ({ sortedFiles, state }));
  }

  /** Resolves with whether any step was done. */
  async #mergeAll(
    steps: readonly MergeStep[],
    liveBytes: number,
    makeSpace: () => boolean,
  ): Promise<boolean> {
    for (const [doneCount, step] of steps.entries()) {
      try {
        if (!makeSpace() || !(await this.#merge(step, liveBytes))) return doneCount > 0;
      } finally {
        this.#writers.clear();
      }
    }
    return true;
  }

  async #merge({ merged, hiding, dropDeleted }: MergeStep, liveBytes: number): Promise<boolean> {
    const readers: SortedFileReader[] = [];
    let written: readonly WrittenFile[] | undefined;
    try {
      for (const info of [...merged, ...hiding]) {
        readers.push(new SortedFileReader(this.#files, this.#directory, this.#partition, info));
      }
      const isCancelled = (): boolean => this.#closed || this.#adopting !== undefined;
      const merge = { readers, hidingCount: hiding.length, dropDeleted, isCancelled };
      written = await this.#writeSortedFiles(liveBytes, (writer, slice) => {
        // Even without rows the base is replaced, so that no delta takes its place.
        writer.begin();
        return mergeSortedFiles({ ...merge, writer, slice });
      });
    } finally {
      for (const reader of readers) await reader.close();
    }
    if (written === undefined) return false;
    const into = written;
    const ids = new Set(merged.map((info) => info.id));
    await this.#current.replace(into, (sortedFiles, state) => ({
      sortedFiles: withKinds(
        sortedFiles.flatMap((info): readonly WrittenFile[] => {
          if (!ids.has(info.id)) return [info];
          return info.id === merged[0]?.id ? into : [];
        }),
      ),
      state,
    }));
    const facts = { runs: merged.length, bytes: totalBytesOf(merged), into: totalBytesOf(into) };
    this.#logger.debug({ partition: this.#partition, ...facts }, "checkpoint runs merged");
    return true;
  }

  /**
   * Writes sorted files under new ids and syncs them, but not the directory. Returns `undefined` if
   * `fill` returns false. On any failure the files are removed and never written again.
   */
  async #writeSortedFiles(
    liveBytes: number,
    fill: (writer: SplitWriter, slice: TimeSlice) => Promise<boolean>,
  ): Promise<readonly WrittenFile[] | undefined> {
    const create = (): SortedFileWriter =>
      new SortedFileWriter(this.#files, this.#directory, {
        id: this.#nextFileId++,
        partition: this.#partition,
      });
    const writer = new SplitWriter(create, fileMaxBytesOf(liveBytes));
    this.#writers.add(writer);
    let written: readonly WrittenFile[] | undefined;
    try {
      if (await fill(writer, new TimeSlice(this.#clock))) written = await writer.finish();
      return written;
    } finally {
      if (written === undefined)
        for (const path of writer.abandon()) await this.#strays.remove(path);
    }
  }
}

function withKinds(sortedFiles: readonly WrittenFile[]): SortedFile[] {
  return sortedFiles.map((file, place) => ({ ...file, kind: place === 0 ? "base" : "delta" }));
}

function copyOf(state: object): Readonly<Record<string, unknown>> {
  return JSON.parse(sortedJson(state)) as Readonly<Record<string, unknown>>;
}
