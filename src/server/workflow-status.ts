/** Runs of each workflow over several partitions, for status, INFO and metrics. */
import type { Node } from "../node/node.ts";
import { workflowsIn } from "../node/routing/status-queries.ts";
import type { WorkflowStatus } from "../protocol/cluster-status.ts";
import { runStates } from "../protocol/workflow-verbs.ts";

/** Run counts per workflow across this node's replicas. */
export function workflowStatuses({ replicas, requests }: Node): readonly WorkflowStatus[] {
  const nowMs = requests.logTimeMs;
  return summedWorkflows(replicas.flatMap((replica) => workflowsIn(replica, nowMs)));
}

/** Merges the entries that have the same workflow. */
export function summedWorkflows(parts: readonly WorkflowStatus[]): readonly WorkflowStatus[] {
  const sums = new Map<string, WorkflowStatus>();
  for (const part of parts) {
    const before = sums.get(part.workflow);
    const sum = { ...part, overdueMs: Math.max(part.overdueMs, before?.overdueMs ?? 0) };
    for (const name of [...runStates, "due"] as const) sum[name] += before?.[name] ?? 0;
    sums.set(part.workflow, sum);
  }
  return [...sums.values()];
}
