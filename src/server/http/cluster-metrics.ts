/** The members of the cluster in /metrics, as this node sees them. */
import type { KnownNode } from "../../cluster/cluster-view.ts";
import type { Node } from "../../node/node.ts";
import { databaseMetrics } from "../database-state.ts";
import { unready } from "../heartbeat.ts";
import type { Metric } from "./metrics-registry.ts";
import { one } from "./surface-metrics.ts";

export function clusterMetrics(node: Node): readonly Metric[] {
  const each = (
    name: string,
    help: string,
    read: (known: KnownNode) => number | boolean,
  ): Metric => ({
    name: `truba_member_${name}`,
    help,
    kind: "gauge",
    labels: ["member"],
    read: () =>
      node.cluster
        .nodes()
        .map((known) => ({ labels: { member: known.name }, value: Number(read(known)) })),
  });
  return [
    {
      name: "truba_ready",
      help: "1 if this node takes writes for all partitions, as leader or follower.",
      kind: "gauge",
      read: () => one(unready(node) === undefined ? 1 : 0),
    },
    {
      name: "truba_replication_factor",
      help: "Copies that the cluster is to keep.",
      kind: "gauge",
      read: () => one(node.cluster.replicationFactor),
    },
    each("up", "1 if this node hears the member.", ({ isUp }) => isUp),
    each("leads", "1 if the member leads a partition.", ({ role }) => role === "leader"),
    each("votes", "1 if the member counts towards a majority.", ({ votes }) => votes),
    each("term", "The highest term of the member's partitions.", ({ term }) => term),
    each("lag_entries", "Committed entries that the member has not applied.", ({ lag }) => lag),
    ...databaseMetrics(node.cluster),
  ];
}
