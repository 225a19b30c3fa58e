/** A node's view of the nodes sharing its log, on any engine: from memory, without a quorum. */
import type { Build } from "../base/feature-level.ts";
import type { Address } from "../base/network/network.ts";
import type { InboxSummary } from "../log/inbox.ts";
import type { PartitionTotals } from "./partition-totals.ts";

/** `full`: every member holds every partition. `spread`: only as many as the factor needs. */
export type Placement = "full" | "spread";

export interface MemoryBudget {
  readonly limitBytes: number;
  /** The part of the limit that data may use. */
  readonly dataBytes: number;
  /** Whether it leaves headroom for the transfer of the largest partition's checkpoint. */
  readonly reservesTransfer: boolean;
}

export interface MemoryReport extends MemoryBudget {
  readonly isFull: boolean;
  /** How full the node is; 1 is full. Version 0.4.0 reports none. */
  readonly ratio?: number;
}

export interface KnownNode extends Build {
  /** As another node has last reported it; version 0.4.0 reports none. */
  readonly memory?: MemoryReport | undefined;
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
  /** Whether it counts towards a majority; in a spread cluster, of at least one partition. */
  readonly votes: boolean;
  /** The highest term of its replicas, as it last said. */
  readonly term: number;
  /** Committed entries, of all partitions, that it had not applied when it last said so. */
  readonly lag: number;
  /** Its name as an author of documents. It differs from `name` if an earlier member had that. */
  readonly source: string;
  /** Set while the member is being removed: the step that its removal waits for, as a phrase. */
  readonly removal?: string | undefined;
}

export interface ReplicaPlace {
  readonly node: number;
  readonly name: string;
  /** A leader also votes. */
  readonly role: "leader" | "voter" | "learner";
  readonly isUp: boolean;
  /** `arriving`: it has not caught up yet. `draining`: it goes once it is not needed. */
  readonly move: "arriving" | "draining" | undefined;
  /** While it is arriving: how much of the partition it has, in whole percent. */
  readonly percent: number | undefined;
  /** Of its last applied entry, as last reported. */
  readonly position: number;
  /** Its memory, as last reported; in a full cluster, that of this node's replica. */
  readonly bytes: number;
}

export interface PartitionPlace {
  readonly partition: number;
  /** The highest term that this node knows of. */
  readonly term: number;
  /** The number of replicas that it has once all moves are done. */
  readonly wanted: number;
  /** The leader first, if one is reachable; then voters, then learners. */
  readonly replicas: readonly ReplicaPlace[];
  /** From the local replica, or else the leader's last status; `undefined` without either. */
  readonly totals: PartitionTotals | undefined;
}

export interface Replication {
  readonly count: number;
  readonly timeoutMs: number;
  /** The partitions that were written; absent: all. */
  readonly partitions?: readonly number[] | undefined;
}

/** A node's connection to the database that holds its log. */
export interface DatabaseState {
  readonly name: string;
  readonly schema?: string | undefined;
  /** Up to a second old. `undefined`: the schema has no inbox that this node can use. */
  readonly inbox?: InboxSummary | undefined;
  /** The reason why it is unavailable; `undefined`: it answers. */
  readonly trouble: string | undefined;
  /** Whether notifications arrive; otherwise the node polls. */
  readonly notifies: boolean;
  /** Times that a partition's log had lost entries, since the node started. */
  readonly losses: number;
  /** Operations made through this node among them; a lower bound. */
  readonly lostOperations: number;
}

export interface Upgrade {
  readonly level: number;
  /** Names of dead members whose version does not matter. */
  readonly without: readonly string[];
}

export interface Removal {
  readonly name: string;
  /** Allows a removal that leaves fewer voters. */
  readonly force: boolean;
}

export interface ClusterView {
  /** Absent on Truba's own log. */
  readonly database?: DatabaseState;
  /** The feature level that the cluster has agreed on. Partitions may not have applied it yet. */
  readonly level: number;
  readonly replicationFactor: number;
  readonly placement: Placement;
  /** Changes when replicas or leaders change. Only its equality has a meaning. */
  readonly placementVersion: number;
  /** Nodes that surely hold a write when it is acknowledged; at most the replication factor. */
  readonly replicas: number;
  /** The document sources of removed members, in the order of their removal. */
  readonly removedSources: readonly string[];
  /** All members in the order of joining, this node and dead ones included. */
  nodes(): readonly KnownNode[];
  /** Running nodes that hold a partition and stay, its leader first; at most the factor. */
  holders(partition: number): readonly KnownNode[];
  /** By partition. On PostgreSQL each lists only this node's cache. */
  places(): readonly PartitionPlace[];
  /**
   * Waits until `count` replicas of each partition hold every write that this node has answered, or
   * until the time is over. Resolves with the least such number of any partition. Never rejects.
   */
  replicated(wanted: Replication): Promise<number>;
  /**
   * Resolves when the placement is durable; replicas move afterwards. Rejects with TrubaError
   * NOTSUPPORTED before feature level 2, BADVALUE on PostgreSQL, or with the error of a write.
   */
  setPlacement(placement: Placement): Promise<void>;
  /** Resolves when the factor is durable. Rejects with a TrubaError. */
  setReplicationFactor(factor: number): Promise<void>;
  /**
   * Resolves when partitions may be raised to the level. Rejects as `checkUpgrade` throws, or with
   * the TrubaError of a write.
   */
  agreeOnLevel(upgrade: Upgrade): Promise<void>;
  /**
   * Begins a removal, which cannot be cancelled, and resolves with the member's node id once that
   * is durable. The removal is complete when {@link nodes} no longer lists the id. May be repeated
   * meanwhile. Rejects as `checkRemoval` throws, or with the TrubaError of a write.
   */
  removeMember(removal: Removal): Promise<number>;
}
