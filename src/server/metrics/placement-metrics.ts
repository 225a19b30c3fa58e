/** Metrics of this node's share of the partitions, of their health, and of forwarding. */
import type { Node } from "../../node/node.ts";
import { hasNoLeader, stateOf } from "../../cluster/roster/partition-state.ts";
import { type Metric, metric } from "./metrics-registry.ts";

export function placementMetrics(node: Node): readonly Metric[] {
  const states = () => node.cluster.places().map((place) => stateOf(place, node.cluster));
  const moves = () =>
    node.cluster.places().flatMap(({ partition, replicas }) => {
      const own = replicas.find((replica) => replica.node === node.identity.nodeId);
      return own ? [{ labels: { partition }, value: Number(own.move !== undefined) }] : [];
    });
  return [
    metric(
      "truba_replicas",
      "Partitions with a replica on this node.",
      () => node.partitions.filter(({ isAbsent }) => !isAbsent).length,
    ),
    metric(
      "truba_leaders",
      "Partitions that this node leads.",
      () => node.replicas.filter(({ ledTerm }) => ledTerm > 0).length,
    ),
    metric(
      "truba_moves",
      "Replicas on this node that are being built or removed.",
      () => moves().filter(({ value }) => value === 1).length,
    ),
    metric("truba_partition_moving", "1 while this replica is being built or removed.", moves),
    metric(
      "truba_partitions_under_replicated",
      "Partitions in the cluster that have a leader but too few healthy voters.",
      () => states().filter((state) => state === "under-replicated").length,
    ),
    metric(
      "truba_partitions_unavailable",
      "Partitions in the cluster that have no leader, or no healthy majority.",
      () => states().filter((state) => hasNoLeader(state) || state === "stalled").length,
    ),
    metric(
      "truba_forwarded_writes_total",
      "Writes that this node has forwarded to a replica on another node.",
      () => node.routing.counters.writes,
    ),
    metric(
      "truba_forwarded_reads_total",
      "Reads that this node has forwarded to a replica on another node.",
      () => node.routing.counters.queries,
    ),
  ];
}
