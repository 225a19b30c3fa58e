/** The nodes of a key, for `where` on every surface. */
import { addressText } from "../client/addresses.ts";
import type { ClusterView, KnownNode } from "../cluster/cluster-view.ts";
import type { Address } from "../base/network.ts";
import { partitionOfSlot } from "../placement/slots.ts";
import type { KeyPlace, ListedNode } from "../protocol/heartbeat.ts";

export interface PlacingNode {
  readonly cluster: ClusterView;
  readonly partitions: readonly unknown[];
}

/** `own`: this node's client port, of which the cluster knows nothing in an embedded database. */
export function listedNode(known: KnownNode, own?: Address): ListedNode {
  const { name, role, http, isSelf, address = isSelf ? own : undefined } = known;
  return {
    address: address === undefined || address.port === 0 ? "" : addressText(address),
    role,
    name,
    ...(http === undefined ? {} : { http: addressText(http) }),
  };
}

export function placeOfSlot(node: PlacingNode, slot: number, own?: Address): KeyPlace {
  const partition = partitionOfSlot(slot, node.partitions.length);
  const nodes = node.cluster.holders(partition).map((known) => listedNode(known, own));
  return { slot, partition, nodes };
}
