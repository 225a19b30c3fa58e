/**
 * Schedules checkpoints. When the log has enough segments, the partitions are checkpointed one
 * after another, so that old segments can be recycled. A full disk starts such a round sooner,
 * because deleted data frees its space only at the next checkpoint.
 *
 * New rows must be written once in any case, so delaying a round saves nothing for them.
 * Overwritten rows are rewritten by every round, so a round waits until the log is twice their
 * size.
 *
 * A long log alone is no reason for a round, because it may be retained for another member. A round
 * must either free the oldest segment, or follow as many new segments as make a round due.
 *
 * The events of runs, and the entries of a light load, are tiny and slow to replay for their size.
 * So their number starts a round too, which keeps a restart or a takeover short. So does damage to a
 * segment or a checkpoint, which would prevent the next start although the state in memory is whole.
 */
import { must } from "../../base/assert.ts";
import { type Clock, nextTurn } from "../../base/time/clock.ts";
import { limits } from "../../base/limits.ts";
import type { Logger } from "../../base/logger.ts";
import type { Wal } from "../../wal/wal.ts";
import type { Replicas } from "./replicas.ts";

/** The minimum delay after a failed round, or after any round while the disk is full. */
const retryAfterMs = 1_000;

/** Another user of the log, which must also checkpoint before the log can be trimmed. */
export interface CheckpointParticipant {
  /** The disk space that its next checkpoint needs. */
  readonly pendingBytes: number;
  /** Resolves with whether everything was made durable. */
  checkpoint(): Promise<boolean>;
}

export class CheckpointRounds {
  readonly #replicas: Replicas;
  readonly #wal: Wal;
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #wake: () => void;
  readonly #isAlone: () => boolean;
  readonly #guest: () => CheckpointParticipant | undefined;
  #running: Promise<boolean> | undefined;
  #notBeforeMs = 0;
  /** The number of the WAL flush that makes the last round's trims durable. */
  #trimFlush = 0;
  /** The active segment when the last round began. */
  #startSegment: number;
  #stopped = false;

  constructor(parts: {
    replicas: Replicas;
    wal: Wal;
    clock: Clock;
    logger: Logger;
    wake: () => void;
    isAlone: () => boolean;
    /** Returns `undefined` until the guest has been opened. */
    guest: () => CheckpointParticipant | undefined;
  }) {
    this.#replicas = parts.replicas;
    this.#wal = parts.wal;
    this.#clock = parts.clock;
    this.#logger = parts.logger;
    this.#wake = parts.wake;
    this.#isAlone = parts.isAlone;
    this.#guest = parts.guest;
    this.#startSegment = parts.wal.activeSegment;
    this.completedMs = parts.clock.wallMs();
  }

  /** Set by the node. */
  isDiskFull = false;
  /** The count of successful rounds, and the wall-clock time of the last one (or of startup). */
  completed = 0;
  completedMs: number;
  /** Whether the last round ended with every partition durable. */
  durable = true;
  /** The live segment count at which the last round became due. */
  segmentsCount: number = limits.checkpointSegmentsCount;

  /** Starts a round if one is due and none is running. */
  maybeRun(): void {
    const isUrgent = this.isDiskFull || this.#wal.damagedSegment !== undefined;
    if (this.#wal.liveSegments < limits.checkpointSegmentsCount && !isUrgent) return;
    if (this.#running !== undefined || this.#stopped || this.#isTrimming) return;
    if (this.#clock.monotonicMs() >= this.#notBeforeMs && this.#isDue) void this.run();
  }

  /** Called every second. */
  tick(): void {
    const { partitions, raftGroups } = this.#replicas;
    // Only the partitions that use this log count.
    let [bytes, entriesCount] = [0, 0];
    for (const { id, position, checkpointer, hasState } of partitions) {
      if (raftGroups[id] === undefined || !hasState) continue;
      bytes += checkpointer.eventBytes;
      entriesCount += position - checkpointer.position;
    }
    const isSlowToReplay =
      bytes >= this.#wal.segmentBytes || entriesCount >= limits.checkpointEntriesCount;
    if (isSlowToReplay || this.hasDamagedCheckpoint) void this.run();
  }

  get hasDamagedCheckpoint(): boolean {
    return this.#replicas.partitions.some(({ checkpointer }) => checkpointer.isDamaged);
  }

  get #isDue(): boolean {
    if (this.isDiskFull) return this.#hasWork || this.#freesOldestSegment;
    const { liveSegments, activeSegment, damagedSegment } = this.#wal;
    if (damagedSegment !== undefined && this.#freesOldestSegment) return true;
    const dueCount = this.#dueSegmentsCount;
    if (liveSegments < dueCount) return false;
    return activeSegment - this.#startSegment + 1 >= dueCount || this.#freesOldestSegment;
  }

  /**
   * Whether segments freed by the last round still count as live, because its trims are unflushed.
   */
  get #isTrimming(): boolean {
    const { busy, flushes, stagedRecords } = this.#wal;
    return busy ? flushes <= this.#trimFlush : stagedRecords > 0 && flushes < this.#trimFlush;
  }

  /** The live segment count, including the open segment, at which a round is due. */
  get #dueSegmentsCount(): number {
    let bytes = 0;
    for (const { state } of this.#replicas.partitions) bytes += state.rewrittenBytes;
    const count = 1 + Math.ceil((2 * bytes) / this.#wal.segmentBytes);
    const { checkpointSegmentsCount, checkpointSegmentsMaxCount } = limits;
    return Math.min(Math.max(count, checkpointSegmentsCount), checkpointSegmentsMaxCount);
  }

  /** Whether a round would let the group that pins the oldest segment trim its log. */
  get #freesOldestSegment(): boolean {
    const id = this.#wal.pinning()?.group;
    if (id === undefined) return false;
    const partition = this.#replicas.partitions[id];
    // The group is the guest's, which no other member can hold back.
    if (partition === undefined) return true;
    const group = this.#replicas.raftGroups[id];
    if (group?.started !== true) return false;
    // In a cluster, checkpointed entries are being retained for a lagging member. A standalone node
    // has lost their trim in a crash, and has no ticks to redo it.
    if (group.raft.baseIndex < group.checkpointToken().position) return this.#isAlone();
    return partition.position > partition.checkpointer.position;
  }

  /** Whether any partition has applied entries since its last checkpoint, or a merge to do. */
  get #hasWork(): boolean {
    return this.#replicas.partitions.some(
      ({ position, checkpointer }) => position > checkpointer.position || checkpointer.canFreeSpace,
    );
  }

  /** Checkpoints all partitions, or joins the running round. Resolves with whether it succeeded. */
  run(): Promise<boolean> {
    this.#running ??= this.#round().finally(() => {
      this.#running = undefined;
    });
    return this.#running;
  }

  /** Waits for the checkpoint in progress and prevents further ones. */
  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#running;
  }

  async #round(): Promise<boolean> {
    const started = this.#clock.monotonicMs();
    this.segmentsCount = this.#dueSegmentsCount;
    this.#startSegment = this.#wal.activeSegment;
    let durable = true;
    // Iterate by index, because a partition object may be replaced during the round.
    for (let id = 0; id < this.#replicas.partitions.length; id++) {
      if (this.#stopped) return false;
      const partition = must(this.#replicas.partitions[id]);
      if (partition.isAbsent) continue;
      if (!(await partition.checkpointer.run())) durable = false;
      this.#wake();
      await nextTurn(this.#clock);
    }
    if (this.#stopped) return false;
    const guestBytes = this.isDiskFull && !this.durable ? (this.#guest()?.pendingBytes ?? 0) : 0;
    if (guestBytes > 0) this.#wal.makeSpace(guestBytes);
    if ((await this.#guest()?.checkpoint()) === false) durable = false;
    this.durable = durable;
    this.#trimFlush = this.#wal.flushes + 1;
    if (durable) {
      this.completed++;
      this.completedMs = this.#clock.wallMs();
    }
    if (!durable || this.isDiskFull) this.#notBeforeMs = this.#clock.monotonicMs() + retryAfterMs;
    this.#logger.debug(
      { durable, ms: Math.round(this.#clock.monotonicMs() - started) },
      "checkpoint round finished",
    );
    return durable;
  }
}
