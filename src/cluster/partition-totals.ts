/** Per-partition counters, which the status and INFO sum over the cluster. */
import type { Partition } from "../partition/partition.ts";
import type { totals } from "../protocol/cluster-status.ts";
import type { ValuesOf } from "../protocol/verbs/field.ts";
import { kindOfWorkflow } from "../protocol/workflow-names.ts";

export type PartitionTotals = ValuesOf<typeof totals>;

export function totalsOf({ stack, number: operations }: Partition): PartitionTotals {
  const { queues, ...tasks } = stack.queues.totals;
  const { count: records, expiringCount: expiringRecords } = stack.records;
  const sessions = { ...stack.sessions.totals };
  for (const { workflow } of stack.workflows.reads.definitions()) {
    const runs = stack.sessions.totalsOf(kindOfWorkflow(workflow));
    for (const state of ["active", "stored", "dead"] as const) sessions[state] -= runs[state];
  }
  return { operations, records, expiringRecords, queues, tasks, sessions };
}

/** The disk space that a copy of a replica needs, with room for a merge. */
export function diskBytesOf(partition: Partition): number {
  if (!partition.hasState) return 0;
  const { state, checkpointer, stack } = partition;
  const { checkpointBytes, pendingBytes, mergeBytes } = checkpointer;
  // Files with more than twice the live rows are about to be merged.
  const rowBytes = Math.min(2 * state.liveBytes, checkpointBytes + pendingBytes + mergeBytes);
  return rowBytes + stack.values.liveBytes;
}
