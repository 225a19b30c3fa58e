/** A node's knowledge of the nodes that share its log, on any engine. It is answered from memory, without a quorum. */
import type { Address } from "../base/network.ts";

export interface KnownNode {
  readonly node: number;
  readonly name: string;
  /** The port for clients and peers; `undefined`: it has none, or has not named it yet. */
  readonly address: Address | undefined;
  readonly http: Address | undefined;
  readonly isSelf: boolean;
  /** It is this node, or was heard within the last seconds. */
  readonly isUp: boolean;
  /** `leader`: it leads a partition. */
  readonly role: "leader" | "follower";
  /** Whether it counts towards a majority. */
  readonly votes: boolean;
  /** The highest term of its copies, as it last said. */
  readonly term: number;
  /** Committed entries, of all partitions, that it had not applied when it last said so. */
  readonly lag: number;
}

export interface ClusterView {
  readonly replicationFactor: number;
  /** Nodes that hold an acknowledged write, at most the replication factor: the n of `Created (n replicas)`. */
  readonly replicas: number;
  /** All members in the order of joining, this node and dead ones included. */
  nodes(): readonly KnownNode[];
  /** {@link replicas} nodes that hold a partition, its leader first. */
  holders(partition: number): readonly KnownNode[];
}
