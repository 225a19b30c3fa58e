/** The nodes of every partition, for clients that route their requests. It needs no majority. */
import type { Address } from "../../../base/network/network.ts";
import type { ClusterView } from "../../../cluster/cluster-view.ts";
import { listedNode } from "../../../node/key-place.ts";
import type { ListedNode } from "../../../protocol/heartbeat.ts";
import type { PlacementTable } from "../../../protocol/placement-table.ts";
import type { Command } from "../command.ts";
import { writeResponse } from "../response-writer.ts";

export const placementCommand: Command = {
  kind: "plain",
  name: "TRUBA.PLACEMENT",
  arity: 1,
  flags: ["noscript", "loading", "stale"],
  role: "read",
  group: "cluster",
  since: "0.5.0",
  usage: "",
  keys: [0, 0, 0],
  help: "Return the placement version, the partition count, and the running nodes that host each partition (leader first).",
  run: (_call, { context, local }, reply) =>
    writeResponse(placementTable(context.node.cluster, local), reply),
};

/** `own`: this node's client address as seen by the requesting client. */
function placementTable(cluster: ClusterView, own: Address | undefined): PlacementTable {
  const listed = new Map(cluster.nodes().map((known) => [known.node, listedNode(known, own)]));
  const nodes = cluster.places().map(({ replicas }) =>
    replicas.flatMap(({ node, role, isUp, move }): ListedNode[] => {
      const one = listed.get(node);
      if (one === undefined || !isUp || (role === "learner" && move !== undefined)) return [];
      return [{ ...one, role: role === "leader" ? "leader" : "follower" }];
    }),
  );
  return { version: cluster.placementVersion, partitions: nodes.length, nodes };
}
