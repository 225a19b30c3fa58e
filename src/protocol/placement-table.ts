/** The response to TRUBA.PLACEMENT: the nodes of every partition, for client-side routing. */
import type { ListedNode } from "./heartbeat.ts";

export interface PlacementTable {
  /** The `placement` number of this node's heartbeat. Numbers of two nodes are not comparable. */
  readonly version: number;
  readonly partitions: number;
  /** For each partition, the running nodes that hold a replica, with the leader first. */
  readonly nodes: readonly (readonly ListedNode[])[];
}
