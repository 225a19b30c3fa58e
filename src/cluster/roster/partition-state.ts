/** Derives a partition's state from the health of its replicas. Pure. */
import { type PartitionState, replicaProblems } from "../../protocol/cluster-status.ts";
import type { ClusterView, PartitionPlace, ReplicaPlace } from "../cluster-view.ts";
import { namesText } from "./list-text.ts";

type Cluster = Pick<ClusterView, "replicationFactor" | "database">;

export function stateOf(place: PartitionPlace, cluster: Cluster): PartitionState {
  const { replicas } = place;
  // On PostgreSQL the replicas are caches, and the database has a warning of its own.
  if (cluster.database !== undefined) return "healthy";
  if (replicas.every(({ problem, move }) => problem === "down" || move === "arriving"))
    return "unreachable";
  if (!replicas.some(isLeading)) return "leaderless";
  const { healthy, all, due } = voterCounts(place, cluster);
  if (2 * healthy <= all) return "stalled";
  return healthy < due ? "under-replicated" : "healthy";
}

/** `due` is the number of healthy voters that the partition should have. */
export function voterCounts(
  { replicas, wanted }: PartitionPlace,
  cluster: Cluster,
): Record<"healthy" | "all" | "due", number> {
  const voters = replicas.filter(({ role }) => role !== "learner");
  return {
    healthy: voters.filter(({ problem }) => problem === undefined).length,
    all: voters.length,
    due: Math.max(voters.length, Math.min(cluster.replicationFactor, wanted - 1) | 1),
  };
}

export function hasNoLeader(state: PartitionState): boolean {
  return state === "leaderless" || state === "unreachable";
}

export function isLeading({ role, problem }: ReplicaPlace): boolean {
  return role === "leader" && problem !== "down";
}

/** For example ` (down: a, b; disk-full: c)`. Empty if all the replicas are healthy. */
export function problemsText(replicas: readonly ReplicaPlace[]): string {
  const texts = replicaProblems.flatMap((kind) => {
    const found = replicas.filter(({ problem }) => problem === kind);
    return found.length === 0 ? [] : [`${kind}: ${namesText(found)}`];
  });
  return texts.length === 0 ? "" : ` (${texts.join("; ")})`;
}
