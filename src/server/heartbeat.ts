/** A node's answers about its cluster and its own readiness: from memory, without a majority. */
import { TrubaError } from "../base/errors.ts";
import { growths } from "../machines/growth.ts";
import { errorOf } from "../machines/outcome.ts";
import { listedNode } from "../node/key-place.ts";
import type { Node } from "../node/node.ts";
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
  };
}

/** Why the node is not ready, if so: it, or one of its partitions, takes no requests. */
export function unready(node: Node): TrubaError | undefined {
  switch (node.condition) {
    case "diskfull": {
      const refusal = node.partitions[0]?.refusal;
      return refusal && errorOf(refusal.outcome);
    }
    case "draining":
      return stopping();
    case "stopped":
      return new TrubaError("STOPPED", "the node has stopped");
    case "serving":
      break;
    default:
      node.condition satisfies never;
  }
  for (const partition of node.partitions) {
    // Full memory is no reason: another node would refuse the same writes.
    const refusal = partition.admit(growths.none);
    if (refusal !== undefined) return errorOf(refusal);
  }
  return node.peers.own.unreadiness;
}

export function stopping(): TrubaError {
  return new TrubaError("SHUTTINGDOWN", "the node is stopping", { retryAfterMs: 1_000 });
}
