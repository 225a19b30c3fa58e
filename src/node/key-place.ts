/** Finds the nodes that hold a key. Implements `where` for every surface. */
import { must } from "../base/assert.ts";
import { TrubaError } from "../base/errors.ts";
import { addressText } from "../base/network/addresses.ts";
import type { ClusterView, KnownNode } from "../cluster/cluster-view.ts";
import { isWildcard } from "../cluster/joining/join.ts";
import type { Address } from "../base/network/network.ts";
import { partitionOfSlot } from "../slots/slots.ts";
import type { KeyPlace, ListedNode } from "../protocol/heartbeat.ts";

export interface PlacingNode {
  readonly cluster: ClusterView;
  readonly partitions: readonly unknown[];
}

/** `own` is this node's client address as seen by the requesting client. */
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

/** Throws TrubaError NOQUORUM if no replica of the slot's partition is up. */
export function placeOfSlot(node: PlacingNode, slot: number, own?: Address): KeyPlace {
  const { cluster } = node;
  const partition = partitionOfSlot(slot, node.partitions.length);
  const holders =
    cluster.placement === "spread" ? replicaNodes(cluster, partition) : cluster.holders(partition);
  return { slot, partition, nodes: holders.map((known) => listedNode(known, own)) };
}

/** The running nodes that have the partition's data, each with its role in that partition. */
function replicaNodes(cluster: ClusterView, partition: number): KnownNode[] {
  const { replicas } = must(cluster.places()[partition]);
  const complete = replicas.filter(({ move }) => move !== "arriving");
  const members = cluster.nodes();
  const nodes = complete.flatMap(({ node, isUp, role }): KnownNode[] => {
    const known = members.find((member) => member.node === node);
    if (known === undefined || !isUp) return [];
    return [{ ...known, role: role === "leader" ? role : "follower" }];
  });
  if (nodes.length > 0) return nodes;
  const names = complete.map(({ name }) => name).join(", ");
  throw new TrubaError(
    "NOQUORUM",
    `partition ${partition} has no reachable replica (down: ${names})`,
  );
}
