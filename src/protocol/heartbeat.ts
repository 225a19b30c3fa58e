/** A node's responses about its cluster. They are served from memory and need no quorum. */
import type { MemberHealth } from "./cluster-status.ts";

/** A node as clients see it. */
export interface ListedNode {
  /** HOST:PORT of the node's client port, or empty if it has none. */
  readonly address: string;
  /** `leader` if the node leads at least one partition. */
  readonly role: "leader" | "follower";
  readonly name: string;
  /** HOST:PORT of its HTTP port, if it has one. */
  readonly http?: string;
}

/** A cluster member, as shown in the status. */
export interface ClusterMemberStatus extends ListedNode {
  readonly self: boolean;
  readonly up: boolean;
  readonly votes: boolean;
  readonly term: number;
  /** The number of committed entries that the member has not yet applied. */
  readonly lag: number;
  /** Truba's version; empty if embedded. Version 0.4.0 sends neither this nor `maxLevel`. */
  readonly version?: string;
  /** The highest feature level that the member supports. */
  readonly maxLevel?: number;
  /** Since 0.5.0. Unique, unlike the name, which a wiped node shares with its predecessor. */
  readonly id?: number;
  /** Set while the member is being removed: the step that its removal waits for. */
  readonly removal?: string;
  /** Since 0.6.0. `healthy`, or the member's most important problem. */
  readonly health?: MemberHealth;
  /** Set if the member is running but not healthy: the cause and the remedy. */
  readonly problem?: string | undefined;
}

/** The response to HEARTBEAT. */
export interface Heartbeat {
  readonly cluster: string;
  /** The nodes that are up and not leaving, including this one, in the order they joined. */
  readonly nodes: readonly ListedNode[];
  readonly replicationFactor: number;
  /** The current log time in ms since 1970. Lease deadlines refer to this clock. */
  readonly timeMs: number;
  /** Distinguishes clusters of the same name. Version 0.3.0 sends neither this nor `ready`. */
  readonly clusterId?: string;
  /** Whether this node currently accepts writes. */
  readonly ready?: boolean;
  /** The feature level that this node has applied. Version 0.4.0 does not send it. */
  readonly level?: number;
  /** Only with a log in PostgreSQL: the schema whose inbox accepts pushes with `tx`. */
  readonly schema?: string;
  /** The placement version, only in a spread cluster. It changes with replicas and leaders. */
  readonly placement?: number;
  readonly warning?: string;
}

/** The location of a key in a cluster. */
export interface KeyPlace {
  /** 0 to 16,383, as in Redis Cluster. */
  readonly slot: number;
  readonly partition: number;
  /**
   * The nodes that hold the key, with the partition's leader first. The list has as many nodes as
   * `Created (n replicas)` reports; in a spread cluster it has all replicas that are up.
   */
  readonly nodes: readonly ListedNode[];
}

/** How long the `Created (n replicas)` response waits for replicas beyond the majority. */
export const replicasWaitMs = 50;

/** Returns a warning, in Warehouse's wording, if fewer nodes are up than the replication factor. */
export function sizeWarning(size: number, replicationFactor: number): string | undefined {
  if (size >= replicationFactor) return undefined;
  return `cluster size (${size}) is smaller than a replication factor (${replicationFactor})!`;
}
