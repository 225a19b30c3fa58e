/**
 * Backs up a running node, one backup at a time. Each partition in the backup is a prefix of its
 * log and contains every write acknowledged before the backup started. The node keeps serving,
 * because the backup only reads checkpoints and values, locally or from other nodes
 * (cut-collector.ts). The files stay pinned until they are sent. On PostgreSQL, the backup also
 * contains the committed pushes that are still in the inbox (inbox-cut.ts).
 */
import { afterSilence, delay } from "../../base/time/clock.ts";
import { paced } from "../../base/time/paced.ts";
import { pause } from "../../base/time/pause.ts";
import type { Environment } from "../../base/environment.ts";
import { TrubaError } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import type { Link } from "../../cluster/links/link.ts";
import type { Documents } from "../../documents/documents.ts";
import { exportDocuments } from "../../documents/document-export.ts";
import { exportedBytesOf } from "../../partition/exported-partition.ts";
import { countDamaged } from "../../values/value-block.ts";
import { withFailure } from "../emergency-stop.ts";
import { type BackupPart, encodeBackup } from "./backup-format.ts";
import { clusterOf } from "./cluster-settings.ts";
import { CutCollector, type CutCollectorNode } from "./cut-collector.ts";
import { InboxCut, type InboxSource } from "./inbox-cut.ts";
import { InboxSpool } from "./inbox-pages.ts";
import { type Cut, failureOf } from "./local-cut.ts";
import { incompleteStream } from "./whole-backup.ts";

export type BackupStream = AsyncGenerator<Buffer, void, void>;

/** The parts of the node that a backup uses. */
interface BackupSource extends CutCollectorNode, InboxSource {
  readonly documents: Documents;
  readonly routing: { readonly counters: { readonly writes: number } };
}

/** How often a backup checks whether another has ended. */
const waitCheckMs = 50;

export class Backups {
  /** The wall-clock time at which this process last sent a whole backup, or 0 if it never has. */
  completedAtMs = 0;
  readonly #environment: Environment;
  readonly #node: BackupSource;
  readonly #directory: string;
  readonly #cutter: CutCollector;
  #running: BackupStream | undefined;
  /** Whether the running backup is a base of the archive. */
  #isBase = false;
  #waitingCount = 0;

  constructor(environment: Environment, node: BackupSource, directory: string) {
    this.#environment = environment;
    this.#node = node;
    this.#directory = directory;
    this.#cutter = new CutCollector(environment, node);
  }

  /**
   * The backup starts when the stream is first read. Throws TrubaError OVERLOADED if another backup
   * is running, but waits for a base of the archive. Also throws STOPPED, DOCUMENTDAMAGED, or any
   * error of a linearizable read. If values are damaged, it throws DATADAMAGED after the last chunk
   * (whole-backup.ts).
   */
  async *stream(): BackupStream {
    this.#waitingCount++;
    while (this.#isBase) await delay(this.#environment.clock, waitCheckMs);
    this.#waitingCount--;
    this.#cutter.mustRun();
    if (this.#running !== undefined)
      throw new TrubaError("OVERLOADED", "another backup of this node is running");
    const { clock, logger } = this.#environment;
    const chunks = this.#chunks();
    this.#running = chunks;
    let isDropped = false;
    // Cancel a stalled backup, because it pins files on disk and blocks the next backup.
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
      this.#cutter.mustRun();
      if (!isDropped) continue;
      const text = `the backup was cancelled because it was not read for ${limits.backupStallMaxMs / 1_000} s`;
      throw new TrubaError("STOPPED", text);
    }
    this.completedAtMs = clock.wallMs();
    logger.info({}, "backup completed");
  }

  /** Whether a backup is waiting for a base of the archive. */
  get isWaiting(): boolean {
    return this.#waitingCount > 0;
  }

  /** Like {@link stream}, for the archive. It waits for other backups, and may be read slowly. */
  async *streamBase(signal: AbortSignal): BackupStream {
    while (this.#running !== undefined || this.isWaiting)
      await pause(this.#environment.clock, waitCheckMs, signal);
    this.#cutter.mustRun();
    this.#running = this.#chunks();
    this.#isBase = true;
    for await (const chunk of this.#running) {
      yield chunk;
      signal.throwIfAborted();
      this.#cutter.mustRun();
    }
  }

  /** Cancels any running backup. Resolves once all of its files are released. */
  async stop(): Promise<void> {
    await Promise.all([this.#cutter.stop(), this.#running?.return()]);
  }

  /** Serves local partitions to another node that is taking a backup. */
  serve(link: Link): void {
    this.#cutter.serve(link);
  }

  async *#chunks(): BackupStream {
    const node = this.#node;
    const createdAtMs = this.#environment.clock.wallMs();
    const ids = node.partitions.map(({ id }) => id);
    const spool = new InboxSpool(this.#environment.files, this.#directory);
    const inbox = new InboxCut(node, spool);
    let cuts: Cut[] = [];
    const damaged = { count: 0 };
    try {
      await inbox.read(() => this.#cutter.mustRun());
      cuts = await this.#cutter.cut(ids);
      inbox.cutAt(cuts);
      const { replicationFactor } = node.identity;
      const header = {
        ...clusterOf(node.identity, replicationFactor.explicitFactor),
        level: Math.max(...cuts.map(({ level }) => level)),
        createdAtMs,
        estimatedBytes: spool.bytes + exportedBytesOf(cuts) + node.documents.fileBytes,
      };
      yield* this.#paced(encodeBackup(header, this.#parts(cuts, damaged), inbox.pages()));
      if (damaged.count > 0) throw incompleteStream(damaged.count);
    } catch (error) {
      const failure = withFailure(failureOf(error), node.failure);
      // An HTTP response that has begun cannot carry the cause.
      if (!this.#isBase)
        this.#environment.logger.error({ error: failure.message }, "backup failed");
      throw failure;
    } finally {
      for (const cut of cuts) cut.release();
      inbox.release();
      this.#running = undefined;
      this.#isBase = false;
    }
  }

  async *#parts(cuts: readonly Cut[], damaged: { count: number }): AsyncGenerator<BackupPart> {
    for (const [id, given] of cuts.entries()) {
      const cut = await this.#cutter.readable(id, given);
      yield {
        ...cut,
        async *values() {
          for await (const block of cut.values()) {
            damaged.count += countDamaged(block);
            yield block;
          }
        },
      };
    }
    yield* exportDocuments(this.#node.documents, this.#environment.files);
  }

  /** Pauses while the node is applying or forwarding writes. */
  #paced(chunks: BackupStream): BackupStream {
    return paced(chunks, {
      clock: this.#environment.clock,
      pauseRatio: () => limits.backupPauseRatio,
      writesCount: () => this.#applied,
    });
  }

  get #applied(): number {
    const { partitions, routing } = this.#node;
    return partitions.reduce((sum, { position }) => sum + position, routing.counters.writes);
  }
}
