/** A node's view of the nodes that share its log, on any engine. Reading it needs no quorum. */
import type { Build } from "../base/feature-level.ts";
import type { Address } from "../base/network/network.ts";
import type { InboxSummary } from "../log/database/inbox.ts";
import type { MemberHealth, ReplicaProblem } from "../protocol/cluster-status.ts";
import type { PartitionTotals } from "./partition-totals.ts";
import type { WorkerReport } from "./links/worker-report.ts";

/** `full`: every member holds every partition. `spread`: only a partition's voters hold it. */
export type Placement = "full" | "spread";

export interface MemoryBudget {
  readonly limitBytes: number;
  /** The part of the limit that data may use. */
  readonly dataBytes: number;
}

export interface MemoryReport extends MemoryBudget {
  readonly isFull: boolean;
  /** Memory usage, where 1 means full. */
  readonly ratio: number;
}

export interface KnownNode extends Build {
  /** The node's last memory report. Absent for this node. */
  readonly memory?: MemoryReport | undefined;
  /** Another node's last report of workers, if it had one. */
  readonly workers?: WorkerReport | undefined;
  readonly node: number;
  readonly name: string;
  /** The address for clients and peers; `undefined` if the node has none or has not reported it. */
  readonly address: Address | undefined;
  readonly http: Address | undefined;
  readonly isSelf: boolean;
  /** Whether it is this node, or has been heard from in the last few seconds. */
  readonly isUp: boolean;
  /** `leader` if the node leads at least one partition. */
  readonly role: "leader" | "follower";
  /** Whether the node is a voter; in a spread cluster, in at least one partition. */
  readonly votes: boolean;
  /** The highest term of its replicas, as last reported. */
  readonly term: number;
  /** Committed entries that the node had not applied at its last report, over all partitions. */
  readonly lag: number;
  /** Its name as a document author. Differs from `name` if an earlier member used that name. */
  readonly source: string;
  /** Set while the member is being removed: a phrase that describes the current step. */
  readonly removal?: string | undefined;
  /** Another member's last report of `Upgrade.newSinceMs`. */
  readonly newSinceMs?: number | undefined;
}

export interface ReplicaPlace {
  readonly node: number;
  readonly name: string;
  /** A leader also votes. */
  readonly role: "leader" | "voter" | "learner";
  /** Whether this node can reach it. */
  readonly isUp: boolean;
  /** Absent if the replica is healthy; see health.ts. */
  readonly problem?: ReplicaProblem | undefined;
  /** `arriving`: not caught up yet. `draining`: to be deleted once it is not needed. */
  readonly move: "arriving" | "draining" | undefined;
  /** While the replica is arriving: how much of the partition it has, in whole percent. */
  readonly percent: number | undefined;
  /** The position of its last applied entry, as last reported. */
  readonly position: number;
  /** Its memory usage, as last reported. With placement `full`, that of the local replica. */
  readonly bytes: number;
}

export interface PartitionPlace {
  readonly partition: number;
  /** The highest term that this node knows of. */
  readonly term: number;
  /** The number of replicas that the partition will have once all moves are done. */
  readonly wanted: number;
  /** The leader first, if one is reachable; then voters, then learners. */
  readonly replicas: readonly ReplicaPlace[];
  /** From the local replica, or else the leader's last status; `undefined` without either. */
  readonly totals: PartitionTotals | undefined;
}

export interface Replication {
  readonly count: number;
  readonly timeoutMs: number;
  /** The partitions that were written. Default: all. */
  readonly partitions?: readonly number[] | undefined;
}

/** A node's connection to the database that holds its log. */
export interface DatabaseState {
  readonly name: string;
  readonly schema?: string | undefined;
  /** Up to a second old. `undefined`: the schema has no inbox that this node can use. */
  readonly inbox?: InboxSummary | undefined;
  /** Why the database is unavailable; `undefined` while it responds. */
  readonly trouble: string | undefined;
  /** Set while the database responds, but this node's heartbeats fail. */
  readonly heartbeatWarning?: string | undefined;
  /** Whether notifications arrive; otherwise the node polls. */
  readonly notifies: boolean;
  /** How often a partition's log was found to have lost entries since the node started. */
  readonly losses: number;
  /** A lower bound on the lost operations that were submitted through this node. */
  readonly lostOperations: number;
}

export interface LevelChange {
  readonly level: number;
  /** The names of dead members to leave out of the version check. */
  readonly without: readonly string[];
}

export interface Removal {
  readonly name: string;
  /** Allows a removal that leaves fewer voters. */
  readonly force: boolean;
}

export interface MemberProblem {
  readonly kind: Exclude<MemberHealth, "healthy">;
  /** Continues a sentence that begins with the member's name. */
  readonly text: string;
  readonly remedy: string;
}

/** What the members have reported about themselves and each other. */
export interface ClusterHealth {
  /** The member's most important problem, if it has any. */
  problemOf(node: number): MemberProblem | undefined;
  /** Whether both members are running, but have no direct link to each other. */
  isCut(one: number, other: number): boolean;
  /** What elections, moves and balancing wait for, each with its remedy. */
  waits(): string[];
  /** What keeps the removal of a leaving member from making progress, if anything does. */
  removalObstacle(node: number): string | undefined;
}

export interface ClusterView {
  /** Absent on PostgreSQL, where nodes do not replicate to each other. */
  readonly health?: ClusterHealth;
  /** Absent on Truba's own log. */
  readonly database?: DatabaseState;
  /** The feature level that the cluster has agreed on. Partitions may not have applied it yet. */
  readonly level: number;
  readonly replicationFactor: number;
  readonly placement: Placement;
  /** Changes when replicas or leaders change. Compare it only for equality. */
  readonly placementVersion: number;
  /** How many nodes are guaranteed to hold an acknowledged write. At most the factor. */
  readonly replicas: number;
  /** The document sources of removed members, in the order of their removal. */
  readonly removedSources: readonly string[];
  /** All members in join order, including this node and dead ones. */
  nodes(): readonly KnownNode[];
  /** The nodes that must support a feature level before it may begin. */
  levelHolders(): readonly KnownNode[];
  /** A partition's running, non-leaving holders, leader first. At most the replication factor. */
  holders(partition: number): readonly KnownNode[];
  /** The replicas of each partition. On PostgreSQL, only this node's cache is listed. */
  places(): readonly PartitionPlace[];
  /**
   * Waits until `count` replicas of each partition hold every write that this node has
   * acknowledged, or until the timeout. Resolves with the lowest replica count of any partition.
   * Never rejects.
   */
  replicated(wanted: Replication): Promise<number>;
  /**
   * Resolves when the placement is durable; replicas move afterwards. Rejects with TrubaError
   * BADVALUE on PostgreSQL, or with the error of a write.
   */
  setPlacement(placement: Placement): Promise<void>;
  /** Resolves when the factor is durable. Rejects with a TrubaError. */
  setReplicationFactor(factor: number): Promise<void>;
  /**
   * Resolves when the partitions may be raised to the feature level. Rejects with the errors of
   * `checkUpgrade`, or with the TrubaError of a write.
   */
  agreeOnLevel(change: LevelChange): Promise<void>;
  /**
   * Starts a removal, which cannot be cancelled, and resolves with the member's node id once that
   * is durable. The removal is complete when {@link nodes} stops listing the id; until then the
   * call may be repeated. Rejects with the errors of `checkRemoval`, or with the TrubaError of a
   * write.
   */
  removeMember(removal: Removal): Promise<number>;
}
