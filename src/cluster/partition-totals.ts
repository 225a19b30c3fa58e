/** The counts of one partition that status and INFO sum over the cluster. */
import type { Partition } from "../partition/partition.ts";

export interface PartitionTotals {
  /** Operations applied since the partition began. */
  readonly operations: number;
  readonly records: number;
  readonly expiringRecords: number;
  readonly queues: number;
  readonly tasks: Readonly<Record<"waiting" | "delayed" | "leased" | "dead", number>>;
  readonly sessions: Readonly<Record<"active" | "stored" | "dead", number>>;
}

export function totalsOf({ stack, number: operations }: Partition): PartitionTotals {
  const { queues, ...tasks } = stack.queues.totals;
  const { active, stored, dead } = stack.sessions.totals;
  const { count: records, expiringCount: expiringRecords } = stack.records;
  const sessions = { active, stored, dead };
  return { operations, records, expiringRecords, queues, tasks, sessions };
}

/** The memory that a replica takes. */
export function bytesOf({ state, stack }: Partition): number {
  return state.memoryBytes + stack.indexBytes;
}
