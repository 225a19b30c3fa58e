/** Names of nodes as Redis Cluster has them: 40 hexadecimal digits. */
import type { Identity } from "../node/identity.ts";

/** A node's permanent id: its number and the start of its cluster's id. */
export function clusterIdText(identity: Identity, nodeId = identity.nodeId): string {
  return `${nodeId.toString(16).padStart(16, "0")}${identity.clusterId.slice(0, 24)}`;
}
