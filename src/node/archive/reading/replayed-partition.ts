/** A partition of a base, to which the archive's entries are applied. */
import { TrubaError } from "../../../base/errors.ts";
import { limits } from "../../../base/limits.ts";
import type { Clock } from "../../../base/time/clock.ts";
import { fromStoredBody } from "../../../log/raft/stored-entry.ts";
import { type ExportedPartition, exportPartition } from "../../../partition/exported-partition.ts";
import type { OfflinePartition } from "../../../partition/offline-partition.ts";
import { entryKinds } from "../../../raft/vocabulary.ts";
import { PartitionValues } from "../../../values/partition-values.ts";
import { ValueCache } from "../../../values/value-cache.ts";
import type { GroupEntry } from "../../../wal/log-cursor.ts";
import type { PieceHeader } from "../archive-format.ts";
import type { ValueSpool } from "./value-spool.ts";

export function spooledValues(
  partition: number,
  storage: ValueSpool,
  clock: Clock,
): PartitionValues {
  const counters = { hits: 0, misses: 0, readBytes: 0, waitedMs: 0, pendingBytes: 0 };
  return new PartitionValues(partition, { clock, storage, counters, cache: new ValueCache(0) });
}

/** The methods throw TrubaError DATADAMAGED or DATAVERSION, or a system error. */
export class ReplayedPartition {
  readonly partition: OfflinePartition;
  readonly #spool: ValueSpool;
  readonly #basePosition: number;
  #uncheckpointedBytes = 0;

  constructor(partition: OfflinePartition, spool: ValueSpool) {
    this.partition = partition;
    this.#spool = spool;
    this.#basePosition = partition.moment.position;
  }

  async apply({ index: position, body }: GroupEntry): Promise<void> {
    const { id, moment, checkpointer } = this.partition;
    if (position <= this.#basePosition) return;
    if (position !== moment.position + 1)
      throw new TrubaError(
        "DATADAMAGED",
        `entry ${position} of partition ${id} follows entry ${moment.position}`,
      );
    const { kind, data } = fromStoredBody(body);
    const batch = kind === entryKinds.normal ? data : Buffer.alloc(0);
    this.#spool.add({ position, offset: 0 }, batch);
    await this.partition.apply({ position, batch });
    if (this.#spool.failure !== undefined) throw this.#spool.failure;
    this.#uncheckpointedBytes += batch.length;
    if (this.#uncheckpointedBytes < limits.archiveReplayCheckpointBytes) return;
    this.#uncheckpointedBytes = 0;
    // This frees the memory of deleted rows. If it fails, `export` writes the same changes.
    await checkpointer.run();
  }

  /** Compares the writer's digest, if it is of the present position. */
  check({ digests }: PieceHeader): void {
    const { id, moment, digest } = this.partition;
    const [position, wanted] = digests?.[id] ?? [];
    if (position !== moment.position || wanted === digest) return;
    const text = `partition ${id} has digest ${digest} at entry ${position}, but the writer had ${wanted}`;
    throw new TrubaError("DATADAMAGED", text);
  }

  /** Call it after a whole piece. A lost last entry leaves no hole that {@link apply} could find. */
  mustHaveReached({ digests }: PieceHeader): void {
    const { id, moment } = this.partition;
    const [position = 0] = digests?.[id] ?? [];
    if (position <= moment.position) return;
    const text = `partition ${id} ends at entry ${moment.position}, but the writer had reached ${position}`;
    throw new TrubaError("DATADAMAGED", text);
  }

  /** Ends the replay. The result does not keep the rows in memory. */
  async export(clock: Clock): Promise<ExportedPartition> {
    const { id, store } = this.partition;
    await this.partition.write({ term: 1, token: "", installed: 0 });
    return exportPartition({ partition: id, store, values: spooledValues(id, this.#spool, clock) });
  }
}
