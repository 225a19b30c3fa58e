/**
 * Writes batches in order, each with one write and one sync, and rotates full segments.
 *
 * A batch is written only after the previous one is synced. A new segment's header and file name
 * are durable before the link batch that refers to it. Its first batch restates all metadata.
 *
 * On a copy-on-write file system, even an overwrite can run out of space. It is retried, with the
 * same bytes and offset, until it succeeds. Nothing is acknowledged or written until its sync, so a
 * crash in the meantime leaves an ordinary torn batch at the end of the log.
 */
import { assert, must } from "../base/assert.ts";
import type { Clock } from "../base/time/clock.ts";
import { asError } from "../base/errors.ts";
import type { FileHandle, FileSystem } from "../base/files/file-system.ts";
import { Histogram } from "../base/histogram.ts";
import { BatchBuffer } from "./batch-buffer.ts";
import type { BatchPlace } from "./batch-buffer.ts";
import {
  encodeSegmentHeader,
  kinds,
  linkBatchBytes,
  saltOf,
  segmentHeaderBytes,
} from "./format.ts";
import { type DiskStep, type DiskWrite, isRetryableStep } from "./log-step.ts";
import { pathOf, segmentFile } from "./segment.ts";
import type { SegmentPool } from "./segment-pool.ts";
import { SyncMode } from "./sync-mode.ts";

export interface BatchWriterOptions {
  readonly files: FileSystem;
  readonly clock: Clock;
  readonly pool: SegmentPool;
  readonly directory: string;
  readonly segmentBytes: number;
  readonly nodeId: number;
  /** Stages the metadata of all groups. */
  readonly restate: (batch: BatchBuffer) => void;
  readonly onDurable: (batch: BatchBuffer, place: BatchPlace) => void;
  /** Called when the log continues in a new segment. */
  readonly onRotated: (id: number, path: string, length: number) => void;
  readonly onFailure: (error: Error) => void;
}

export interface WriterStatistics {
  readonly mode: "sync" | "pool";
  readonly batches: number;
  readonly bytes: number;
  /** Moving average of the time for a write and its sync, in milliseconds. */
  readonly syncAverageMs: number;
  readonly syncMaxMs: number;
  /** The duration of each write and its sync, in seconds. */
  readonly syncDurations: Histogram;
}

/** Histogram buckets, in seconds. */
const syncBounds = [
  0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5,
];

export class BatchWriter {
  /** The writer leaves this segment early, as soon as a spare is ready. */
  damagedSegment = 0;
  readonly #options: BatchWriterOptions;
  readonly #salt: number;
  /** The buffer for link batches and restated metadata. */
  readonly #internalBatch = new BatchBuffer(4_096);
  #segment = 0;
  #length = 0;
  #handle: FileHandle | undefined;
  /** The previous segment's handle, kept open until its link batch is written. */
  #retiring: FileHandle | undefined;
  /** The rotation in progress, and its pending step. */
  #rotation: Generator<DiskStep, undefined> | undefined;
  #step: DiskStep | undefined;
  #position = 0;
  #sequence = 0;
  #busy = false;
  #stopped = false;
  readonly #mode: SyncMode;
  #batches = 0;
  #bytes = 0;
  /** What this process has written to the active segment. */
  #inSegment = { batches: 0, bytes: 0 };
  #maxMs = 0;
  /** Duration of each write and its sync, in seconds. */
  readonly #syncDurations = new Histogram(syncBounds);

  constructor(options: BatchWriterOptions) {
    this.#options = options;
    this.#mode = new SyncMode(options.clock);
    this.#salt = saltOf(options.nodeId);
  }

  /** Whether a write has started and its callback has not been called yet. */
  get busy(): boolean {
    return this.#busy;
  }

  /** The id of the active segment. */
  get segment(): number {
    return this.#segment;
  }

  /** Whether the next write begins a new segment because of damage. */
  get isLeaving(): boolean {
    return this.#segment <= this.damagedSegment && this.#options.pool.spares > 0;
  }

  /** The offset of the next batch, if it fits into the active segment. */
  get position(): number {
    return this.#position;
  }

  /** The size of the active segment. */
  get length(): number {
    return this.#length;
  }

  /** The free bytes in the active segment. */
  get roomBytes(): number {
    return this.#length - this.#position;
  }

  get writtenBytes(): number {
    return this.#bytes;
  }

  get statistics(): WriterStatistics {
    return {
      mode: this.#mode.current,
      batches: this.#batches,
      bytes: this.#bytes,
      syncAverageMs: this.#mode.averageMs,
      syncMaxMs: this.#maxMs,
      syncDurations: this.#syncDurations,
    };
  }

  /** Resumes writing in a recovered segment. An empty segment gets its first batch now. */
  resume(at: { segment: number; length: number; position: number; sequence: number }): void {
    this.#segment = at.segment;
    this.#length = at.length;
    this.#position = at.position;
    this.#sequence = at.sequence;
    const path = pathOf(this.#options.directory, segmentFile(at.segment));
    this.#handle = this.#options.files.openSync(path, "append");
    if (at.position > segmentHeaderBytes) return;
    const write = this.#restatement();
    write.handle.writeSync(write.bytes, write.position);
    write.handle.syncDataSync();
    this.#advance(write.bytes.length);
  }

  /**
   * Turns a spare into a segment that no link refers to: in an empty log, or after the log's end
   * was lost at batch `sequence`.
   */
  begin(spare: string, segment: number, sequence: number): void {
    this.#sequence = sequence;
    performSync(this.#open(spare, segment));
    // Skip the sequence number that a link batch would have used.
    if (segment > 1) this.#sequence += 1;
    const write = this.#restatement();
    write.handle.writeSync(write.bytes, write.position);
    write.handle.syncDataSync();
    this.#advance(write.bytes.length);
  }

  /** Continues in the pool's spare, which has this size. Only for a start: errors are thrown. */
  rotateNow(length: number): void {
    performSync(this.#rotate(length));
  }

  /**
   * Writes batches in order, then calls `done` once all are durable (synchronously in sync mode).
   */
  write(batches: readonly BatchBuffer[], done: () => void): void {
    assert(!this.#busy, "a write is already in progress");
    this.#busy = true;
    let written = 0;
    try {
      while (this.#mode.current === "sync" && written < batches.length) {
        const batch = must(batches[written]);
        if (this.isLeaving || !this.#fits(batch)) {
          if (this.#options.pool.spares === 0) break;
          this.#rotation = this.#rotate();
          if (!this.#continueRotationSync()) break;
        }
        // A write that lacked space or file descriptors is retried in the thread pool.
        if (!this.#persistSync(this.#placed(batch))) break;
        this.#durable(batch);
        written += 1;
      }
    } catch (error) {
      this.#fail(error);
      return;
    }
    if (written < batches.length) {
      void this.#writePooled(batches, written, done);
      return;
    }
    this.#busy = false;
    done();
  }

  /** Closes the files. No write may be in progress, unless it has failed. */
  close(): void {
    this.#stopped = true;
    this.#retiring?.closeSync();
    this.#handle?.closeSync();
    this.#handle = undefined;
  }

  async #writePooled(
    batches: readonly BatchBuffer[],
    written: number,
    done: () => void,
  ): Promise<void> {
    try {
      for (let i = written; i < batches.length; i++) {
        const batch = must(batches[i]);
        if (this.#rotation === undefined && (this.isLeaving || !this.#fits(batch))) {
          await this.#options.pool.ready();
          this.#rotation = this.#rotate();
        }
        if (this.#rotation !== undefined) await this.#continueRotation();
        await this.#persist(this.#placed(batch));
        this.#durable(batch);
      }
      this.#busy = false;
      // Called inside the try block, because no caller would see an error that it throws.
      done();
    } catch (error) {
      this.#fail(error);
    }
  }

  #fits(batch: BatchBuffer): boolean {
    return this.#position + batch.encodedBytes + linkBatchBytes <= this.#length;
  }

  /**
   * Yields the steps that switch to the next segment. Each write is synced before the next step.
   */
  *#rotate(length?: number): Generator<DiskStep, undefined> {
    const batchBytes = this.#inSegment.bytes / Math.max(1, this.#inSegment.batches);
    const spare = must(this.#options.pool.take(batchBytes));
    this.#inSegment = { batches: 0, bytes: 0 };
    const old = must(this.#handle);
    this.#retiring = old;
    const oldPosition = this.#position;
    const oldSegment = this.#segment;
    yield* this.#open(spare, oldSegment + 1, length);
    this.#internalBatch.clear();
    this.#internalBatch.stage(kinds.link, undefined, this.#segment, 0);
    this.#sequence += 1;
    const link = { segment: oldSegment, offset: oldPosition };
    const bytes = this.#internalBatch.finish({
      ...link,
      sequence: this.#sequence,
      salt: this.#salt,
    });
    yield { handle: old, bytes, position: oldPosition };
    old.closeSync();
    this.#retiring = undefined;
    const write = this.#restatement();
    yield write;
    this.#advance(write.bytes.length);
    const path = pathOf(this.#options.directory, segmentFile(this.#segment));
    yield { act: () => this.#options.onRotated(this.#segment, path, this.#length) };
    return undefined;
  }

  /** Continues the rotation synchronously. Returns `false` if the pending step must be retried. */
  #continueRotationSync(): boolean {
    const steps = must(this.#rotation);
    this.#step ??= steps.next().value;
    while (this.#step !== undefined) {
      if (!this.#persistSync(this.#step)) return false;
      this.#step = steps.next().value;
    }
    this.#rotation = undefined;
    return true;
  }

  async #continueRotation(): Promise<void> {
    const steps = must(this.#rotation);
    this.#step ??= steps.next().value;
    while (this.#step !== undefined) {
      await this.#persist(this.#step);
      this.#step = steps.next().value;
    }
    this.#rotation = undefined;
  }

  /** Turns a spare into segment `id`: writes its header and renames it, syncing both. */
  *#open(
    spare: string,
    id: number,
    length = this.#options.segmentBytes,
  ): Generator<DiskStep, undefined> {
    const { files, directory, nodeId } = this.#options;
    const path = pathOf(directory, segmentFile(id));
    yield {
      act: () => {
        this.#handle = files.openSync(spare, "append");
      },
    };
    const handle = must(this.#handle);
    this.#segment = id;
    this.#length = length;
    this.#position = segmentHeaderBytes;
    const header = { length, id, sequence: this.#sequence, nodeId };
    yield { handle, bytes: encodeSegmentHeader(header), position: 0 };
    yield { act: () => files.renameSync(spare, path), later: () => files.rename(spare, path) };
    yield {
      act: () => files.syncDirectorySync(directory),
      later: () => files.syncDirectory(directory),
      syncs: true,
    };
    return undefined;
  }

  /** Builds the first batch of a segment, which restates the metadata of all groups. */
  #restatement(): DiskWrite {
    this.#internalBatch.clear();
    this.#options.restate(this.#internalBatch);
    const fits = this.#fits(this.#internalBatch);
    assert(fits, `the metadata of all groups does not fit a segment of ${this.#length} bytes`);
    return this.#placed(this.#internalBatch);
  }

  #placed(batch: BatchBuffer): DiskWrite {
    assert(this.#fits(batch), "a batch does not fit its segment");
    const bytes = batch.finish(this.#place());
    return { handle: must(this.#handle), bytes, position: this.#position };
  }

  /** The location of the next batch. */
  #place(): BatchPlace {
    return {
      segment: this.#segment,
      offset: this.#position,
      sequence: this.#sequence + 1,
      salt: this.#salt,
    };
  }

  #durable(batch: BatchBuffer): void {
    const place = this.#place();
    const bytes = batch.encodedBytes;
    this.#advance(bytes);
    this.#batches += 1;
    this.#bytes += bytes;
    this.#inSegment.batches += 1;
    this.#inSegment.bytes += bytes;
    this.#options.onDurable(batch, place);
  }

  #advance(bytes: number): void {
    this.#position += bytes;
    this.#sequence += 1;
  }

  /**
   * Performs a step. Returns `false` if it lacked space or file descriptors and must be retried.
   */
  #persistSync(step: DiskStep): boolean {
    const start = this.#options.clock.monotonicMs();
    try {
      if ("act" in step) {
        step.act();
        return true;
      }
      step.handle.writeSync(step.bytes, step.position);
    } catch (error) {
      if (!isRetryableStep(error, step)) throw error;
      return false;
    }
    step.handle.syncDataSync();
    this.#measured(this.#options.clock.monotonicMs() - start);
    return true;
  }

  /** Performs a step, retrying for as long as it lacks space or file descriptors. */
  async #persist(step: DiskStep): Promise<void> {
    const { pool, clock } = this.#options;
    let start = clock.monotonicMs();
    for (;;) {
      try {
        if ("act" in step) await (step.later === undefined ? step.act() : step.later());
        else await step.handle.write(step.bytes, step.position);
        break;
      } catch (error) {
        if (!isRetryableStep(error, step)) throw error;
        await pool.waitForRetry(error);
        start = clock.monotonicMs();
      }
    }
    pool.retrySucceeded();
    if ("act" in step) return;
    await step.handle.syncData();
    this.#measured(clock.monotonicMs() - start);
  }

  #measured(ms: number): void {
    this.#syncDurations.observe(ms / 1_000);
    this.#maxMs = Math.max(this.#maxMs, ms);
    this.#mode.measured(ms);
  }

  /** Stops permanently: the last write may or may not be durable, and a retry could not tell. */
  #fail(error: unknown): void {
    this.#busy = false;
    if (this.#stopped) return;
    this.#stopped = true;
    this.#options.onFailure(asError(error));
  }
}

function performSync(steps: Iterable<DiskStep>): void {
  for (const step of steps) {
    if ("act" in step) {
      step.act();
      continue;
    }
    step.handle.writeSync(step.bytes, step.position);
    step.handle.syncDataSync();
  }
}
