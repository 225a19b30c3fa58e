/** A node's answers about its cluster: from memory, without a majority. */
import { listedNode } from "../node/key-place.ts";
import { unready } from "../node/readiness.ts";
import { type Heartbeat, sizeWarning } from "../protocol/heartbeat.ts";
import { databaseWarning } from "./database-state.ts";
import { isStaying } from "./members.ts";
import type { ServerContext } from "./server-context.ts";
import { votersWarning } from "./voter-warnings.ts";

export function heartbeatOf({ node, advertised }: ServerContext, own = advertised): Heartbeat {
  const { replicationFactor } = node.cluster;
  const members = node.cluster.nodes();
  const up = members.filter(({ isUp }) => isUp);
  const warning =
    databaseWarning(node.cluster) ??
    node.memory.warning ??
    sizeWarning(up.length, replicationFactor) ??
    votersWarning(members, replicationFactor);
  return {
    cluster: node.identity.clusterName,
    nodes: up.filter(isStaying).map((known) => listedNode(known, own)),
    replicationFactor,
    timeMs: node.requests.logTimeMs,
    ...(warning === undefined ? {} : { warning }),
    clusterId: node.identity.clusterId,
    ready: unready(node) === undefined,
    level: node.requests.level,
    ...(node.cluster.placement === "spread" ? { placement: node.cluster.placementVersion } : {}),
  };
}
