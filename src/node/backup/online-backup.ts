/**
 * Backups of a running node, one at a time. Each partition is a prefix of its log, with every write
 * that was acknowledged before the backup began. The node goes on serving: the backup reads
 * checkpoint files, which stay pinned until they are sent.
 */
import { must } from "../../base/assert.ts";
import { afterSilence, delay } from "../../base/clock.ts";
import type { Environment } from "../../base/environment.ts";
import { TrubaError, errorText, systemErrorCode } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import type { Documents } from "../../documents/documents.ts";
import { exportDocuments } from "../../documents/document-export.ts";
import type { Partition } from "../../partition/partition.ts";
import type { ExportedCheckpoint } from "../../state/checkpoint-transfer.ts";
import type { Identity } from "../identity.ts";
import { type BackupPart, encodeBackup } from "./backup-format.ts";

export type BackupStream = AsyncGenerator<Buffer, void, void>;

/** The node, as its backups see it. */
interface BackupSource {
  readonly identity: Identity;
  /** The objects may be replaced at any wait. */
  readonly partitions: readonly Partition[];
  readonly documents: Documents;
}

export class Backups {
  /** The wall clock at the end of the last complete backup from this process; 0: none. */
  completedAtMs = 0;
  readonly #environment: Environment;
  readonly #node: BackupSource;
  #running: BackupStream | undefined;
  #isStopped = false;

  constructor(environment: Environment, node: BackupSource) {
    this.#environment = environment;
    this.#node = node;
  }

  /**
   * The backup begins with the first read. Throws TrubaError OVERLOADED while another one runs,
   * STOPPED, DOCUMENTDAMAGED, or as a linearizable read does.
   */
  async *stream(): BackupStream {
    this.#mustRun();
    if (this.#running !== undefined)
      throw new TrubaError("OVERLOADED", "another backup of this node is running");
    const { clock, logger } = this.#environment;
    const chunks = this.#chunks();
    this.#running = chunks;
    let isDropped = false;
    // Pinned files use disk space, and the next backup has to wait.
    const drop = (): void => {
      isDropped = true;
      void chunks.return();
    };
    for await (const chunk of chunks) {
      const stall = afterSilence(clock, limits.backupStallMaxMs, drop);
      try {
        yield chunk;
      } finally {
        stall.cancel();
      }
      this.#mustRun();
      if (!isDropped) continue;
      const text = `the backup was not read for ${limits.backupStallMaxMs / 1_000} s, and is cancelled`;
      throw new TrubaError("STOPPED", text);
    }
    this.completedAtMs = clock.wallMs();
    logger.info({}, "a backup is complete");
  }

  /** Cancels a running backup; resolves when it uses no file any more. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#running?.return();
  }

  async *#chunks(): BackupStream {
    const node = this.#node;
    const { clusterId, clusterName, partitions, membership, replicationFactor } = node.identity;
    const createdAtMs = this.#environment.clock.wallMs();
    const checkpoints: ExportedCheckpoint[] = [];
    try {
      await this.#cut(checkpoints);
      const runs = checkpoints.flatMap(({ files }) => files);
      const header = {
        level: Math.max(...node.partitions.map(({ level }) => level)),
        clusterId,
        clusterName,
        partitions,
        replicationFactor: membership?.roster.factor ?? replicationFactor.named ?? 0,
        createdAtMs,
        estimatedBytes: runs.reduce((sum, { bytes }) => sum + bytes, node.documents.fileBytes),
      };
      yield* this.#paced(encodeBackup(header, this.#parts(checkpoints)));
    } catch (cause) {
      // A file that cannot be read fails the backup, not the node.
      if (cause instanceof TrubaError || systemErrorCode(cause) === undefined) throw cause;
      throw new TrubaError("STOPPED", `the backup has failed: ${errorText(cause)}`, { cause });
    } finally {
      for (const checkpoint of checkpoints) checkpoint.release();
      this.#running = undefined;
    }
  }

  /** Checkpoints all partitions as of one turn, and adds their exports to `pinned`. */
  async #cut(pinned: ExportedCheckpoint[]): Promise<void> {
    const node = this.#node;
    const barriers = await Promise.all(
      node.partitions.map(async (partition) => {
        await partition.barrier();
        return must(node.partitions[partition.id]).position;
      }),
    );
    // A run that has rotted on disk is rewritten from memory.
    for (const { checkpointer } of node.partitions) {
      this.#mustRun();
      if (checkpointer.position > 0) await checkpointer.check();
    }
    const behind = node.partitions.find(({ id, position }) => position < must(barriers[id]));
    if (behind !== undefined)
      throw new TrubaError("STOPPED", `the replica of partition ${behind.id} is being replaced`);
    // A checkpoint under way began before the barriers, so it is awaited instead of joined.
    const cut = Promise.all(node.partitions.map(({ checkpointer }) => checkpointer.settled()));
    let queued: Promise<ExportedCheckpoint | undefined> = Promise.resolve(undefined);
    const exports = node.partitions.map(
      ({ checkpointer }) => (queued = checkpointer.exportAt({ cut, queued })),
    );
    const exported = await Promise.all(exports);
    pinned.push(...exported.filter((checkpoint) => checkpoint !== undefined));
    this.#mustRun();
    if (pinned.length === exported.length) return;
    const text = `partition ${exported.indexOf(undefined)} could not write a checkpoint; the node's log has the reason`;
    throw new TrubaError("STOPPED", text);
  }

  async *#parts(checkpoints: readonly ExportedCheckpoint[]): AsyncGenerator<BackupPart> {
    yield* checkpoints;
    yield* exportDocuments(this.#node.documents, this.#environment.files);
  }

  /** While the node applies writes, the backup pauses between slices of its work. */
  async *#paced(chunks: BackupStream): BackupStream {
    const { clock } = this.#environment;
    let sinceMs = clock.monotonicMs();
    let applied = this.#applied;
    for await (const chunk of chunks) {
      yield chunk;
      const workedMs = clock.monotonicMs() - sinceMs;
      if (workedMs < limits.backupSliceMs) continue;
      if (this.#applied > applied) await delay(clock, limits.backupPauseMs);
      sinceMs = clock.monotonicMs();
      applied = this.#applied;
    }
  }

  get #applied(): number {
    return this.#node.partitions.reduce((sum, { position }) => sum + position, 0);
  }

  #mustRun(): void {
    if (this.#isStopped) throw new TrubaError("STOPPED", "the node has stopped during the backup");
  }
}
