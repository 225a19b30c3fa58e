/** Sessions of each kind over several partitions, for status, INFO and metrics. */
import type { Node } from "../node/node.ts";
import { kindsIn } from "../node/routing/status-queries.ts";
import type { KindStatus } from "../protocol/cluster-status.ts";

/** Session counts per kind across this node's replicas. */
export function kindStatuses({ replicas, requests }: Node): readonly KindStatus[] {
  const nowMs = requests.logTimeMs;
  return summedKinds(replicas.flatMap((replica) => kindsIn(replica, nowMs)));
}

/** Merges the entries that have the same kind. */
export function summedKinds(parts: readonly KindStatus[]): readonly KindStatus[] {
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
