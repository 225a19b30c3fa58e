/** Counts the replicas that hold a node's acknowledged writes; see `ClusterView.replicated`. */
import { must } from "../../base/assert.ts";
import type { ClusterNode } from "../cluster-parts.ts";
import type { Replication } from "../cluster-view.ts";
import type { Directory } from "../directory.ts";
import { sectionKinds } from "../links/frames.ts";
import type { Peers } from "../links/peers.ts";
import type { LocalReplicas } from "../local-replicas.ts";
import { type Statuses, lagOf } from "../statuses.ts";

interface CountParts {
  readonly node: ClusterNode;
  readonly local: LocalReplicas;
  readonly statuses: Statuses;
  readonly directory: Directory;
  readonly peers: Peers;
}

export function countReplicas(parts: CountParts, wanted: Replication): Promise<number> {
  const { node, statuses, directory, peers } = parts;
  if (directory.forwards) return countByPartition(parts, wanted);
  const applied = node.partitions.map(({ position }) => position);
  peers.broadcast(sectionKinds.awaited, JSON.stringify(applied));
  const others = (): number =>
    statuses.current.filter((status) => lagOf(status.applied, applied) === 0).length;
  return statuses.waitForCount(() => 1 + others(), wanted);
}

function countByPartition(parts: CountParts, wanted: Replication): Promise<number> {
  const { node: own, local, statuses, peers } = parts;
  const { partitions = own.partitions.map(({ id }) => id) } = wanted;
  const positions = new Map<number, number>();
  // The local position does not cover forwarded writes, so get each position through a barrier.
  const asked = partitions.map(async (partition) => {
    positions.set(partition, await must(own.routes[partition]).query("position", undefined));
  });
  void Promise.allSettled(asked).then(() => {
    const awaited = JSON.stringify(own.partitions.map(({ id }) => positions.get(id) ?? 0));
    const holders = new Set(partitions.flatMap((partition) => local.holdersOf(partition)));
    for (const { node } of holders) peers.linkTo(node)?.send(sectionKinds.awaited, awaited);
    statuses.recheckWaiters();
  });
  const positionAt = (node: number, partition: number): number => {
    if (node === local.facts.node) return must(own.partitions[partition]).position;
    return (statuses.isUp(node) ? statuses.last(node)?.applied[partition] : undefined) ?? -1;
  };
  const countOf = (partition: number): number => {
    const position = positions.get(partition) ?? Infinity;
    const holders = local.holdersOf(partition);
    return holders.filter(({ node }) => positionAt(node, partition) >= position).length;
  };
  const least = (): number =>
    partitions.length === 0 ? wanted.count : Math.min(...partitions.map(countOf));
  return statuses.waitForCount(least, wanted);
}
