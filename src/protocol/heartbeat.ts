/** A node's answers about its cluster. They come from memory and need no majority. */

/** A node as clients see it. */
export interface ListedNode {
  /** HOST:PORT of its client port; empty if it has none. */
  readonly address: string;
  /** `leader`: it leads a partition. */
  readonly role: "leader" | "follower";
  readonly name: string;
  /** HOST:PORT of its HTTP port, if it has one. */
  readonly http?: string;
}

/** A member as status shows it. */
export interface ClusterMemberStatus extends ListedNode {
  readonly self: boolean;
  readonly up: boolean;
  readonly votes: boolean;
  readonly term: number;
  /** Committed entries that it has not applied. */
  readonly lag: number;
  /** Of Truba; empty for an embedded database. Version 0.4.0 sends neither this nor `maxLevel`. */
  readonly version?: string;
  /** The highest feature level that it supports. */
  readonly maxLevel?: number;
  /** Since 0.5.0. Unique, unlike the name, which a wiped node shares with its predecessor. */
  readonly id?: number;
  /** Set while the member is being removed: the step that its removal waits for. */
  readonly removal?: string;
}

/** The answer to HEARTBEAT. */
export interface Heartbeat {
  readonly cluster: string;
  /** The nodes that are up and not leaving, in the order of joining, this one included. */
  readonly nodes: readonly ListedNode[];
  readonly replicationFactor: number;
  /** Log time, ms since 1970: leases end by it. */
  readonly timeMs: number;
  /** Tells clusters of one name apart. Version 0.3.0 sends neither this nor `ready`. */
  readonly clusterId?: string;
  /** Whether this node takes writes now. */
  readonly ready?: boolean;
  /** The feature level that this node has applied. Version 0.4.0 does not send it. */
  readonly level?: number;
  /** Only with a log in PostgreSQL: the schema whose inbox accepts pushes with `tx`. */
  readonly schema?: string;
  /** Only in a spread cluster. It changes whenever replicas or leaders do. */
  readonly placement?: number;
  readonly warning?: string;
}

/** The place of a key in a cluster. */
export interface KeyPlace {
  /** 0 to 16,383, as in Redis Cluster. */
  readonly slot: number;
  readonly partition: number;
  /**
   * The partition's leader first. As many as `Created (n replicas)` counts, or in a spread cluster
   * all its replicas that are up.
   */
  readonly nodes: readonly ListedNode[];
}

/** How long `Created (n replicas)` waits for copies beyond the majority. */
export const replicasWaitMs = 50;

/** Warehouse's warning, if fewer nodes are up than the replication factor. */
export function sizeWarning(size: number, replicationFactor: number): string | undefined {
  if (size >= replicationFactor) return undefined;
  return `cluster size (${size}) is smaller than a replication factor (${replicationFactor})!`;
}
