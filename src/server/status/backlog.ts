/** Sums the sessions, runs and failing schedules of several partitions. */
import type { Node } from "../../node/node.ts";
import {
  type PartitionDetails,
  firstSchedules,
  kindsIn,
  statusQueries,
  workflowsIn,
} from "../../node/routing/status-queries.ts";
import type { Backlog, KindStatus, WorkflowStatus } from "../../protocol/cluster-status.ts";
import { runStates } from "../../protocol/verbs/workflow-fields.ts";

export function summedBacklog(parts: readonly PartitionDetails[]): Backlog {
  const first = firstSchedules(parts.flatMap(({ failing }) => failing.first));
  return {
    kinds: summedKinds(parts.flatMap(({ kinds }) => kinds)),
    workflows: summedWorkflows(parts.flatMap(({ workflows }) => workflows)),
    failingSchedulesCount: parts.reduce((sum, { failing }) => sum + failing.count, 0),
    failingSchedules: first.map(([, schedule]) => schedule),
  };
}

/** The backlog of this node's replicas. */
export function localBacklog({ replicas, requests }: Node): Backlog {
  const input = { nowMs: requests.logTimeMs, withQueues: false };
  return summedBacklog(replicas.map((replica) => statusQueries.details(replica, input)));
}

/** Session counts per kind across this node's replicas. */
export function kindStatuses({ replicas, requests }: Node): readonly KindStatus[] {
  const nowMs = requests.logTimeMs;
  return summedKinds(replicas.flatMap((replica) => kindsIn(replica, nowMs)));
}

/** Run counts per workflow across this node's replicas. */
export function workflowStatuses({ replicas, requests }: Node): readonly WorkflowStatus[] {
  const nowMs = requests.logTimeMs;
  return summedWorkflows(replicas.flatMap((replica) => workflowsIn(replica, nowMs)));
}

/** Merges the entries that have the same kind. */
function summedKinds(parts: readonly KindStatus[]): readonly KindStatus[] {
  const sums = new Map<string, KindStatus>();
  for (const part of parts) {
    const sum = sums.get(part.kind);
    sums.set(part.kind, sum === undefined ? part : added(sum, part));
  }
  return [...sums.values()];
}

function added(sum: KindStatus, part: KindStatus): KindStatus {
  return {
    ...sum,
    active: sum.active + part.active,
    stored: sum.stored + part.stored,
    dead: sum.dead + part.dead,
    due: sum.due + part.due,
    overdueMs: Math.max(sum.overdueMs, part.overdueMs),
  };
}

/** Merges the entries that have the same workflow. */
function summedWorkflows(parts: readonly WorkflowStatus[]): readonly WorkflowStatus[] {
  const sums = new Map<string, WorkflowStatus>();
  for (const part of parts) {
    const before = sums.get(part.workflow);
    const sum = { ...part, overdueMs: Math.max(part.overdueMs, before?.overdueMs ?? 0) };
    for (const name of [...runStates, "due"] as const) sum[name] += before?.[name] ?? 0;
    if (before?.longStep !== undefined && before.longStep.runMs > (part.longStep?.runMs ?? 0))
      sum.longStep = before.longStep;
    sums.set(part.workflow, sum);
  }
  return [...sums.values()];
}
