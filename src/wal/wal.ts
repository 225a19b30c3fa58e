/**
 * A node's write-ahead log, shared by all groups so that one write and sync serves them all.
 * Staging copies a record into a batch, and `flush` makes it durable. {@link WalGroup} and `read`
 * show only durable records.
 *
 * A write that lacks disk space or file descriptors waits. Any other write error, and any sync
 * error, is fatal, because no retry can tell whether the bytes are on disk. Nothing more is
 * acknowledged then, and the process must exit. See docs/inside/wal-format.md for the format and
 * for recovery.
 */
import { dirname } from "node:path";
import { assert, must } from "../base/assert.ts";
import { isOutOfSpace, TrubaError } from "../base/errors.ts";
import type { LogDisk } from "../base/files/file-system.ts";
import { runInSlices } from "../base/time/steps.ts";
import { BatchBuffer, type BatchPlace } from "./batch-buffer.ts";
import { BatchWriter } from "./batch-writer.ts";
import { type DiskFacts, type PendingWrites, rescueBytesOf } from "./disk-space.ts";
import type { EntryPlaces } from "./entry-index.ts";
import { EntryReader, type WalEntry } from "./entry-reader.ts";
import { encodeVote, kinds, saltOf, sealPadBytes, segmentHeaderBytes } from "./format.ts";
import type { WalRecordKind } from "./format.ts";
import { GroupLog, type StoredHardState, type WalGroup } from "./group.ts";
import type { LogCursor } from "./log-cursor.ts";
import { type RecoveredLog, repairLog, readLogInSteps } from "./recovery.ts";
import { SalvagedLog } from "./salvaged-log.ts";
import { type Segment, pathOf, segmentFile, sizeOf } from "./segment.ts";
import { SegmentList } from "./segment-list.ts";
import { type ReleasedSegment, SegmentPool } from "./segment-pool.ts";
import { StagedBatches } from "./staged-batches.ts";
import { type WalOptions, type WalStatistics, sharedWalOptions } from "./wal-options.ts";

export type { StoredHardState, WalEntry, WalGroup };
export type { DiskSpace, WalOptions, WalStatistics } from "./wal-options.ts";

/** The share of its last segment that a member keeps for votes, trims and removals. */
const removalsShare = 1 / 16;

export class Wal {
  readonly #options: WalOptions;
  readonly #groups: Map<number, GroupLog>;
  readonly #disk: LogDisk;
  readonly #pool: SegmentPool;
  readonly #writer: BatchWriter;
  readonly #reader: EntryReader;
  readonly #segments: SegmentList;
  /** Whether the log held no record of any group when it was opened. */
  readonly empty: boolean;
  /** Whether it was opened despite damage. */
  readonly wasDamaged: boolean;
  /** If set, the reason why even a group without any known record counts as damaged. */
  readonly #lost: string | undefined;
  readonly #staged: StagedBatches;
  readonly #sealBatch = new BatchBuffer(256);
  /** Whether the last batch has records and no later batch proves that it was synced. */
  #unsealed: boolean;
  #flushes = 0;
  /** The value of {@link writtenBytes} once the last flush is done. */
  #flushEndBytes = 0;
  #failed: Error | undefined;
  #closing: Promise<void> | undefined;
  /** Called when a write has completed or failed. */
  #onIdle: (() => void) | undefined;
  /** Receives the released segments. */
  #keeper: ((segment: Pick<Segment, "id" | "path" | "length">) => void) | undefined;
  /** See `RecoveredLog.stale`. They are released first. */
  readonly #stale: number[];
  #durableEnd: LogCursor = { segment: 0, offset: 0 };
  #entriesEnd = this.#durableEnd;
  #heldFrom = Infinity;
  #heldSegments = 0;

  private constructor(options: WalOptions, log: RecoveredLog, disk: LogDisk) {
    this.#options = options;
    this.#disk = disk;
    this.#segments = new SegmentList(options.files);
    this.#groups = log.replay.groups;
    this.wasDamaged = log.damages.length > 0;
    this.empty = log.replay.records === 0;
    this.#unsealed = log.lastBatch?.records.some(({ kind }) => kind !== kinds.pad) ?? false;
    this.#staged = new StagedBatches(options.segmentBytes);
    this.#lost = log.replay.lost;
    this.#stale = [...log.stale];
    if (options.awaitsKeeper !== true) this.#keeper = (segment) => this.recycle(segment);
    for (const group of this.#groups.values()) group.stageFromDurable();
    const onFailure = (error: Error) => this.#fail(error);
    const roomBytes = (): number => this.#writer.roomBytes;
    const closedBytes = (): number => this.#segments.closedBytes;
    this.#pool = new SegmentPool({
      ...sharedWalOptions(options),
      disk,
      onFailure,
      roomBytes,
      closedBytes,
    });
    this.#writer = new BatchWriter({
      ...sharedWalOptions(options),
      disk,
      nodeId: options.nodeId,
      pool: this.#pool,
      restate: (batch) => this.#restate(batch),
      onDurable: (batch, place) => this.#durable(batch, place),
      onRotated: (id, path, length) => {
        this.#segments.add({ id, path, length, canBegin: true });
        this.#release();
      },
      onFailure,
    });
    this.#writer.damagedSegment = log.damagedSegment;
    this.#reader = new EntryReader({
      segmentOf: (id) => this.#segments.byId(id),
      salt: saltOf(options.nodeId),
      onFailure: (id) => this.noteDamage(id),
    });
  }

  /**
   * Recovers the log, or starts one in an empty directory. Throws TrubaError DATADAMAGED (see
   * `onDamage`) or DATAVERSION with the disk unchanged, or DISKFULL if no first segment fits.
   */
  static async open(options: WalOptions): Promise<Wal> {
    const { files, directory, segmentBytes, nodeId, logger } = options;
    assert(Number.isSafeInteger(nodeId), "a node id must be a safe integer");
    assert(segmentBytes % 8 === 0, "the segment size must be a multiple of 8");
    assert(segmentBytes >= 4_096, "the segment size must be at least 4,096 bytes");
    assert(segmentBytes <= 1_073_741_824, "the segment size must be at most 1 GiB");
    const log = await runInSlices(readLogInSteps(options, options.onDamage), options.clock);
    for (const damage of log.damages) logger.error({ directory, damage }, "the log is damaged");
    for (const file of log.stale.map(segmentFile))
      logger.warn({ directory, file }, "ignoring an old segment that the log does not need");
    const wal = new Wal(options, log, await files.openLogDisk(directory));
    try {
      if (log.segments.length === 0) await wal.#begin();
      else await wal.#resume(log);
    } catch (error) {
      await wal.abandon();
      if (!isOutOfSpace(error)) throw error;
      const text = `not enough disk space for the log in ${directory}; free some space, or enlarge the volume`;
      throw new TrubaError("DISKFULL", text, { cause: error });
    }
    logger.info(
      { directory, segments: wal.liveSegments, batch: log.sequence, ending: log.ending },
      "the write-ahead log is open",
    );
    wal.#durableEnd = { segment: wal.#writer.segment, offset: wal.#writer.position };
    wal.#entriesEnd = wal.#durableEnd;
    wal.#pool.start();
    return wal;
  }

  /** Returns the group with this id, 0 to 2^32 - 1. An unknown group is created empty. */
  group(id: number): WalGroup {
    return this.#group(id);
  }

  /** All groups that have records or were requested through {@link group}. */
  groups(): Iterable<WalGroup> {
    return this.#groups.values();
  }

  /**
   * The groups whose acknowledged records may be damaged, with the reason. Only their last known
   * hard state is valid. They cannot be read, and accept only `stageRemoved` (then `stageReset` for
   * a new replica). They stay listed, across restarts, until the removal is durable. If the lost
   * records could belong to any group, unknown groups are listed too once `group(id)` has requested
   * them.
   */
  get damaged(): ReadonlyMap<number, string> {
    const damaged = new Map<number, string>();
    for (const { id, damage } of this.#groups.values())
      if (damage !== undefined) damaged.set(id, damage);
    return damaged;
  }

  /** The newest segment in use that is known to be damaged. It could prevent the next start. */
  get damagedSegment(): number | undefined {
    const { damagedSegment } = this.#writer;
    return damagedSegment >= this.#segments.oldest ? damagedSegment : undefined;
  }

  /** Like {@link damagedSegment}, but true until the released file has lost its name as well. */
  get hasDamagedFile(): boolean {
    const { files, directory } = this.#options;
    const { damagedSegment } = this.#writer;
    return damagedSegment > 0 && files.existsSync(pathOf(directory, segmentFile(damagedSegment)));
  }

  /** Reports a failed read. If the segment is the active one, the next write or seal leaves it. */
  noteDamage(segment: number): void {
    if (segment <= this.#writer.damagedSegment) return;
    const { logger, directory } = this.#options;
    const text =
      "a read of the log has failed; writing a checkpoint, so that the next start does not need that segment";
    logger.warn({ directory, file: segmentFile(segment) }, text);
    this.#writer.damagedSegment = segment;
  }

  /**
   * Stages a copy of an entry, replacing the entries at or above its index. It must not leave a gap
   * or lower the term. Throws TrubaError TOOLARGE for a body that no segment can hold.
   */
  stageEntry(group: number, index: number, term: number, body: Uint8Array): void {
    const owner = this.#group(group);
    assert(index <= owner.stagedLast + 1, "an entry must not leave a gap");
    assert(index > owner.stagedTrim, "an entry must be above the trim point");
    const follows = index === owner.stagedLast + 1;
    assert(!follows || term >= owner.stagedLastTerm, "terms must not decrease along a log");
    this.#stage(kinds.entry, owner, index, term, body);
    owner.stagedLast = index;
    owner.stagedLastTerm = term;
  }

  /** Stages a hard state. It must be staged before the entries of its term. */
  stageHardState(group: number, state: StoredHardState): void {
    const vote = encodeVote(state.votedFor);
    this.#stage(kinds.hardState, this.#group(group), state.commit, state.term, vote);
  }

  /**
   * Resets the group to a checkpoint: its entries are dropped, and its next index is `index + 1`.
   */
  stageReset(group: number, index: number, term: number, token: Uint8Array): void {
    const owner = this.#group(group);
    this.#stage(kinds.reset, owner, index, term, token);
    owner.stagedLast = index;
    owner.stagedLastTerm = term;
    owner.stagedTrim = index;
  }

  /** Releases the entries up to `index`, at most the last one. `term` is that entry's term. */
  stageTrim(group: number, index: number, term: number): void {
    const owner = this.#group(group);
    assert(index <= owner.stagedLast, "a trim must not be above the last entry");
    if (index <= owner.stagedTrim) return;
    this.#stage(kinds.trim, owner, index, term);
    owner.stagedTrim = index;
  }

  /**
   * Removes the replica. Its last hard state is kept forever; a new replica starts with a reset.
   */
  stageRemoved(group: number, term: number, votedFor: number): void {
    const owner = this.#group(group);
    owner.stagedDamage = undefined;
    this.#stage(kinds.removed, owner, 0, term, encodeVote(votedFor));
    owner.stagedLast = 0;
    owner.stagedLastTerm = 0;
    owner.stagedTrim = 0;
  }

  /** Bytes that the next flush will write. */
  get stagedBytes(): number {
    return this.#staged.bytes;
  }

  get stagedRecords(): number {
    return this.#staged.records;
  }

  /** The number of flushes started. Records staged now are durable when the next one completes. */
  get flushes(): number {
    return this.#flushes;
  }

  /** The number of completed syncs. Unlike {@link flushes}, it includes seals and rotations. */
  get syncsCount(): number {
    return this.#writer.statistics.syncDurations.count;
  }

  /** Whether a flush is running, or waiting for disk space. */
  get busy(): boolean {
    return this.#writer.busy;
  }

  /**
   * Makes all staged records durable, in batches of at most `walBatchMaxBytes`, then calls `done`.
   * `done` may be called synchronously, and is never called after a failure. Do not call `flush`
   * again while the log is `busy`.
   */
  flush(done: () => void): void {
    this.#mustRun();
    assert(!this.busy, "a flush is already in progress");
    if (this.stagedRecords === 0) {
      done();
      return;
    }
    this.#unsealed = true;
    this.#flushes++;
    this.#flushEndBytes = this.writtenBytes + this.stagedBytes;
    this.#write(this.#staged.take(), done);
  }

  /**
   * Reads entries starting at `fromIndex`, which must not be trimmed: up to `maxBytes` of bodies,
   * but at least one if any exists. Throws TrubaError DATADAMAGED with file, offset, group and
   * index.
   */
  read(group: number, fromIndex: number, maxBytes: number): WalEntry[] {
    this.#mustRun();
    const owner = this.#group(group);
    assert(owner.damage === undefined, "cannot read from a damaged group");
    return this.#reader.read(owner, fromIndex, maxBytes);
  }

  /**
   * Appends an empty batch, if needed, as proof that the previous batch was synced. The log must be
   * idle, with nothing staged.
   */
  seal(done: () => void): void {
    this.#mustRun();
    assert(!this.busy, "a flush is already in progress");
    assert(this.stagedRecords === 0, "a log with staged records cannot be sealed");
    if (!this.#unsealed && !this.#writer.isLeaving) {
      done();
      return;
    }
    this.#sealBatch.clear();
    const pad = sealPadBytes(this.#writer.position);
    if (pad !== undefined) this.#sealBatch.stage(kinds.pad, undefined, 0, 0, Buffer.alloc(pad));
    this.#write([this.#sealBatch], () => {
      this.#unsealed = false;
      done();
    });
  }

  /**
   * The group that pins the oldest segment, and the segment count. Undefined if no group pins a
   * segment before the active one.
   */
  pinning(): { group: number; segments: number } | undefined {
    let pinning: GroupLog | undefined;
    for (const group of this.#groups.values()) {
      if (group.oldestSegment < (pinning?.oldestSegment ?? this.#writer.segment)) pinning = group;
    }
    return pinning && { group: pinning.id, segments: this.#segments.count };
  }

  /**
   * The number of segments that a group pins if it keeps its entries from `index` on, including the
   * active segment. 0 if it has no such entry.
   */
  segmentsFrom(group: number, index: number): number {
    const { entries } = this.#group(group);
    const first = Math.max(index, entries.first);
    return first > entries.last ? 0 : this.activeSegment - entries.segmentOf(first) + 1;
  }

  /** Reads all segments again, for the entries of damaged and removed replicas. */
  salvage(): SalvagedLog {
    return new SalvagedLog(this.#options);
  }

  /** Where a group's durable entries are, including the trimmed ones of unreleased segments. */
  placesOf(group: number): EntryPlaces {
    return this.#group(group).entries;
  }

  /**
   * Hands each segment that no group needs to `keeper`, during whose call {@link placesOf} still
   * has its entries. The keeper must pass the segments to {@link recycle} in the same order. Without
   * a keeper, the log keeps all segments.
   */
  releaseTo(keeper: ((segment: Pick<Segment, "id" | "length">) => void) | undefined): void {
    this.#keeper = keeper;
    this.#release();
  }

  recycle(segment: ReleasedSegment): void {
    this.#pool.recycle(segment);
  }

  /** Keeps this segment and all later ones, even if no group needs them. Infinity ends the hold. */
  holdFrom(segment: number): void {
    if (segment === this.#heldFrom) return;
    this.#heldFrom = segment;
    if (this.#failed === undefined) this.#release();
  }

  /** The number of segments that only the hold keeps. */
  get heldSegments(): number {
    return this.#heldSegments;
  }

  get oldestSegment(): number {
    return this.#segments.oldest;
  }

  /** The end of the last durable batch. */
  get durableEnd(): LogCursor {
    return this.#durableEnd;
  }

  /** No durable entry lies beyond it. It is the same object until another entry is durable. */
  get entriesEnd(): LogCursor {
    return this.#entriesEnd;
  }

  /** The id of the segment that is being written. Ids are consecutive. */
  get activeSegment(): number {
    return this.#writer.segment;
  }

  /** The total size of all segments, including spares. */
  get diskBytes(): number {
    return this.#segments.bytes + this.#pool.diskBytes;
  }

  /** The size of new segments. */
  get segmentBytes(): number {
    return this.#options.segmentBytes;
  }

  /** Without the {@link heldSegments}, which no checkpoint can free. */
  get liveSegments(): number {
    return this.#segments.count - this.#heldSegments;
  }

  /** For a reader of the segments. */
  get disk(): Pick<LogDisk, "maybeRead"> {
    return this.#disk;
  }

  /** Free disk space that new data may use, at the last check. */
  get spareBytes(): number {
    return this.#pool.spareBytes;
  }

  /** The bytes that this process has appended. */
  get writtenBytes(): number {
    return this.#writer.writtenBytes;
  }

  /** What the last check of the free space has found. */
  get diskFacts(): DiskFacts | undefined {
    return this.#pool.facts;
  }

  /** What a member's entries may use of the active segment, if no other follows. */
  get entryRoomBytes(): number {
    return this.#writer.roomBytes - this.#writer.length * removalsShare;
  }

  /**
   * Whether a member can stage this many bytes without making a flush wait for disk space. Asks for
   * the next segment if they need it. The level is `none` while that does not fit.
   */
  takes(bytes: number): boolean {
    if (this.#pool.cannotMeetDemand) return false;
    const flushingBytes = Math.max(0, this.#flushEndBytes - this.writtenBytes);
    const neededBytes = flushingBytes + this.stagedBytes + bytes;
    if (bytes === 0 || neededBytes <= this.entryRoomBytes) return true;
    const nextBytes = this.segmentBytes * (1 - removalsShare) + Math.max(0, this.spareBytes);
    return this.#pool.demand() && neededBytes <= nextBytes;
  }

  /** From now on, each check of the free space sets these writes aside. */
  setPendingWrites(pendingWrites: () => PendingWrites): void {
    this.#pool.pendingWrites = pendingWrites;
    this.checkSpace();
  }

  /** See {@link SegmentPool} for this method and the next two. */
  checkSpace(): void {
    this.#pool.checkSpace();
  }

  usableBytes(): number {
    return this.#pool.usableBytes();
  }

  makeSpace(bytes: number): void {
    this.#pool.makeSpace(bytes);
  }

  get statistics(): WalStatistics {
    return {
      ...this.#writer.statistics,
      liveSegments: this.#segments.count,
      spareSegments: this.#pool.spares,
      waits: this.#pool.waits,
      diskBytes: this.diskBytes,
    };
  }

  /** Flushes, seals, waits for background work, and closes. Aborts a flush that waits for space. */
  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    this.#pool.giveUp();
    await this.#idle();
    if (this.#failed === undefined) this.flush(() => {});
    await this.#idle();
    if (this.#failed === undefined && this.stagedRecords === 0) this.seal(() => {});
    await this.#idle();
    await this.abandon();
  }

  /** Closes the log without flushing or sealing it, so that a failed start writes nothing more. */
  async abandon(): Promise<void> {
    this.#failed ??= new Error("the log is closed");
    await this.#pool.stop();
    // A log that has failed may be unable to close its files, and has nothing left to lose.
    await this.#writer.close().catch(() => {});
    await this.#disk.close();
    this.#segments.close();
  }

  /** Resolves when no write is in progress. */
  async #idle(): Promise<void> {
    while (this.busy) {
      await new Promise<void>((resolve) => {
        this.#onIdle = resolve;
      });
    }
  }

  async #begin(): Promise<void> {
    const { files, directory, segmentBytes } = this.#options;
    files.makeDirectorySync(directory);
    // Sync even if the directory existed: an earlier start may have been killed before syncing it.
    await this.#disk.syncDirectory(dirname(directory));
    // Delete existing spares. They may come from a lost log whose segment ids are about to be
    // reused.
    this.#pool.adopt(false);
    await this.#pool.prepare();
    await this.#writer.begin(must(this.#pool.take()), 1, 0);
    const path = pathOf(directory, segmentFile(1));
    this.#segments.add({ id: 1, path, length: segmentBytes, canBegin: true });
  }

  async #resume(log: RecoveredLog): Promise<void> {
    const { files, directory, segmentBytes } = this.#options;
    await repairLog(files, directory, log);
    this.#pool.adopt(true);
    const { position, sequence, newSegment } = log;
    const last = must(log.segments.at(-1));
    for (const { id, length, canBegin } of log.segments) {
      const path = pathOf(directory, segmentFile(id));
      // If the last segment is empty, the writer adds its first batch below.
      const begun = id === last.id && newSegment === undefined && position === segmentHeaderBytes;
      this.#segments.add({ id, path, length, canBegin: canBegin || begun });
    }
    if (newSegment === undefined) {
      await this.#writer.resume({ segment: last.id, length: last.length, position, sequence });
      if (this.#pool.spares === 0) await this.#rescueFullLog();
    } else {
      if (this.#pool.spares === 0) await this.#pool.prepare();
      await this.#writer.begin(must(this.#pool.take()), newSegment, sequence);
      const path = pathOf(directory, segmentFile(newSegment));
      this.#segments.add({ id: newSegment, path, length: segmentBytes, canBegin: true });
    }
    this.#release();
  }

  async #rescueFullLog(): Promise<void> {
    const { files, directory, segmentBytes } = this.#options;
    const freeBytes = files.freeBytesSync(directory);
    const bytes = rescueBytesOf({ freeBytes, segmentBytes, roomBytes: this.#writer.roomBytes });
    if (bytes === undefined) return;
    try {
      await this.#pool.prepare(bytes);
    } catch (error) {
      // The node can still serve reads.
      if (isOutOfSpace(error)) return;
      throw error;
    }
    await this.#writer.rotateNow(bytes);
  }

  #group(id: number): GroupLog {
    let group = this.#groups.get(id);
    if (group === undefined) {
      assert(id >>> 0 === id, "a group id must be an unsigned 32-bit integer");
      group = new GroupLog(id);
      group.damage = this.#lost;
      group.stagedDamage = this.#lost;
      this.#groups.set(id, group);
    }
    return group;
  }

  #stage(
    kind: WalRecordKind,
    group: GroupLog,
    index: number,
    term: number,
    body?: Uint8Array,
  ): void {
    this.#mustRun();
    assert(group.stagedDamage === undefined, "a damaged group can only be removed");
    this.#staged.stage(kind, group, index, term, body);
  }

  #write(batches: BatchBuffer[], done: () => void): void {
    this.#writer.write(batches, () => {
      const onIdle = this.#onIdle;
      this.#onIdle = undefined;
      onIdle?.();
      done();
    });
  }

  #durable(batch: BatchBuffer, place: BatchPlace): void {
    batch.applyTo(place);
    this.#durableEnd = { segment: place.segment, offset: this.#writer.position };
    if (batch.hasEntries) this.#entriesEnd = this.#durableEnd;
    if (batch.frees) this.#release();
    if (batch !== this.#sealBatch) this.#staged.giveBack(batch);
  }

  #restate(batch: BatchBuffer): void {
    for (const group of this.#groups.values()) group.restate(batch);
  }

  /** Releases the oldest segments that no group needs. */
  #release(): void {
    if (this.#keeper === undefined) return;
    for (const id of this.#stale.splice(0)) {
      const path = pathOf(this.#options.directory, segmentFile(id));
      this.#keeper({ id, path, length: sizeOf(this.#options.files, path) });
    }
    let needed = this.#writer.segment;
    for (const group of this.#groups.values()) needed = Math.min(needed, group.oldestSegment);
    this.#heldSegments = Math.max(0, needed - this.#heldFrom);
    for (const segment of this.#segments.release(needed - this.#heldSegments)) {
      this.#keeper(segment);
      for (const { entries } of this.#groups.values()) entries.forget(segment.id);
    }
  }

  #mustRun(): void {
    if (this.#failed === undefined) return;
    throw new TrubaError("STOPPED", `the log has stopped: ${this.#failed.message}`, {
      cause: this.#failed,
    });
  }

  #fail(error: Error): void {
    const onIdle = this.#onIdle;
    this.#onIdle = undefined;
    onIdle?.();
    if (this.#failed !== undefined) return;
    this.#failed = error;
    const { directory, logger, onFailure } = this.#options;
    // Aborting a wait for disk space during `close` is not a failure.
    if (error instanceof TrubaError && error.code === "STOPPED") return;
    logger.error({ directory, error: error.message }, "the write-ahead log has failed");
    onFailure(error);
  }
}
