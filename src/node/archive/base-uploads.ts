/** Uploads one base at a time, and deletes what has expired after each. */
import { assert } from "../../base/assert.ts";
import type { Environment } from "../../base/environment.ts";
import { TrubaError, asError, systemErrorCode } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import type { ObjectStore } from "../../base/objects/object-store.ts";
import { RetryingStore } from "../../base/objects/retrying-store.ts";
import { backoffDelayMs, backoffRange } from "../../base/time/backoff-range.ts";
import { pause } from "../../base/time/pause.ts";
import type { Documents } from "../../documents/documents.ts";
import type { Partition } from "../../partition/partition.ts";
import type { Wal } from "../../wal/wal.ts";
import { BackupReader, type BackupSummary, incompleteText } from "../backup/backup-reader.ts";
import type { Backups } from "../backup/online-backup.ts";
import { checkedBackup } from "../backup/whole-backup.ts";
import type { Engine } from "../engine.ts";
import type { Identity } from "../identity/identity.ts";
import { isOperational } from "./archive-errors.ts";
import { type Base, type PieceHeader, baseKey, encodeObject, partKey } from "./archive-format.ts";
import type { ArchiveSettings } from "./archive-options.ts";
import { isRunningShort, runningShortText } from "./backlog.ts";
import type { StoredPiece } from "./piece-chain.ts";
import { deleteExpired, deleteUnfinished, hasAllParts } from "./retention.ts";

/** The parts of the node that its archive uses. */
export interface ArchivedNode {
  readonly identity: Identity;
  readonly engine: Pick<Engine, "isAlone">;
  readonly wal: Wal;
  readonly partitions: readonly Partition[];
  readonly documents: Documents;
  readonly backups: Backups;
  readonly failure: Error | undefined;
  fail(error: Error): void;
}

export interface BasePlan {
  /** A piece of this process at which no other base has begun. */
  readonly piece: StoredPiece;
  /** Resolves with a stored piece that reaches the present end of the log. */
  lastPiece(signal: AbortSignal): Promise<PieceHeader>;
  stored(base: Base): void;
}

export class BaseUploads {
  /** Why the last attempt has failed. */
  failure: Error | undefined;
  /** Why the last base was not followed by its deletions. */
  retentionFailure: Error | undefined;
  readonly #environment: Environment;
  readonly #node: ArchivedNode;
  readonly #settings: ArchiveSettings;
  readonly #store: ObjectStore;
  #running: { readonly stop: AbortController; readonly ended: Promise<void> } | undefined;
  /** Whether the running base keeps files, and began on a disk that was not short. */
  #mayFillDisk = false;
  /** The monotonic time at which the upload of the present part began. */
  #partSinceMs = Infinity;
  /** The wall clock minus the monotonic one, at the start or the last base. */
  #wallOffsetMs: number;
  #failuresCount = 0;
  #notBeforeMs = -Infinity;

  constructor(environment: Environment, node: ArchivedNode, settings: ArchiveSettings) {
    this.#environment = environment;
    this.#node = node;
    this.#settings = settings;
    this.#store = new RetryingStore(settings.store, environment.clock);
    this.#wallOffsetMs = environment.clock.wallMs() - environment.clock.monotonicMs();
  }

  get isRunning(): boolean {
    return this.#running !== undefined;
  }

  get canBegin(): boolean {
    return !this.isRunning && this.#environment.clock.monotonicMs() >= this.#notBeforeMs;
  }

  get problem(): string | undefined {
    if (this.failure !== undefined) return `the last base has failed: ${this.failure.message}`;
    return this.retentionFailure && `old objects are not deleted: ${this.retentionFailure.message}`;
  }

  begin(plan: BasePlan): void {
    assert(!this.isRunning, "only one base is uploaded at a time");
    const stop = new AbortController();
    const ended = this.#run(plan, stop.signal).finally(() => {
      this.#running = undefined;
    });
    this.#running = { stop, ended };
  }

  abort(): void {
    this.#running?.stop.abort(new TrubaError("STOPPED", "the base was abandoned"));
  }

  /** A slow base keeps files that the node no longer needs, and keeps manual backups waiting. */
  giveWayIfNeeded(): void {
    const { wal, backups } = this.#node;
    if (this.#mayFillDisk && isRunningShort(wal))
      this.#running?.stop.abort(new TrubaError("DISKFULL", runningShortText));
    if (!backups.isWaiting) return;
    if (this.#environment.clock.monotonicMs() - this.#partSinceMs > limits.storeSilenceMaxMs)
      this.abort();
  }

  async settled(): Promise<void> {
    await this.#running?.ended;
  }

  async #run(plan: BasePlan, signal: AbortSignal): Promise<void> {
    const { clock, logger } = this.#environment;
    const url = this.#store.name;
    let base: Base | undefined;
    try {
      base = await this.#upload(plan, signal);
      signal.throwIfAborted();
      this.failure = undefined;
      this.#failuresCount = 0;
      plan.stored(base);
      logger.info({ url, base: base.number, bytes: base.bytes }, "the archive has a new base");
      if (base.damagedValues > 0) logger.error({ url }, incompleteText(base.damagedValues));
      // A clock that has jumped ahead is believed only from the next base on.
      const steadyMs = clock.monotonicMs() + this.#wallOffsetMs;
      const keepFromMs = Math.min(base.endMs, steadyMs) - this.#settings.keepMs;
      this.#wallOffsetMs = clock.wallMs() - clock.monotonicMs();
      await deleteExpired(this.#store, { newest: base, keepFromMs }, signal);
      this.retentionFailure = undefined;
    } catch (error) {
      if (!isOperational(error)) return this.#node.fail(asError(error));
      if (signal.aborted && systemErrorCode(error) !== "DISKFULL") return;
      if (base === undefined) {
        const range = backoffRange(limits.archiveBaseRetryFirstMs, limits.archiveBaseRetryMaxMs);
        this.#notBeforeMs = clock.monotonicMs() + backoffDelayMs(range, ++this.#failuresCount, 1);
        this.failure = asError(error);
      } else this.retentionFailure = asError(error);
      logger.warn({ url }, `the archive has a problem: ${this.problem}`);
    }
  }

  async #upload(plan: BasePlan, signal: AbortSignal): Promise<Base> {
    const { clock } = this.#environment;
    const { number, kind, history, totalBytes, clusterId } = plan.piece.header;
    const isTimed = kind === "backup";
    // Documents come last in a backup, so this would fail only after the whole upload.
    for (const { damage } of this.#node.documents.stored) if (damage !== undefined) throw damage;
    await deleteUnfinished(this.#store, number, signal).catch((error: unknown) => {
      // Keys that may not delete must not prevent the base.
      if (!(error instanceof TrubaError) || error.code !== "BADCONFIG") throw error;
    });
    if (!isTimed) await this.#untilApplied(signal);
    this.#mayFillDisk = !isRunningShort(this.#node.wal);
    const { summary, partsCount } = await this.#uploadParts(number, signal).finally(() => {
      this.#mayFillDisk = false;
      this.#partSinceMs = Infinity;
    });
    const { createdAtMs: startMs, bytes, sha256, damagedValues } = summary;
    const uploadedMs = clock.wallMs();
    // Partitions and documents were cut at different moments. Only these pieces make them a prefix.
    const last = await plan.lastPiece(signal);
    const piece = { number, pieceSha256: plan.piece.sha256, history, totalBytes, clusterId };
    const extent = { lastPiece: last.number, startMs, endMs: Math.max(uploadedMs, last.timeMs) };
    const base = { ...piece, ...extent, partsCount, bytes, sha256, damagedValues, isTimed };
    if (!(await hasAllParts(this.#store, base, signal)))
      throw new TrubaError("DATADAMAGED", "some of its parts were deleted during the upload");
    await this.#store.create(baseKey(number), encodeObject(base), signal);
    return base;
  }

  /** A piece may have entries that are durable, but that a read barrier does not wait for yet. */
  async #untilApplied(signal: AbortSignal): Promise<void> {
    const node = this.#node;
    const lasts = node.partitions.map(({ id }) => node.wal.group(id).lastIndex);
    while (node.partitions.some(({ id, position }) => position < (lasts[id] ?? 0)))
      await pause(this.#environment.clock, 1, signal);
  }

  async #uploadParts(
    base: number,
    signal: AbortSignal,
  ): Promise<{ summary: BackupSummary; partsCount: number }> {
    const reader = new BackupReader();
    const chunks: Buffer[] = [];
    let bytes = 0;
    let part = 0;
    const upload = (): Promise<boolean> => {
      bytes = 0;
      part++;
      this.#partSinceMs = this.#environment.clock.monotonicMs();
      // Only this upload has that base's number, so an existing part is its own.
      return this.#store.create(partKey({ base, part }), Buffer.concat(chunks.splice(0)), signal);
    };
    for await (const chunk of checkedBackup(this.#node.backups.streamBase(signal), reader)) {
      if (bytes >= this.#settings.partBytes) await upload();
      chunks.push(chunk);
      bytes += chunk.length;
    }
    await upload();
    return { summary: reader.end(), partsCount: part };
  }
}
