/** The nodes of a key, for `where` on every surface. */
import { addressText } from "../client/addresses.ts";
import type { ClusterView, KnownNode } from "../cluster/cluster-view.ts";
import { isWildcard } from "../cluster/join.ts";
import type { Address } from "../base/network.ts";
import { partitionOfSlot } from "../placement/slots.ts";
import type { KeyPlace, ListedNode } from "../protocol/heartbeat.ts";

export interface PlacingNode {
  readonly cluster: ClusterView;
  readonly partitions: readonly unknown[];
}

/** `own`: this node's client port as the asking client reaches it. */
export function listedNode(known: KnownNode, own?: Address): ListedNode {
  const { name, role, http, isSelf, address = isSelf ? own : undefined } = known;
  const text = (at: Address): string =>
    addressText(isSelf && own !== undefined && isWildcard(at) ? { ...at, host: own.host } : at);
  return {
    address: address === undefined || address.port === 0 ? "" : text(address),
    role,
    name,
    ...(http === undefined ? {} : { http: text(http) }),
  };
}

export function placeOfSlot(node: PlacingNode, slot: number, own?: Address): KeyPlace {
  const partition = partitionOfSlot(slot, node.partitions.length);
  const nodes = node.cluster.holders(partition).map((known) => listedNode(known, own));
  return { slot, partition, nodes };
}
