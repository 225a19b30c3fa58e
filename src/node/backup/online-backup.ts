/**
 * Backups of a running node, one at a time. Each partition is a prefix of its log, with every write
 * that was acknowledged before the backup began. The node goes on serving: the backup reads
 * checkpoint files, here or at other nodes (cutter.ts), which stay pinned until they are sent.
 * On PostgreSQL it also holds the committed pushes that are still in the inbox (inbox-cut.ts).
 */
import { afterSilence, delay } from "../../base/time/clock.ts";
import type { Environment } from "../../base/environment.ts";
import { TrubaError } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import type { Link } from "../../cluster/link.ts";
import type { Documents } from "../../documents/documents.ts";
import { exportDocuments } from "../../documents/document-export.ts";
import { type BackupPart, encodeBackup } from "./backup-format.ts";
import { clusterOf } from "./cluster-settings.ts";
import { Cutter, type CuttingNode } from "./cutter.ts";
import { InboxCut, type InboxSource } from "./inbox-cut.ts";
import { InboxSpool } from "./inbox-pages.ts";
import { type Cut, failureOf } from "./local-cut.ts";

export type BackupStream = AsyncGenerator<Buffer, void, void>;

/** The node, as its backups see it. */
interface BackupSource extends CuttingNode, InboxSource {
  readonly documents: Documents;
  readonly routing: { readonly counters: { readonly writes: number } };
}

export class Backups {
  /** The wall clock at the end of the last complete backup from this process; 0: none. */
  completedAtMs = 0;
  readonly #environment: Environment;
  readonly #node: BackupSource;
  readonly #directory: string;
  readonly #cutter: Cutter;
  #running: BackupStream | undefined;

  constructor(environment: Environment, node: BackupSource, directory: string) {
    this.#environment = environment;
    this.#node = node;
    this.#directory = directory;
    this.#cutter = new Cutter(environment, node);
  }

  /**
   * The backup begins with the first read. Throws TrubaError OVERLOADED while another one runs,
   * STOPPED, DOCUMENTDAMAGED, or as a linearizable read does.
   */
  async *stream(): BackupStream {
    this.#cutter.mustRun();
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
      this.#cutter.mustRun();
      if (!isDropped) continue;
      const text = `the backup was not read for ${limits.backupStallMaxMs / 1_000} s, and is cancelled`;
      throw new TrubaError("STOPPED", text);
    }
    this.completedAtMs = clock.wallMs();
    logger.info({}, "a backup is complete");
  }

  /** Cancels a running backup; resolves when it uses no file any more. */
  async stop(): Promise<void> {
    await Promise.all([this.#cutter.stop(), this.#running?.return()]);
  }

  /** Another node makes a backup, and has connected for the partitions that are here. */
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
    try {
      await inbox.read(() => this.#cutter.mustRun());
      cuts = await this.#cutter.cut(ids);
      inbox.cutAt(cuts);
      const files = [spool, ...cuts.flatMap((cut) => cut.files)];
      const { replicationFactor } = node.identity;
      const header = {
        ...clusterOf(node.identity, replicationFactor.named),
        level: Math.max(...cuts.map(({ level }) => level)),
        createdAtMs,
        estimatedBytes: files.reduce((sum, { bytes }) => sum + bytes, node.documents.fileBytes),
      };
      yield* this.#paced(encodeBackup(header, this.#parts(cuts), inbox.pages()));
    } catch (error) {
      throw failureOf(error);
    } finally {
      for (const cut of cuts) cut.release();
      inbox.release();
      this.#running = undefined;
    }
  }

  async *#parts(cuts: readonly Cut[]): AsyncGenerator<BackupPart> {
    for (const [id, cut] of cuts.entries()) yield await this.#cutter.readable(id, cut);
    yield* exportDocuments(this.#node.documents, this.#environment.files);
  }

  /** While the node applies or forwards writes, the backup pauses between slices of its work. */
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
    const { partitions, routing } = this.#node;
    return partitions.reduce((sum, { position }) => sum + position, routing.counters.writes);
  }
}
