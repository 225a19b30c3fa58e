/**
 * The checkpoints of one partition whose log is in a store; one job at a time.
 *
 * Every node writes checkpoints to its disk as the log grows. The oldest node that is up also sends
 * them to the store: it stays the same, so it sends only new runs. Another node steps in when the
 * stored checkpoint has fallen far behind. A node whose log is adrift loads the stored one.
 */
import { AssertionError, must } from "../../base/assert.ts";
import type { Clock } from "../../base/clock.ts";
import { TrubaError, errorText } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import type { Logger } from "../../base/logger.ts";
import type { ClusterView } from "../../cluster/cluster-view.ts";
import type { LogStore } from "../../log/log-store.ts";
import type { StoreLog } from "../../log/store-log.ts";
import type { Checkpointer } from "../../partition/checkpointer.ts";
import type { Replicas } from "../replicas.ts";
import type { DiskReplicas } from "../disk-replicas.ts";
import type { LostWrites } from "./lost-writes.ts";
import { download, upload } from "./store-transfer.ts";

interface StoreCheckpointsParts {
  readonly store: LogStore;
  readonly log: StoreLog;
  readonly node: number;
  readonly disk: DiskReplicas;
  readonly view: ClusterView;
  readonly lost: LostWrites;
  readonly clock: Clock;
  readonly logger: Logger;
  replicas(): Replicas;
  onFatal(error: unknown): void;
}

/** A node steps in when the stored checkpoint is older than so many of its own. */
const patienceCount = 4;

export class StoreCheckpoints {
  readonly #parts: StoreCheckpointsParts;
  /** Positions of the last own checkpoints that were considered for the store, newest first. */
  #offered: number[] = [];
  #job: Promise<void> | undefined;
  #notBeforeMs = 0;
  /** Since when a checkpoint is held back for a node that is catching up. */
  #heldSinceMs: number | undefined;
  #stopped = false;

  constructor(parts: StoreCheckpointsParts) {
    this.#parts = parts;
  }

  /** Begins the job that is due, if any. Called in every turn. */
  maybeRun(): void {
    const { log, clock } = this.#parts;
    if (this.#job !== undefined || this.#stopped) return;
    const isDue = this.#hasGrown || this.#checkpointer.position > (this.#offered[0] ?? 0);
    if (log.adrift === undefined && !(isDue && log.leadingTerm > 0)) return;
    if (clock.monotonicMs() < this.#notBeforeMs) return;
    this.#job = (log.adrift === undefined ? this.#save() : this.#restore())
      .catch((error: unknown) => this.#failed(error))
      .finally(() => (this.#job = undefined));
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

  async #save(): Promise<void> {
    const { store, log, node, disk, view } = this.#parts;
    const checkpointer = this.#checkpointer;
    if ((this.#hasGrown && !(await checkpointer.run())) || this.#holdsBack()) return this.#rest();
    const { position } = checkpointer;
    const stored = await store.checkpoints.checkpoint(log.id);
    const isOldest = view.nodes().find(({ isUp }) => isUp)?.isSelf === true;
    const wanted = isOldest ? position : (this.#offered[patienceCount - 1] ?? 0);
    if ((stored?.position ?? 0) < wanted)
      await upload({
        store: store.checkpoints,
        log: log.id,
        node,
        disk: disk.store(log.id),
        checkpointer,
        stored,
      });
    this.#offered = [position, ...this.#offered].slice(0, patienceCount);
  }

  /** A node that loads a large state would find its files or its entries gone, again and again. */
  #holdsBack(): boolean {
    const { view, clock } = this.#parts;
    const nowMs = clock.monotonicMs();
    const isAwaited = view.nodes().some(({ isUp, role }) => isUp && role === "follower");
    this.#heldSinceMs ??= nowMs;
    if (isAwaited && nowMs - this.#heldSinceMs < limits.storeHoldBackMaxMs) return true;
    this.#heldSinceMs = undefined;
    return false;
  }

  async #restore(): Promise<void> {
    const { store, log, disk, lost, logger } = this.#parts;
    const receiver = disk.store(log.id).receive();
    try {
      const received = await download(store, log.id, receiver);
      if (this.#stopped) return;
      const position = Number(received?.state["position"] ?? 0);
      logger.info({ partition: log.id, position }, "loading the checkpoint from the database");
      lost.restartsAt(position);
      this.#offered = [position];
      // Half of it may be done.
      await this.#parts
        .replicas()
        .restart(log.id, received)
        .catch((error: unknown) => this.#parts.onFatal(error));
    } finally {
      await receiver.abandon();
    }
  }

  #failed(error: unknown): void {
    if (this.#stopped) return;
    const { log, logger } = this.#parts;
    const isUnreadable = error instanceof TrubaError && /^DATA(DAMAGED|VERSION)$/.test(error.code);
    if (isUnreadable || error instanceof AssertionError) return this.#parts.onFatal(error);
    const text = "a checkpoint did not get to or from the database; it will be tried again";
    logger.warn({ partition: log.id, error: errorText(error) }, text);
    this.#rest();
  }

  #rest(): void {
    this.#notBeforeMs = this.#parts.clock.monotonicMs() + limits.storeRetryMaxMs;
  }
}
