/**
 * Manages the checkpoints of one partition whose log is in a database. Runs one job at a time.
 *
 * Every node writes checkpoints to its own disk as the log grows. The oldest live node also uploads
 * them to the database. That node rarely changes, so it uploads only new sorted files. Another node
 * takes over if the stored checkpoint falls far behind. A node that cannot continue from the
 * database's log (it is "adrift") downloads the stored checkpoint.
 *
 * Stopping a node interrupts its upload, and the next upload deletes the pieces. However, a node
 * that has never seen the stored checkpoint advance finishes its upload first, because all nodes
 * may be equally short-lived.
 */
import { AssertionError, must } from "../../base/assert.ts";
import type { Clock, Timer } from "../../base/time/clock.ts";
import { TrubaError, errorText, isOutOfSpace } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import type { Logger } from "../../base/logger.ts";
import { routineWarnings } from "../../base/routine-warnings.ts";
import type { LogDatabase } from "../../log/database/log-database.ts";
import type { DatabaseLog } from "../../log/database/database-log.ts";
import type { StoredCheckpoint } from "../../log/database/stored-checkpoints.ts";
import type { Checkpointer } from "../../partition/checkpointer.ts";
import type { Replicas } from "../replicas/replicas.ts";
import type { DiskReplicas } from "../replicas/disk-replicas.ts";
import type { DatabaseValues } from "./database-values.ts";
import type { LostWrites } from "./lost-writes.ts";
import type { DatabaseNodes } from "./database-nodes.ts";
import { download, sweep, upload } from "./database-transfer.ts";
import { ValueCompactor } from "./value-compactor.ts";

interface DatabaseCheckpointsParts {
  readonly database: LogDatabase;
  readonly log: DatabaseLog;
  readonly node: number;
  readonly disk: DiskReplicas;
  readonly view: DatabaseNodes;
  readonly values: DatabaseValues;
  readonly lost: LostWrites;
  readonly clock: Clock;
  readonly logger: Logger;
  replicas(): Replicas;
  onFatal(error: unknown): void;
}

/** A node takes over uploading if the stored checkpoint is older than this many of its own. */
const takeoverLagCount = 4;

/**
 * Called before a node stops. Waits for the uploads that must not be interrupted, or for the first
 * failure. The node keeps sending heartbeats, so that no other node starts the same uploads.
 */
export async function finishUploads(
  partitions: readonly DatabaseCheckpoints[],
  { nodes, clock, maxMs }: { nodes: DatabaseNodes; clock: Clock; maxMs: number },
): Promise<void> {
  const endMs = clock.monotonicMs() + maxMs;
  let timer: Timer | undefined;
  const timeUp = new Promise<void>((resolve) => {
    const beat = (): void => {
      if (clock.monotonicMs() >= endMs) return resolve();
      void nodes.sendHeartbeat();
      timer = clock.after(1_000, beat, true);
    };
    timer = clock.after(1_000, beat, true);
  });
  const finished = Promise.all(partitions.map((checkpoints) => checkpoints.finish()));
  // A failed job has already logged its error.
  await Promise.race([finished, timeUp]).catch(() => {});
  timer?.cancel();
}

export class DatabaseCheckpoints {
  readonly #parts: DatabaseCheckpointsParts;
  readonly #compactor: ValueCompactor;
  /** The positions of the latest local checkpoints considered for upload, newest first. */
  #offered: number[] = [];
  /** The position of the second newest local checkpoint. */
  #previous = 0;
  #job: Promise<void> | undefined;
  #notBeforeMs = 0;
  /** When this node started delaying an upload for a node that is catching up. */
  #leasedAtMs: number | undefined;
  /** The position of the stored checkpoint when this node last saw it. */
  #storedPosition: number | undefined;
  #hasSeenAdvance = false;
  /**
   * Set if the last upload was left to the oldest node, and the database also lacks the previous
   * one.
   */
  #isOverdue = false;
  #isUploading = false;
  #isFinishing = false;
  /** The error of the last job; `undefined` if it succeeded. */
  #lastError: string | undefined;
  #stopped = false;

  constructor(parts: DatabaseCheckpointsParts) {
    this.#parts = parts;
    this.#compactor = new ValueCompactor({ ...parts, log: parts.log.id, nodes: parts.view });
  }

  /** Called every second. */
  tick(): void {
    const { log } = this.#parts;
    if (!this.#stopped && log.leadingTerm > 0)
      this.#compactor.tick(must(this.#parts.replicas().partitions[log.id]));
  }

  /** Starts the job that is due, if any. Called in every turn. */
  maybeRun(): void {
    const { log, clock } = this.#parts;
    if (this.#job !== undefined || this.#stopped || this.#isFinishing) return;
    const isDue =
      this.#hasGrown ||
      this.#compactor.needsCheckpoint ||
      this.#checkpointer.position > (this.#offered[0] ?? 0);
    if (log.adrift === undefined && !((isDue || this.#isOverdue) && log.leadingTerm > 0)) return;
    if (clock.monotonicMs() < this.#notBeforeMs) return;
    this.#begin(log.adrift === undefined ? this.#save() : this.#restore());
  }

  /** See {@link finishUploads}. Rejects if a job fails. */
  async finish(): Promise<void> {
    this.#isFinishing = true;
    if (!this.#mustUpload) return;
    await this.#job;
    // That job may have delayed the upload, or left it to a node that has since stopped.
    if (this.#mustUpload && this.#lastError === undefined) this.#begin(this.#save());
    await this.#job;
    if (this.#lastError !== undefined) throw new Error(this.#lastError);
  }

  /** Prevents new jobs. Resolves when the current job has finished. */
  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#job;
    await this.#compactor.stop();
  }

  get #checkpointer(): Checkpointer {
    return must(this.#parts.replicas().partitions[this.#parts.log.id]).checkpointer;
  }

  get #hasGrown(): boolean {
    const bytes = Math.max(this.#parts.log.grownBytes, this.#checkpointer.eventBytes);
    return bytes >= limits.databaseCheckpointBytes;
  }

  /** Whether an upload is due and there is no evidence that a later node will perform it. */
  get #mustUpload(): boolean {
    if (this.#stopped || this.#hasSeenAdvance || this.#parts.log.leadingTerm === 0) return false;
    const isAhead = this.#checkpointer.position > (this.#storedPosition ?? 0);
    return isAhead || this.#hasGrown;
  }

  #begin(job: Promise<void>): void {
    this.#job = job
      .then(
        () => (this.#lastError = undefined),
        (error: unknown) => this.#failed(error),
      )
      .finally(() => {
        this.#job = undefined;
        this.#isUploading = false;
      });
  }

  async #save(): Promise<void> {
    const { database, log, view } = this.#parts;
    const checkpointer = this.#checkpointer;
    const previous = checkpointer.position;
    const { needsCheckpoint } = this.#compactor;
    if ((this.#hasGrown || needsCheckpoint) && !(await checkpointer.run())) return this.#backOff();
    const { position } = checkpointer;
    if (position > previous) this.#previous = previous;
    const stored = await database.checkpoints.checkpoint(log.id);
    const storedPosition = stored?.position ?? 0;
    this.#sawStored(storedPosition);
    const { isOldest } = view;
    const isBehind = storedPosition < this.#previous;
    // A rolling deploy may stop the oldest node first. Its upload was already delayed once.
    const inherits = this.#isOverdue && isOldest && isBehind;
    if (!inherits && this.#holdsBack(storedPosition)) return this.#backOff();
    const isNew = position > (this.#offered[0] ?? 0);
    const wanted = isOldest ? position : (this.#offered[takeoverLagCount - 1] ?? 0);
    const sends =
      storedPosition < wanted && (isNew || needsCheckpoint || inherits || this.#isFinishing);
    const isStored = sends && (await this.#upload(checkpointer, stored));
    if (isStored) this.#sawStored(position);
    if (isStored || needsCheckpoint) await this.#compactor.offer();
    if (isNew) this.#offered = [position, ...this.#offered].slice(0, takeoverLagCount);
    this.#leasedAtMs = undefined;
    this.#isOverdue = isBehind && !isOldest;
    if (this.#isOverdue) this.#backOff();
  }

  async #upload(checkpointer: Checkpointer, stored?: StoredCheckpoint): Promise<boolean> {
    const { log, node, view, values, logger } = this.#parts;
    const database = this.#parts.database.checkpoints;
    const shared = { database, log: log.id, node, disk: this.#parts.disk.store(log.id), stored };
    this.#isUploading = true;
    const { present, dropped } = await sweep(shared, (other) => view.mayBeRunning(other));
    if (dropped > 0) {
      logger.warn({ partition: log.id, pieces: dropped }, routineWarnings.uploadDeleted);
    }
    return upload({ ...shared, checkpointer, present, keepsValues: values.isUsed(log.id) });
  }

  #sawStored(position: number): void {
    this.#hasSeenAdvance ||= position > (this.#storedPosition ?? position);
    this.#storedPosition = position;
  }

  /**
   * Whether to delay an upload, which would delete files or entries that a lagging node is loading.
   */
  #holdsBack(storedPosition: number): boolean {
    const { view, log, clock } = this.#parts;
    if (this.#isFinishing || !view.isAnyBelow(log.id, Math.max(storedPosition, 1))) return false;
    this.#leasedAtMs ??= clock.monotonicMs();
    return clock.monotonicMs() - this.#leasedAtMs < limits.databaseHoldBackMaxMs;
  }

  async #restore(): Promise<void> {
    const { database, log, disk, lost, logger } = this.#parts;
    await download({ database, log: log.id, disk: disk.store(log.id) }, async (received) => {
      if (this.#stopped) return;
      const position = Number(received?.state["position"] ?? 0);
      logger.info({ partition: log.id, position }, "loading the checkpoint from the database");
      lost.restartsAt(position);
      this.#offered = [position];
      this.#previous = 0;
      this.#compactor.clear();
      this.#sawStored(position);
      // A failure is fatal, because the state may be only partly replaced.
      await this.#parts
        .replicas()
        .restart(log.id, received)
        .catch((error: unknown) => this.#parts.onFatal(error));
    }).catch(async (error: unknown) => {
      if (isOutOfSpace(error)) await this.#dropOwn();
      throw error;
    });
  }

  /** The local checkpoint is only a cache, and the log no longer continues it. */
  async #dropOwn(): Promise<void> {
    const { disk, log } = this.#parts;
    this.#checkpointer.stop();
    await this.#checkpointer.settled();
    this.#compactor.clear();
    await disk.drop(log.id);
  }

  #failed(error: unknown): void {
    const { log, logger } = this.#parts;
    if (this.#stopped) {
      if (this.#isUploading) logger.warn({ partition: log.id }, routineWarnings.uploadInterrupted);
      return;
    }
    const isUnreadable = error instanceof TrubaError && /^DATA(DAMAGED|VERSION)$/.test(error.code);
    if (isUnreadable || error instanceof AssertionError) return this.#parts.onFatal(error);
    const text = "checkpoint transfer to or from the database failed; retrying";
    const isNew = this.#lastError !== errorText(error);
    this.#lastError = errorText(error);
    if (isNew) logger.warn({ partition: log.id, error: this.#lastError }, text);
    this.#backOff();
  }

  #backOff(): void {
    this.#notBeforeMs = this.#parts.clock.monotonicMs() + limits.databaseRetryMaxMs;
  }
}
