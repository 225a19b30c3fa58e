/**
 * The checkpoints of one partition whose log is in a store; one job at a time.
 *
 * Every node writes checkpoints to its disk as the log grows. The oldest node that is up also sends
 * them to the store: it stays the same, so it sends only new runs. Another node steps in when the
 * stored checkpoint has fallen far behind. A node whose log is adrift loads the stored one.
 *
 * A stop cuts an upload off, and the next upload deletes its pieces. But a node that has never seen
 * the stored checkpoint advance finishes the upload: all nodes may be as short-lived as it is.
 */
import { AssertionError, must } from "../../base/assert.ts";
import type { Clock, Timer } from "../../base/time/clock.ts";
import { TrubaError, errorText } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import type { Logger } from "../../base/logger.ts";
import type { LogStore } from "../../log/log-store.ts";
import type { StoreLog } from "../../log/store-log.ts";
import type { StoredCheckpoint } from "../../log/stored-checkpoints.ts";
import type { Checkpointer } from "../../partition/checkpointer.ts";
import type { Replicas } from "../replicas.ts";
import type { DiskReplicas } from "../disk-replicas.ts";
import type { LostWrites } from "./lost-writes.ts";
import type { StoreNodes } from "./store-nodes.ts";
import { download, sweep, upload } from "./store-transfer.ts";

interface StoreCheckpointsParts {
  readonly store: LogStore;
  readonly log: StoreLog;
  readonly node: number;
  readonly disk: DiskReplicas;
  readonly view: StoreNodes;
  readonly lost: LostWrites;
  readonly clock: Clock;
  readonly logger: Logger;
  replicas(): Replicas;
  onFatal(error: unknown): void;
}

/** A node steps in when the stored checkpoint is older than so many of its own. */
const patienceCount = 4;

/**
 * Called before a node stops: waits for the uploads that it must not cut off, or for the first
 * failure. The node goes on beating, or another node would begin the same uploads.
 */
export async function finishUploads(
  partitions: readonly StoreCheckpoints[],
  { nodes, clock, maxMs }: { nodes: StoreNodes; clock: Clock; maxMs: number },
): Promise<void> {
  const endMs = clock.monotonicMs() + maxMs;
  let timer: Timer | undefined;
  const timeUp = new Promise<void>((resolve) => {
    const beat = (): void => {
      if (clock.monotonicMs() >= endMs) return resolve();
      void nodes.beat();
      timer = clock.after(1_000, beat, true);
    };
    timer = clock.after(1_000, beat, true);
  });
  const finished = Promise.all(partitions.map((checkpoints) => checkpoints.finish()));
  // The job has logged its failure.
  await Promise.race([finished, timeUp]).catch(() => {});
  timer?.cancel();
}

export class StoreCheckpoints {
  readonly #parts: StoreCheckpointsParts;
  /** Positions of the last own checkpoints that were considered for the store, newest first. */
  #offered: number[] = [];
  /** The position of the own checkpoint before the newest. */
  #previous = 0;
  #job: Promise<void> | undefined;
  #notBeforeMs = 0;
  /** Since when a checkpoint is held back for a node that is catching up. */
  #heldSinceMs: number | undefined;
  /** The position of the stored checkpoint when this node last saw it. */
  #storedPosition: number | undefined;
  #hasSeenAdvance = false;
  /** Its last checkpoint was left to the oldest node, and the store lacks the one before too. */
  #isOverdue = false;
  #isUploading = false;
  #isFinishing = false;
  /** The error of the last job; `undefined` if it succeeded. */
  #trouble: string | undefined;
  #stopped = false;

  constructor(parts: StoreCheckpointsParts) {
    this.#parts = parts;
  }

  /** Begins the job that is due, if any. Called in every turn. */
  maybeRun(): void {
    const { log, clock } = this.#parts;
    if (this.#job !== undefined || this.#stopped || this.#isFinishing) return;
    const isDue = this.#hasGrown || this.#checkpointer.position > (this.#offered[0] ?? 0);
    if (log.adrift === undefined && !((isDue || this.#isOverdue) && log.leadingTerm > 0)) return;
    if (clock.monotonicMs() < this.#notBeforeMs) return;
    this.#begin(log.adrift === undefined ? this.#save() : this.#restore());
  }

  /** See {@link finishUploads}. Rejects if a job fails. */
  async finish(): Promise<void> {
    this.#isFinishing = true;
    if (!this.#isOwed) return;
    await this.#job;
    // That job may have been held back, or left to a node that has stopped since.
    if (this.#isOwed && this.#trouble === undefined) this.#begin(this.#save());
    await this.#job;
    if (this.#trouble !== undefined) throw new Error(this.#trouble);
  }

  /** Begins no job any more; resolves when the present one has ended. */
  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#job;
  }

  get #checkpointer(): Checkpointer {
    return must(this.#parts.replicas().partitions[this.#parts.log.id]).checkpointer;
  }

  get #hasGrown(): boolean {
    return this.#parts.log.grownBytes >= limits.storeCheckpointBytes;
  }

  /** A checkpoint is due in the store, and nothing shows that a later node will store one. */
  get #isOwed(): boolean {
    if (this.#stopped || this.#hasSeenAdvance || this.#parts.log.leadingTerm === 0) return false;
    const isAhead = this.#checkpointer.position > (this.#storedPosition ?? 0);
    return isAhead || this.#hasGrown;
  }

  #begin(job: Promise<void>): void {
    this.#job = job
      .then(
        () => (this.#trouble = undefined),
        (error: unknown) => this.#failed(error),
      )
      .finally(() => {
        this.#job = undefined;
        this.#isUploading = false;
      });
  }

  async #save(): Promise<void> {
    const { store, log, view } = this.#parts;
    const checkpointer = this.#checkpointer;
    const previous = checkpointer.position;
    if (this.#hasGrown && !(await checkpointer.run())) return this.#rest();
    const { position } = checkpointer;
    if (position > previous) this.#previous = previous;
    const stored = await store.checkpoints.checkpoint(log.id);
    const storedPosition = stored?.position ?? 0;
    this.#sawStored(storedPosition);
    const isOldest = view.nodes().find(({ isUp }) => isUp)?.isSelf === true;
    const isBehind = storedPosition < this.#previous;
    // In a rolling deploy the oldest node may stop first. Its checkpoint was held back already.
    const inherits = this.#isOverdue && isOldest && isBehind;
    if (!inherits && this.#holdsBack(storedPosition)) return this.#rest();
    const isNew = position > (this.#offered[0] ?? 0);
    const wanted = isOldest ? position : (this.#offered[patienceCount - 1] ?? 0);
    const sends = storedPosition < wanted && (isNew || inherits || this.#isFinishing);
    if (sends && (await this.#upload(checkpointer, stored))) this.#sawStored(position);
    if (isNew) this.#offered = [position, ...this.#offered].slice(0, patienceCount);
    this.#heldSinceMs = undefined;
    this.#isOverdue = isBehind && !isOldest;
    if (this.#isOverdue) this.#rest();
  }

  async #upload(checkpointer: Checkpointer, stored?: StoredCheckpoint): Promise<boolean> {
    const { log, node, view, logger } = this.#parts;
    const store = this.#parts.store.checkpoints;
    const shared = { store, log: log.id, node, disk: this.#parts.disk.store(log.id), stored };
    this.#isUploading = true;
    const { present, dropped } = await sweep(shared, (other) => view.mayBeRunning(other));
    if (dropped > 0) {
      const text = "deleted the pieces of a checkpoint whose upload to the database was cut off";
      logger.warn({ partition: log.id, pieces: dropped }, text);
    }
    return upload({ ...shared, checkpointer, present });
  }

  #sawStored(position: number): void {
    this.#hasSeenAdvance ||= position > (this.#storedPosition ?? position);
    this.#storedPosition = position;
  }

  /** A node that loads a large state would find its files or its entries gone, again and again. */
  #holdsBack(storedPosition: number): boolean {
    const { view, log, clock } = this.#parts;
    if (this.#isFinishing || !view.isAnyBelow(log.id, Math.max(storedPosition, 1))) return false;
    this.#heldSinceMs ??= clock.monotonicMs();
    return clock.monotonicMs() - this.#heldSinceMs < limits.storeHoldBackMaxMs;
  }

  async #restore(): Promise<void> {
    const { store, log, disk, lost, logger } = this.#parts;
    await download({ store, log: log.id, disk: disk.store(log.id) }, async (received) => {
      if (this.#stopped) return;
      const position = Number(received?.state["position"] ?? 0);
      logger.info({ partition: log.id, position }, "loading the checkpoint from the database");
      lost.restartsAt(position);
      this.#offered = [position];
      this.#previous = 0;
      this.#sawStored(position);
      // Half of it may be done.
      await this.#parts
        .replicas()
        .restart(log.id, received)
        .catch((error: unknown) => this.#parts.onFatal(error));
    });
  }

  #failed(error: unknown): void {
    const { log, logger } = this.#parts;
    if (this.#stopped) {
      const text =
        "the stop has cut off the upload of a checkpoint; the log keeps its entries until the next one is stored";
      if (this.#isUploading) logger.warn({ partition: log.id }, text);
      return;
    }
    const isUnreadable = error instanceof TrubaError && /^DATA(DAMAGED|VERSION)$/.test(error.code);
    if (isUnreadable || error instanceof AssertionError) return this.#parts.onFatal(error);
    const text = "a checkpoint did not get to or from the database; it will be tried again";
    const isNew = this.#trouble !== errorText(error);
    this.#trouble = errorText(error);
    if (isNew) logger.warn({ partition: log.id, error: this.#trouble }, text);
    this.#rest();
  }

  #rest(): void {
    this.#notBeforeMs = this.#parts.clock.monotonicMs() + limits.storeRetryMaxMs;
  }
}
