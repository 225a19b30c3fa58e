/**
 * Loads and writes a partition's checkpoints, one at a time, then trims the log and merges sorted
 * files.
 */
import { assert } from "../base/assert.ts";
import type { Clock } from "../base/time/clock.ts";
import { TrubaError, errorText } from "../base/errors.ts";
import { limits } from "../base/limits.ts";
import type { Logger } from "../base/logger.ts";
import { runInSlices } from "../base/time/steps.ts";
import { decodeToken } from "../log/raft/log-token.ts";
import type { SharedLog } from "../log/shared-log.ts";
import { isDatabaseToken } from "../log/database/database-token.ts";
import type { Moment } from "../machines/machine.ts";
import type { MachineStack } from "../machines/stack.ts";
import type { CheckpointStore } from "../state/checkpoint-store.ts";
import type { DiskShortage } from "../state/disk-shortage.ts";
import type { SortedFile } from "../state/sorted-file-format.ts";
import type { SortedFileRow } from "../state/sorted-file-merge.ts";
import type { State } from "../state/state.ts";
import type { PartitionValues } from "../values/partition-values.ts";
import type { DigestCheck } from "./digest-check.ts";
import { type ExportedPartition, exportPartition } from "./exported-partition.ts";
import {
  type ContentCounts,
  type ManifestState,
  countContents,
  readManifestState,
} from "./manifest-state.ts";
import type { Writers } from "./writers.ts";

export interface CheckpointerParts {
  readonly partition: number;
  readonly state: State;
  readonly stack: MachineStack;
  readonly moment: Moment;
  readonly digest: DigestCheck;
  readonly writers: Writers;
  readonly log: SharedLog;
  readonly store: CheckpointStore;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly values?: PartitionValues | undefined;
  /** Set while the log has returned entries that are not applied yet. */
  readonly unapplied?: () => Promise<void> | undefined;
}

export class Checkpointer {
  /** Set by the node. */
  shortage: DiskShortage | undefined;
  readonly #parts: CheckpointerParts;
  #position = 0;
  /** The size of the changes that the checkpoint in progress has taken. */
  #frozenBytes = 0;
  /** The number of events that runs had added when the last durable checkpoint took its rows. */
  #eventsCount = 0;
  #running: Promise<boolean> | undefined;
  /** Set while the store may have a newer checkpoint than the values know of. Never rejects. */
  #adding: Promise<unknown> | undefined;
  #stopped = false;
  /**
   * False for a manifest of an early version. It lists no members, so no peer can start from it.
   */
  #hasToken = true;
  /**
   * Whether a sorted file on disk is damaged. If so, the next checkpoint is a full one, from
   * memory.
   */
  #isDamaged = false;
  /** Only the first failure of a series is an error, since a full disk is retried every second. */
  #isFailing = false;

  constructor(parts: CheckpointerParts) {
    this.#parts = parts;
  }

  /** The position of the last durable checkpoint. */
  get position(): number {
    return this.#position;
  }

  /** Whether the checkpoint on disk is known to be damaged. */
  get isDamaged(): boolean {
    return this.#isDamaged;
  }

  /** The disk space used by the partition's sorted files. */
  get checkpointBytes(): number {
    return this.#parts.store.checkpointBytes;
  }

  /** The space that the changes since the last durable checkpoint need, as a delta or in a base. */
  get pendingBytes(): number {
    const { changedBytes, liveBytes } = this.#parts.state;
    return this.#frozenBytes + Math.min(changedBytes, liveBytes);
  }

  /** See `CheckpointStore.mergeBytes`. */
  get mergeBytes(): number {
    const { store, state } = this.#parts;
    return store.mergeBytes(state.liveBytes);
  }

  /** See `CheckpointStore.unfinishedBytes`. */
  get unfinishedBytes(): number {
    return this.#parts.store.unfinishedBytes;
  }

  /** Whether {@link run} would free space on a short disk, even if nothing has changed. */
  get canFreeSpace(): boolean {
    const { store, state } = this.#parts;
    return !this.#stopped && store.canFreeSpace(state.liveBytes, this.shortage);
  }

  /** What the events of runs since the last checkpoint count towards the next, as bytes of log. */
  get eventBytes(): number {
    const count = this.#parts.stack.workflows.addedEventsCount - this.#eventsCount;
    return count * limits.checkpointEventBytes;
  }

  /** Loads the newest checkpoint, if any; returns its log token. Throws TrubaError DATADAMAGED. */
  async load(): Promise<{ token: Uint8Array; installed: boolean } | undefined> {
    const { store, state, stack, moment, digest, writers, partition, values } = this.#parts;
    const loaded = store.state && readManifestState(store.state, partition);
    values?.open(loaded ?? { position: 0, installed: 0 });
    if (loaded === undefined) return undefined;
    await store.load(state.load);
    if (state.digest !== loaded.digest) {
      throw new TrubaError(
        "DATADAMAGED",
        `the checkpoint of partition ${partition} has digest ${state.digest} after loading, but was written with digest ${loaded.digest}`,
      );
    }
    moment.position = loaded.position;
    moment.number = loaded.number;
    moment.timestamp = loaded.timestamp;
    digest.noted = { number: loaded.notedNumber, digest: loaded.notedDigest };
    stack.releasedOnce.restoreHorizon(loaded.horizon);
    writers.restore(loaded.writers);
    await runInSlices(stack.loaded(), this.#parts.clock);
    values?.frozen();
    values?.checkpointed(loaded.position);
    this.#position = loaded.position;
    this.#hasToken = loaded.token !== "";
    if (!this.#hasToken) return undefined;
    return { token: Buffer.from(loaded.token, "hex"), installed: loaded.installed === 1 };
  }

  /**
   * Writes the changes since the last checkpoint and trims the log. Resolves with whether a
   * checkpoint of the current position is durable. A disk error is logged and fails only this
   * attempt.
   */
  run(): Promise<boolean> {
    if (this.#stopped) return Promise.resolve(false);
    return this.#running ?? this.#occupy(this.#write());
  }

  /**
   * Exports the state as of the moment when `cut` resolves; no other checkpoint starts meanwhile.
   * `cut` must wait for {@link settled}. The files are written once `queued` resolves, so that
   * partitions that share a cut can write one after another. Resolves with `undefined` if the
   * checkpoint fails.
   */
  async exportAt({
    cut,
    queued,
  }: Record<"cut" | "queued", Promise<unknown>>): Promise<ExportedPartition | undefined> {
    const { position } = this.#parts.moment;
    // In a database, another node could delete the values while the checkpoint is being written.
    const pinned = this.#parts.values?.pin(position);
    try {
      const isDurable = await this.#occupy(cut.then(() => !this.#stopped && this.#write(queued)));
      if (!isDurable || this.#position === 0) return undefined;
      assert(this.#position >= position, "an export must include all entries applied before it");
      return await this.export();
    } finally {
      pinned?.release();
    }
  }

  /** Exports the newest checkpoint, which must exist. `undefined` if the replica has stopped. */
  async export(): Promise<ExportedPartition | undefined> {
    while (this.#adding !== undefined) await this.#adding;
    return this.#stopped ? undefined : exportPartition(this.#parts);
  }

  /**
   * Ensures that a checkpoint exists for a peer to start from. Throws TrubaError STOPPED if not.
   */
  async makeFirst(): Promise<void> {
    if (this.#position > 0 && this.#hasToken) return;
    if ((await this.run()) && this.#position > 0) return;
    throw new TrubaError("STOPPED", `partition ${this.#parts.partition} has no checkpoint to send`);
  }

  /**
   * Verifies the checkpoint before it is sent to a peer, and rewrites a damaged one from memory.
   * Throws TrubaError STOPPED if it cannot be rewritten now.
   */
  async check(only?: (file: SortedFile) => boolean): Promise<void> {
    try {
      await this.#parts.store.check(only);
      return;
    } catch (error) {
      this.#noteDamage(error);
      if (!this.#isDamaged) throw error;
    }
    await this.settled();
    // The checkpoint just awaited may have started before the damage was found.
    if (this.#isDamaged) await this.run();
    if (this.#isDamaged)
      throw new TrubaError(
        "STOPPED",
        `partition ${this.#parts.partition} has no intact checkpoint to send`,
      );
  }

  /** See `CheckpointStore.eachRow`. After damage, the checkpoint is written again from memory. */
  async eachDurableRow(visit: (row: SortedFileRow) => void): Promise<void> {
    try {
      await this.#parts.store.eachRow(visit);
    } catch (error) {
      this.#noteDamage(error);
      if (this.#isDamaged) await this.run();
      throw error;
    }
  }

  /** Prevents new checkpoints until {@link resume} is called. */
  stop(): void {
    this.#stopped = true;
  }

  resume(): void {
    this.#stopped = false;
  }

  /** Waits for a checkpoint in progress. */
  async settled(): Promise<void> {
    await this.#running;
  }

  #occupy(writing: Promise<boolean>): Promise<boolean> {
    const running = writing.finally(() => {
      if (this.#running === running) this.#running = undefined;
    });
    this.#running = running;
    return running;
  }

  async #write(queued?: Promise<unknown>): Promise<boolean> {
    const { state, store, clock, log, logger, partition, values, unapplied } = this.#parts;
    const { position } = this.#parts.moment;
    if (position === this.#position && this.#hasToken && !this.#isDamaged) {
      // Nothing changed, but entries that were kept for other replicas may be trimmable by now.
      log.trim(this.#position);
      if (this.canFreeSpace) await this.#merge();
      return true;
    }
    const started = clock.monotonicMs();
    const repairs = this.#isDamaged;
    // An export must freeze its rows immediately.
    const isFull = repairs || (queued === undefined && this.#prefersBase);
    const { pendingBytes } = this;
    if (this.#isFailing) this.shortage?.makeSpace(isFull ? state.liveBytes : pendingBytes);
    if (isFull) await state.touchAll(clock);
    // The log's token covers every entry that it has returned.
    for (let waiting = unapplied?.(); waiting !== undefined; waiting = unapplied?.()) {
      if (this.#stopped) return false;
      await waiting;
    }
    const { addedEventsCount } = this.#parts.stack.workflows;
    const manifest = this.manifestState();
    const frozen = state.freeze();
    values?.frozen();
    this.#frozenBytes = pendingBytes;
    let durable = false;
    try {
      if (queued !== undefined) await queued;
      await frozen.sort(clock);
      await values?.prepareCheckpoint();
      const adding = store[isFull ? "addBase" : "addDelta"](frozen, manifest, state.liveBytes)
        .then(() => values?.checkpointed(manifest.position))
        .finally(() => (this.#adding = undefined));
      this.#adding = adding.catch(() => {});
      await adding;
      durable = true;
    } catch (error) {
      logger[this.#isFailing ? "debug" : "error"](
        { partition, error: errorText(error) },
        "checkpoint failed; keeping the log and retrying later",
      );
    }
    this.#isFailing = !durable;
    this.#frozenBytes = 0;
    await state.thaw(frozen, durable, clock);
    if (!durable) return false;
    if (repairs) this.#isDamaged = false;
    this.#position = manifest.position;
    this.#eventsCount = addedEventsCount;
    this.#hasToken = true;
    log.trim(manifest.position);
    logger.debug(
      { partition, position: manifest.position, ms: Math.round(clock.monotonicMs() - started) },
      "wrote a checkpoint",
    );
    await this.#merge();
    return true;
  }

  get #prefersBase(): boolean {
    const { state, store } = this.#parts;
    const { liveBytes } = state;
    // After a purge, the remaining rows may fit where the deletions would not.
    if (this.shortage !== undefined && liveBytes <= state.changedBytes) return true;
    // A delta with most rows would soon need a merge, which reads and writes them all again. But
    // after a base has failed, every later attempt has all rows, so it must be sure to fit.
    return 2 * state.rewrittenBytes > liveBytes && store.hasSpaceFor(liveBytes);
  }

  async #merge(): Promise<void> {
    const { state, store, logger, partition } = this.#parts;
    try {
      await store.maybeMerge(state.liveBytes, this.shortage);
    } catch (error) {
      this.#noteDamage(error);
      logger.error(
        { partition, error: errorText(error) },
        "merge of checkpoint runs failed; retrying later",
      );
    }
  }

  #noteDamage(error: unknown): void {
    if (!(error instanceof TrubaError) || error.code !== "DATADAMAGED") return;
    const { logger, partition } = this.#parts;
    this.#isDamaged = true;
    logger.error(
      { partition, error: errorText(error) },
      "a checkpoint on disk is damaged; the next one will be written in full from memory",
    );
  }

  /** The state that a checkpoint taken now would store in addition to the rows. */
  manifestState(): ManifestState & ContentCounts {
    const { state, stack, moment, digest, writers, log } = this.#parts;
    const { token, term } = log.status();
    return {
      position: moment.position,
      term: token.length > 0 && !isDatabaseToken(token) ? decodeToken(token).term : term,
      number: moment.number,
      timestamp: moment.timestamp,
      horizon: stack.releasedOnce.horizon,
      digest: state.digest,
      notedNumber: digest.noted.number,
      notedDigest: digest.noted.digest,
      writers: String(writers),
      installed: 0,
      valueBytes: stack.values.liveBytes,
      token: Buffer.from(token).toString("hex"),
      ...countContents(stack),
    };
  }
}
