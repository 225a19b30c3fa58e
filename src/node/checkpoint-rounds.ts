/**
 * Schedules checkpoints. When the log has enough segments, each partition writes one in turn, so
 * that old segments can be recycled. A full disk starts a round sooner, because deleted data frees
 * its space only with the next checkpoint.
 *
 * New rows must be written once in any case, so waiting gains nothing for them. Overwritten rows
 * are written by every round, so a round waits until the log has twice their bytes.
 */
import { must } from "../base/assert.ts";
import { type Clock, nextTurn } from "../base/time/clock.ts";
import { limits } from "../base/limits.ts";
import type { Logger } from "../base/logger.ts";
import type { Wal } from "../wal/wal.ts";
import type { Replicas } from "./replicas.ts";

/** After a failed round, and on a full disk after each: how long the next waits. */
const retryAfterMs = 1_000;

/** Another user of the log that keeps it from being trimmed. */
export interface CheckpointedGuest {
  /** Resolves with whether all is durable. */
  checkpoint(): Promise<boolean>;
}

export class CheckpointRounds {
  readonly #replicas: Replicas;
  readonly #wal: Wal;
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #wake: () => void;
  readonly #isAlone: () => boolean;
  readonly #guest: () => CheckpointedGuest | undefined;
  #running: Promise<boolean> | undefined;
  #notBeforeMs = 0;
  /** The flush of the log that makes the last round's trims durable. */
  #trimFlush = 0;
  #stopped = false;

  constructor(parts: {
    replicas: Replicas;
    wal: Wal;
    clock: Clock;
    logger: Logger;
    wake: () => void;
    isAlone: () => boolean;
    /** `undefined` until it has been opened. */
    guest: () => CheckpointedGuest | undefined;
  }) {
    this.#replicas = parts.replicas;
    this.#wal = parts.wal;
    this.#clock = parts.clock;
    this.#logger = parts.logger;
    this.#wake = parts.wake;
    this.#isAlone = parts.isAlone;
    this.#guest = parts.guest;
    this.completedMs = parts.clock.wallMs();
  }

  /** Set by the node. */
  isDiskFull = false;
  /** Fully durable rounds, and the end of the last (wall clock, ms; at first the node's start). */
  completed = 0;
  completedMs: number;
  /** Whether the last round ended with every partition durable. */
  durable = true;
  /** The live segments at which the last round was due. */
  segmentsCount: number = limits.checkpointSegmentsCount;

  /** Starts a round, unless one runs: when the log is long enough, or on changes to a full disk. */
  maybeRun(): void {
    const { liveSegments } = this.#wal;
    const isLong = liveSegments >= limits.checkpointSegmentsCount;
    if (!isLong && !this.isDiskFull) return;
    if (this.#running !== undefined || this.#stopped || this.#isTrimming) return;
    if (!this.isDiskFull && liveSegments < this.#dueSegmentsCount) return;
    if (this.#clock.monotonicMs() < this.#notBeforeMs) return;
    if (isLong ? !this.#isLogKept : this.#hasNews) void this.run();
  }

  /** The segments that the last round has freed still count as live. */
  get #isTrimming(): boolean {
    const { busy, flushes, stagedRecords } = this.#wal;
    return busy ? flushes <= this.#trimFlush : stagedRecords > 0 && flushes < this.#trimFlush;
  }

  /** The open segment counts too. */
  get #dueSegmentsCount(): number {
    let bytes = 0;
    for (const { state } of this.#replicas.partitions) bytes += state.rewrittenBytes;
    const count = 1 + Math.ceil((2 * bytes) / this.#wal.segmentBytes);
    const { checkpointSegmentsCount, checkpointSegmentsMaxCount } = limits;
    return Math.min(Math.max(count, checkpointSegmentsCount), checkpointSegmentsMaxCount);
  }

  /**
   * The log is kept for a member that lags: another round would free nothing. A lone node keeps
   * none. If a crash has lost a trim there, it has no ticks that would repeat it, so a round must.
   */
  get #isLogKept(): boolean {
    if (this.#isAlone()) return false;
    const { groups } = this.#replicas;
    return groups.some(
      (group) => group?.started === true && group.raft.baseIndex < group.checkpointToken().position,
    );
  }

  /** Something was done since the last checkpoints. */
  get #hasNews(): boolean {
    return this.#replicas.partitions.some(
      ({ position, checkpointer }) => position > checkpointer.position,
    );
  }

  /** Checkpoints every partition, or joins a round. Resolves with whether all are durable. */
  run(): Promise<boolean> {
    this.#running ??= this.#round().finally(() => {
      this.#running = undefined;
    });
    return this.#running;
  }

  /** Lets the checkpoint in progress end, and no other begin. */
  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#running;
  }

  async #round(): Promise<boolean> {
    const started = this.#clock.monotonicMs();
    this.segmentsCount = this.#dueSegmentsCount;
    let durable = true;
    // By number: another object may take the place of one meanwhile.
    for (let id = 0; id < this.#replicas.partitions.length; id++) {
      if (this.#stopped) return false;
      const partition = must(this.#replicas.partitions[id]);
      if (partition.isAbsent) continue;
      if (!(await partition.checkpointer.run())) durable = false;
      this.#wake();
      await nextTurn(this.#clock);
    }
    if (this.#stopped) return false;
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
      "checkpoint round",
    );
    return durable;
  }
}
