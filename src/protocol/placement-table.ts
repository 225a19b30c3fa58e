/** The answer to TRUBA.PLACEMENT: the nodes of every partition, for clients that route. */
import type { ListedNode } from "./heartbeat.ts";

export interface PlacementTable {
  /** The `placement` number of this node's heartbeat. Numbers of two nodes are not comparable. */
  readonly version: number;
  readonly partitions: number;
  /** By partition: the running nodes with a replica, the leader first. */
  readonly nodes: readonly (readonly ListedNode[])[];
}
