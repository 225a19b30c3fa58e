/** Computes partition warnings, each member's share and placement advice from in-memory state. */
import { limits } from "../../base/limits.ts";
import { present } from "../../base/present.ts";
import type { ClusterView, PartitionPlace, ReplicaPlace } from "../../cluster/cluster-view.ts";
import { partitionsText } from "../../cluster/roster/list-text.ts";
import { isLeading, problemsText, stateOf } from "../../cluster/roster/partition-state.ts";
import type { PlacementStatus, ReplicaStatus } from "../../protocol/cluster-status.ts";

type Cluster = Pick<ClusterView, "placement" | "replicationFactor" | "nodes" | "database">;

export function placementStatus(
  cluster: Cluster,
  places: readonly PartitionPlace[],
): PlacementStatus {
  const all = places.flatMap(({ replicas }) => replicas);
  const nodes = cluster.nodes().map(({ name, node: id }) => {
    const own = all.filter(({ node }) => node === id);
    const bytes = own.reduce((sum, replica) => sum + replica.bytes, 0);
    return { name, id, replicas: own.length, leaders: own.filter(isLeading).length, bytes };
  });
  const partitions = places.map((place) => ({
    partition: place.partition,
    state: stateOf(place, cluster),
    replicas: place.replicas.map(replicaStatus),
  }));
  const warnings = partitionWarnings(cluster, places);
  return { mode: cluster.placement, nodes, partitions, warnings };
}

/** One warning for each unhealthy state that occurs, worst first. */
export function partitionWarnings(cluster: Cluster, places: readonly PartitionPlace[]): string[] {
  const texts = [
    ["unreachable", "no reachable replica", "requests for that data fail"],
    ["leaderless", "no leader", "writes to that data fail"],
    ["stalled", "no healthy majority", "writes to that data may fail"],
    ["under-replicated", "too few replicas", "do not stop another node"],
  ] as const;
  return texts.flatMap(([state, lack, consequence]) => {
    const found = places.filter((place) => stateOf(place, cluster) === state);
    if (found.length === 0) return [];
    const subject = partitionsText(found.map(({ partition }) => partition));
    const problems = problemsText(found.flatMap(({ replicas }) => replicas));
    return [`${subject} ${found.length === 1 ? "has" : "have"} ${lack}${problems}; ${consequence}`];
  });
}

/** Advice on increasing the capacity of a cluster that has more nodes than replicas, if any. */
export function placementAdvice(cluster: Cluster, partitionsCount: number): string | undefined {
  if (cluster.database !== undefined) return undefined;
  const nodesCount = cluster.nodes().filter(({ removal }) => removal === undefined).length;
  const replicasCount = cluster.replicationFactor | 1;
  if (nodesCount <= replicasCount) return undefined;
  if (cluster.placement === "full") {
    // With one replica for each partition, spreading would delete the only spare data.
    if (replicasCount === 1) return undefined;
    return `each of the ${nodesCount} nodes holds all data; "truba set placement spread" keeps ${replicasCount} replicas of each partition, so that adding nodes adds capacity`;
  }
  const perNode = (partitions: number): number => (partitions * replicasCount) / nodesCount;
  if (perNode(partitionsCount) >= 2) return undefined;
  let advised = partitionsCount;
  while (perNode(advised) < 4 && 2 * advised <= limits.partitionsMaxCount) advised *= 2;
  const subject = partitionsCount === 1 ? "1 partition is" : `${partitionsCount} partitions are`;
  return `${subject} too few for ${nodesCount} nodes; to use all of them, restore a backup with "truba restore --partitions ${advised}"`;
}

function replicaStatus({
  name,
  node,
  role,
  isUp,
  problem,
  move,
  percent,
}: ReplicaPlace): ReplicaStatus {
  return { name, id: node, role, up: isUp, ...present({ problem, move, percent }) };
}
