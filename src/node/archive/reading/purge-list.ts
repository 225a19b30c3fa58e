/** Finds the purges and deletions of queues in replayed entries, so that a restore can precede one. */
import { limits } from "../../../base/limits.ts";
import { fromStoredBody } from "../../../log/raft/stored-entry.ts";
import { OperationReader, operationCodes } from "../../../machines/operation.ts";
import { nameText, readName } from "../../../machines/queues/operations/queue-admin.ts";
import { batchHeaderBytes } from "../../../partition/batch.ts";
import type { GroupEntry } from "../../../wal/log-cursor.ts";
import { timeOfEntry } from "../archive-format.ts";

export interface Purge {
  readonly kind: "purge" | "deletion";
  readonly queue: string;
  /** The last moment whose restore does not include it. */
  readonly beforeMs: number;
}

export class PurgeList {
  readonly #reader = new OperationReader();
  /** By their JSON, because two bases may share entries. */
  #purges = new Map<string, Purge>();

  /** Oldest first. */
  get latest(): Purge[] {
    return [...this.#purges.values()]
      .toSorted((a, b) => a.beforeMs - b.beforeMs)
      .slice(-limits.archivePurgesMaxCount);
  }

  /** Accepts the entries of partitions, in any order. */
  add(entry: GroupEntry): void {
    const timeMs = timeOfEntry(entry);
    if (timeMs === undefined) return;
    const { data } = fromStoredBody(entry.body);
    for (let at = batchHeaderBytes; at < data.length;) {
      at = this.#reader.open(data, at);
      const purge = purgeOf(this.#reader, timeMs - 1);
      if (purge !== undefined) this.#purges.set(JSON.stringify(purge), purge);
    }
    if (this.#purges.size > 2 * limits.archivePurgesMaxCount)
      this.#purges = new Map(this.latest.map((purge) => [JSON.stringify(purge), purge]));
  }
}

function purgeOf(operation: OperationReader, beforeMs: number): Purge | undefined {
  const { code } = operation;
  if (code !== operationCodes.queuePurge && code !== operationCodes.queueDelete) return undefined;
  const queue = nameText(readName(operation));
  if (code === operationCodes.queueDelete) return { kind: "deletion", queue, beforeMs };
  // The further operations of a large purge carry the number of its first (`purgeTasks`).
  const [, upTo] = [operation.u8(), operation.f64()];
  return upTo === 0 ? { kind: "purge", queue, beforeMs } : undefined;
}
