/** Builds the heartbeat response from the node's in-memory view; it needs no majority. */
import type { ClusterView, KnownNode } from "../../cluster/cluster-view.ts";
import { voterCounts } from "../../cluster/roster/partition-state.ts";
import { listedNode } from "../../node/key-place.ts";
import { readinessError } from "../../node/readiness.ts";
import { type Heartbeat, sizeWarning } from "../../protocol/heartbeat.ts";
import { databaseWarning } from "./database-status.ts";
import { factorOnceJoined, isStaying } from "../members.ts";
import { partitionWarnings } from "./placement-status.ts";
import type { ServerContext } from "../server-context.ts";
import { factorWarning, votersWarning } from "./voter-warnings.ts";

export function heartbeatOf({ node, advertised }: ServerContext, own = advertised): Heartbeat {
  const { replicationFactor } = node.cluster;
  const schema = node.cluster.database?.schema;
  const members = node.cluster.nodes();
  const up = members.filter(({ isUp }) => isUp);
  const warning =
    databaseWarning(node.cluster) ??
    node.memory.warning ??
    sizeWarning(up.length, replicationFactor) ??
    replicasWarning(node.cluster, members, factorOnceJoined(node));
  return {
    cluster: node.identity.clusterName,
    nodes: up.filter(isStaying).map((known) => listedNode(known, own)),
    replicationFactor,
    timeMs: node.requests.logTimeMs,
    ...(warning === undefined ? {} : { warning }),
    clusterId: node.identity.clusterId,
    ready: readinessError(node) === undefined,
    level: node.requests.level,
    // A client checks a push with `tx` itself, because the node sees it only after the commit.
    ...(schema !== undefined && { schema, partitions: node.partitions.length }),
    ...(node.cluster.placement === "spread" ? { placement: node.cluster.placementVersion } : {}),
  };
}

function replicasWarning(
  cluster: ClusterView,
  members: readonly KnownNode[],
  factor: number,
): string | undefined {
  const { placement } = cluster;
  if (placement === "full" || members.length <= (factor | 1)) return votersWarning(members, factor);
  // Do not warn clients about an election, or while at least `factor` voters are up.
  const places = members.every(({ isUp }) => isUp) ? [] : cluster.places();
  const weak = places.filter((place) => voterCounts(place, cluster).healthy < factor);
  const stayingCount = members.filter(isStaying).length;
  return partitionWarnings(cluster, weak)[0] ?? factorWarning(factor, stayingCount, placement);
}
