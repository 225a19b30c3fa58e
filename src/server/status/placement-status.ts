/** Computes partition warnings, each member's share and placement advice from in-memory state. */
import { limits } from "../../base/limits.ts";
import { present } from "../../base/present.ts";
import type { ClusterView, PartitionPlace, ReplicaPlace } from "../../cluster/cluster-view.ts";
import { partitionsText } from "../../cluster/roster/list-text.ts";
import { isLeading, problemsText, stateOf } from "../../cluster/roster/partition-state.ts";
import type { PlacementStatus, ReplicaStatus } from "../../protocol/cluster-status.ts";

/** Each further increase needs another restore, so the advice leaves room to grow. */
const advisedMinCount = 16;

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

/** Advice on increasing the capacity of a cluster, if any. */
export function placementAdvice(cluster: Cluster, partitionsCount: number): string | undefined {
  if (cluster.database !== undefined) return undefined;
  const { placement, replicationFactor } = cluster;
  const nodesCount = cluster.nodes().filter(({ removal }) => removal === undefined).length;
  return capacityAdvice({ placement, replicationFactor, nodesCount, partitionsCount });
}

interface ClusterShape extends Pick<Cluster, "placement" | "replicationFactor"> {
  readonly nodesCount: number;
  readonly partitionsCount: number;
}

export function capacityAdvice(shape: ClusterShape): string | undefined {
  const { nodesCount, partitionsCount } = shape;
  const isSpread = shape.placement === "spread";
  const replicasCount = shape.replicationFactor | 1;
  // Whoever spreads a single partition expects capacity, however few nodes there are so far.
  if (nodesCount <= replicasCount && !(isSpread && partitionsCount === 1)) return undefined;
  // With one replica for each partition, spreading would delete the only spare data.
  if (!isSpread && replicasCount === 1) return undefined;
  const perNode = (partitions: number): number => (partitions * replicasCount) / nodesCount;
  const full = `each of the ${nodesCount} nodes holds all data`;
  if (!isSpread && Math.ceil(perNode(partitionsCount)) < partitionsCount)
    return `${full}; "truba set placement spread" keeps ${replicasCount} replicas of each partition, so that adding nodes adds capacity`;
  if (isSpread && partitionsCount > 1 && perNode(partitionsCount) >= 2) return undefined;
  let advised = partitionsCount;
  const isEnough = (): boolean => advised >= advisedMinCount && perNode(advised) >= 4;
  while (!isEnough() && 2 * advised <= limits.partitionsMaxCount) advised *= 2;
  const cause =
    partitionsCount === 1
      ? "the database has one partition, so neither more nodes nor the placement spread add capacity; for that,"
      : `${partitionsCount} partitions are too few for ${nodesCount} nodes; to use all of them,`;
  const then = isSpread ? "" : ', and run "truba set placement spread" in the new cluster';
  return `${cause} restore a backup with "truba restore --partitions ${advised}"${then}`;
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
