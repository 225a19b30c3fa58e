/**
 * Deletes the dead values of one log from the database. The node that has stored a checkpoint sends
 * its references, range by range, and the database deletes everything else. That happens once all
 * running nodes have passed the checkpoint, and only if it frees enough to be worth a scan of the
 * rows. No node keeps any state for it, so any other can take over.
 */
import { must } from "../../base/assert.ts";
import { errorText } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import type { Logger } from "../../base/logger.ts";
import type { Clock } from "../../base/time/clock.ts";
import type { LogDatabase } from "../../log/database/log-database.ts";
import { markOfToken } from "../../log/database/database-token.ts";
import type { LiveRange } from "../../log/database/stored-values.ts";
import { exportedBytesOf, referenceScan } from "../../partition/exported-partition.ts";
import { stateOfManifest } from "../../partition/manifest-state.ts";
import type { Partition } from "../../partition/partition.ts";
import type { ExportedCheckpoint } from "../../state/checkpoint-transfer.ts";
import type { Reference } from "../../values/reference.ts";
import { type ReferenceScan, sortedReferences } from "../../values/sorted-references.ts";
import type { DiskReplicas } from "../replicas/disk-replicas.ts";
import type { DatabaseNodes } from "./database-nodes.ts";

interface CompactorParts {
  readonly database: LogDatabase;
  readonly log: number;
  readonly disk: DiskReplicas;
  readonly nodes: DatabaseNodes;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** Kept bytes per live byte that start a pass. At most 1 / `keptEntryMinRatio` remain after it. */
const beginRatio = 7 / 4;
/** Short-lived processes must compact too, so a stop lets a pass continue this long. */
const finishMaxMs = 1_000;
const checkEveryTicks = 5;

export class ValueCompactor {
  /** Whether a stored checkpoint of the current state would free much. Cleared by {@link offer}. */
  needsCheckpoint = false;
  readonly #parts: CompactorParts;
  /** The next checkpoint and the newest. Under load, some node is always behind the newest. */
  readonly #checkpoints: ExportedCheckpoint[] = [];
  #job: Promise<void> | undefined;
  #lastError: string | undefined;
  #ticks = 0;
  /** The position at which a check last found nothing to compact. */
  #cleanPosition: number | undefined;
  #endMs = Infinity;

  constructor(parts: CompactorParts) {
    this.#parts = parts;
  }

  /** Schedules a pass with the newest local checkpoint. */
  async offer(): Promise<void> {
    const { database, disk, log } = this.#parts;
    this.needsCheckpoint = false;
    if (!database.values.isUsable || disk.store(log).state === undefined) return;
    const newest = await disk.store(log).exportFiles();
    for (const replaced of this.#checkpoints.splice(1, 1, newest)) replaced.release();
    this.#begin(() => this.#work());
  }

  /** Called every second while the node is caught up. */
  tick(partition: Partition): void {
    if (this.#checkpoints.length > 0) this.#begin(() => this.#work());
    else if (partition.hasState && this.#ticks++ % checkEveryTicks === 0)
      this.#begin(() => this.#check(partition));
  }

  /** Drops the offered checkpoints. */
  clear(): void {
    for (const checkpoint of this.#checkpoints.splice(0)) checkpoint.release();
  }

  async stop(): Promise<void> {
    this.#endMs = Math.min(this.#endMs, this.#parts.clock.monotonicMs() + finishMaxMs);
    await this.#job;
    this.clear();
  }

  #begin(job: () => Promise<void>): void {
    if (this.#endMs === Infinity) this.#job ??= job().finally(() => (this.#job = undefined));
  }

  /** Deletions hardly make the log grow, and an earlier node may have stopped before its pass. */
  async #check({ position, stack, checkpointer }: Partition): Promise<void> {
    const { database, log, nodes } = this.#parts;
    if (!database.values.isUsable || position === this.#cleanPosition || !nodes.isOldest) return;
    const maxBytes = keptMaxBytes(stack.values.liveBytes, checkpointer.checkpointBytes);
    // The exchanges report an outage.
    const bytes = await database.values.keptBytes(log).catch(() => undefined);
    if (bytes === undefined) return;
    if (bytes <= maxBytes + limits.databaseCheckpointBytes) this.#cleanPosition = position;
    else this.needsCheckpoint = this.#checkpoints.length === 0;
  }

  async #work(): Promise<void> {
    for (let next = this.#checkpoints[0]; next !== undefined; next = this.#checkpoints[0]) {
      try {
        if (!(await this.#maybeCompact(next))) return;
        this.#lastError = undefined;
      } catch (error) {
        this.#failed(errorText(error));
        // The fault may be in this checkpoint's files, so a newer one is preferred.
        if (this.#checkpoints.length === 1) return;
      }
      if (this.#checkpoints[0] === next) must(this.#checkpoints.shift()).release();
    }
  }

  /** Resolves with `false` if it must be repeated later. */
  async #maybeCompact(exported: ExportedCheckpoint): Promise<boolean> {
    const { database, log, nodes, clock } = this.#parts;
    const { position, token, valueBytes } = stateOfManifest(exported.manifest, "the manifest", log);
    const point = { log, position, mark: markOfToken(Buffer.from(token, "hex")) };
    const maxBytes = keptMaxBytes(valueBytes, exportedBytesOf([exported]));
    if ((await database.values.keptBytes(log)) <= maxBytes) return true;
    if (!(await nodes.haveAllPassed(log, position))) return false;
    const scan = valueBytes === 0 ? () => {} : referenceScan(exported, log);
    let after: number | undefined = 0;
    for await (const range of liveRanges(scan, position))
      while (after < range.upTo) {
        if (clock.monotonicMs() >= this.#endMs) return false;
        after = await database.values.compact(point, { ...range, after });
        if (after === undefined) return true;
      }
    return true;
  }

  #failed(error: string): void {
    const { log: partition, logger } = this.#parts;
    const isWanted = this.#checkpoints.length > 0 && this.#endMs === Infinity;
    if (isWanted && error !== this.#lastError)
      logger.warn({ partition, error }, "deleting dead values from the database failed; retrying");
    this.#lastError = error;
  }
}

/** A pass reads the sorted files, unless they have no reference. */
function keptMaxBytes(valueBytes: number, checkpointBytes: number): number {
  return valueBytes === 0 ? 0 : beginRatio * valueBytes + checkpointBytes;
}

/** Divides the entries up to `last` into consecutive ranges. */
async function* liveRanges(
  scan: ReferenceScan,
  last: number,
): AsyncGenerator<Omit<LiveRange, "after">> {
  let references: Reference[] = [];
  for await (const window of sortedReferences(scan))
    for (const reference of window) {
      const upTo = references.at(-1)?.position ?? 0;
      if (references.length >= limits.databaseCompactionCount && reference.position > upTo) {
        yield { upTo, references };
        references = [];
      }
      references.push(reference);
    }
  yield { upTo: last, references };
}
