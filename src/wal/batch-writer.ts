/**
 * Writes batches in order, each with one write and one sync, and rotates full segments.
 *
 * A batch is written only after the previous one is synced. A new segment's header and name are
 * durable before the link batch that names it. Its first batch restates all metadata.
 *
 * Where overwriting takes new blocks, a write may find no space. It is retried, with the same bytes
 * and place, until there is room. Nothing is acknowledged or written after it until its sync, so a
 * crash meanwhile leaves an ordinary torn batch at the end of the log.
 */
import { assert, must } from "../base/assert.ts";
import type { Clock } from "../base/time/clock.ts";
import { errorText } from "../base/errors.ts";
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
import { type DiskStep, type DiskWrite, mayPass } from "./log-step.ts";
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
  /** The log goes on in this segment. */
  readonly onRotated: (id: number, path: string) => void;
  readonly onFailure: (error: Error) => void;
}

export interface WriterStatistics {
  readonly mode: "sync" | "pool";
  readonly batches: number;
  readonly bytes: number;
  /** Moving average of the time for a write and its sync, in milliseconds. */
  readonly syncAverageMs: number;
  readonly syncMaxMs: number;
  /** Of each write and its sync, in seconds. */
  readonly syncDurations: Histogram;
}

/** Seconds. */
const syncBounds = [
  0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5,
];

export class BatchWriter {
  readonly #options: BatchWriterOptions;
  readonly #salt: number;
  /** Link batches and restatements. */
  readonly #own = new BatchBuffer(4_096);
  #segment = 0;
  #length = 0;
  #handle: FileHandle | undefined;
  /** The segment before, while its last batch is written. */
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
  #maxMs = 0;
  /** Duration of each write and its sync, in seconds. */
  readonly #syncDurations = new Histogram(syncBounds);

  constructor(options: BatchWriterOptions) {
    this.#options = options;
    this.#mode = new SyncMode(options.clock);
    this.#salt = saltOf(options.nodeId);
  }

  /** A write has begun and its callback has not been called. */
  get busy(): boolean {
    return this.#busy;
  }

  /** Segment that is written. */
  get segment(): number {
    return this.#segment;
  }

  /** Where the next batch goes, if it fits. */
  get position(): number {
    return this.#position;
  }

  /** Bytes that are left in the segment that is written. */
  get roomBytes(): number {
    return this.#length - this.#position;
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

  /** Goes on in a recovered segment. A segment without a batch gets its first one now. */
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

  /** Opens a spare with no link to it: in an empty log, or after a lost end at batch `sequence`. */
  begin(spare: string, segment: number, sequence: number): void {
    this.#sequence = sequence;
    for (const step of this.#open(spare, segment)) {
      if ("act" in step) {
        step.act();
        continue;
      }
      step.handle.writeSync(step.bytes, step.position);
      step.handle.syncDataSync();
    }
    // As if there had been a link.
    if (segment > 1) this.#sequence += 1;
    const write = this.#restatement();
    write.handle.writeSync(write.bytes, write.position);
    write.handle.syncDataSync();
    this.#advance(write.bytes.length);
  }

  /** Writes in order. `done` runs when all are durable; in sync mode before this returns. */
  write(batches: readonly BatchBuffer[], done: () => void): void {
    assert(!this.#busy, "a write is under way");
    this.#busy = true;
    let written = 0;
    try {
      while (this.#mode.current === "sync" && written < batches.length) {
        const batch = must(batches[written]);
        if (!this.#fits(batch)) {
          if (this.#options.pool.spares === 0) break;
          this.#rotation = this.#rotate();
          if (!this.#goOnSync()) break;
        }
        // A refused write is retried from the thread pool.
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

  /** No write may be under way, except a failed one. */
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
        if (this.#rotation === undefined && !this.#fits(batch)) {
          await this.#options.pool.ready();
          this.#rotation = this.#rotate();
        }
        if (this.#rotation !== undefined) await this.#goOn();
        await this.#persist(this.#placed(batch));
        this.#durable(batch);
      }
      this.#busy = false;
      // Inside the try: no caller would see its error.
      done();
    } catch (error) {
      this.#fail(error);
    }
  }

  #fits(batch: BatchBuffer): boolean {
    return this.#position + batch.encodedBytes + linkBatchBytes <= this.#length;
  }

  /** The steps to the next segment. Each write is synced before the next step. */
  *#rotate(): Generator<DiskStep, undefined> {
    const spare = must(this.#options.pool.take());
    const old = must(this.#handle);
    this.#retiring = old;
    const oldPosition = this.#position;
    const oldSegment = this.#segment;
    yield* this.#open(spare, oldSegment + 1);
    this.#own.clear();
    this.#own.stage(kinds.link, undefined, this.#segment, 0);
    this.#sequence += 1;
    const link = { segment: oldSegment, offset: oldPosition };
    const bytes = this.#own.finish({ ...link, sequence: this.#sequence, salt: this.#salt });
    yield { handle: old, bytes, position: oldPosition };
    old.closeSync();
    this.#retiring = undefined;
    const write = this.#restatement();
    yield write;
    this.#advance(write.bytes.length);
    const path = pathOf(this.#options.directory, segmentFile(this.#segment));
    yield { act: () => this.#options.onRotated(this.#segment, path) };
    return undefined;
  }

  /** Continues the rotation; `false`: the pending step must be retried. */
  #goOnSync(): boolean {
    const steps = must(this.#rotation);
    this.#step ??= steps.next().value;
    while (this.#step !== undefined) {
      if (!this.#persistSync(this.#step)) return false;
      this.#step = steps.next().value;
    }
    this.#rotation = undefined;
    return true;
  }

  async #goOn(): Promise<void> {
    const steps = must(this.#rotation);
    this.#step ??= steps.next().value;
    while (this.#step !== undefined) {
      await this.#persist(this.#step);
      this.#step = steps.next().value;
    }
    this.#rotation = undefined;
  }

  /** Makes a spare the segment of this id: header, name, both synced. */
  *#open(spare: string, id: number): Generator<DiskStep, undefined> {
    const { files, directory, segmentBytes, nodeId } = this.#options;
    const path = pathOf(directory, segmentFile(id));
    yield {
      act: () => {
        this.#handle = files.openSync(spare, "append");
      },
    };
    const handle = must(this.#handle);
    this.#segment = id;
    this.#length = segmentBytes;
    this.#position = segmentHeaderBytes;
    const header = { length: segmentBytes, id, sequence: this.#sequence, nodeId };
    yield { handle, bytes: encodeSegmentHeader(header), position: 0 };
    yield { act: () => files.renameSync(spare, path), later: () => files.rename(spare, path) };
    yield {
      act: () => files.syncDirectorySync(directory),
      later: () => files.syncDirectory(directory),
      syncs: true,
    };
    return undefined;
  }

  /** The first batch of a segment. */
  #restatement(): DiskWrite {
    this.#own.clear();
    this.#options.restate(this.#own);
    const fits = this.#fits(this.#own);
    assert(fits, `the metadata of all groups does not fit a segment of ${this.#length} bytes`);
    return this.#placed(this.#own);
  }

  #placed(batch: BatchBuffer): DiskWrite {
    assert(this.#fits(batch), "a batch does not fit its segment");
    const bytes = batch.finish(this.#place());
    return { handle: must(this.#handle), bytes, position: this.#position };
  }

  /** Where the next batch goes. */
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
    this.#options.onDurable(batch, place);
  }

  #advance(bytes: number): void {
    this.#position += bytes;
    this.#sequence += 1;
  }

  /** `false`: the system refuses it now, and it has to be done again. */
  #persistSync(step: DiskStep): boolean {
    const start = this.#options.clock.monotonicMs();
    try {
      if ("act" in step) {
        step.act();
        return true;
      }
      step.handle.writeSync(step.bytes, step.position);
    } catch (error) {
      if (!mayPass(error, step)) throw error;
      return false;
    }
    step.handle.syncDataSync();
    this.#measured(this.#options.clock.monotonicMs() - start);
    return true;
  }

  /** Does it again for as long as the system refuses it. */
  async #persist(step: DiskStep): Promise<void> {
    const { pool, clock } = this.#options;
    let start = clock.monotonicMs();
    for (;;) {
      try {
        if ("act" in step) await (step.later === undefined ? step.act() : step.later());
        else await step.handle.write(step.bytes, step.position);
        break;
      } catch (error) {
        if (!mayPass(error, step)) throw error;
        await pool.tryAgain(error);
        start = clock.monotonicMs();
      }
    }
    pool.wentOn();
    if ("act" in step) return;
    await step.handle.syncData();
    this.#measured(clock.monotonicMs() - start);
  }

  #measured(ms: number): void {
    this.#syncDurations.observe(ms / 1_000);
    this.#maxMs = Math.max(this.#maxMs, ms);
    this.#mode.measured(ms);
  }

  /** Stops for good: the last write may or may not be durable, and no retry could tell. */
  #fail(error: unknown): void {
    this.#busy = false;
    if (this.#stopped) return;
    this.#stopped = true;
    this.#options.onFailure(error instanceof Error ? error : new Error(errorText(error)));
  }
}
