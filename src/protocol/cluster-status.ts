/** The status of a cluster's partitions and replicas. Reporting it does not require a quorum. */
import type { RunState } from "./workflow-verbs.ts";

/** Why a replica is not healthy. `disconnected`: it has no direct link to its leader. */
export const replicaProblems = [
  "down",
  "disk-full",
  "disk-stalled",
  "disconnected",
  "behind",
] as const;

export type ReplicaProblem = (typeof replicaProblems)[number];

/** `undialable`: the member's advertised address accepts no connections. */
export const memberHealths = ["healthy", ...replicaProblems, "undialable", "memory-full"] as const;

export type MemberHealth = (typeof memberHealths)[number];

export interface ReplicaStatus {
  /** The name of the member that holds the replica. */
  readonly name: string;
  /** The id of the member that holds the replica. */
  readonly id: number;
  readonly role: "leader" | "voter" | "learner";
  /** Whether the responding node is in contact with that member. */
  readonly up: boolean;
  /** Absent if the replica is healthy. */
  readonly problem?: ReplicaProblem | undefined;
  /** Set while the replica is being built, or being removed. */
  readonly move?: "arriving" | "draining" | undefined;
  /** The percentage of the partition that an arriving replica has received. */
  readonly percent?: number | undefined;
}

/** From best to worst. A partition has the worst state that applies. */
export const partitionStates = [
  "healthy",
  "under-replicated",
  "stalled",
  "leaderless",
  "unreachable",
] as const;

export type PartitionState = (typeof partitionStates)[number];

export interface PlacedPartition {
  readonly partition: number;
  readonly state: PartitionState;
  /** The partition's replicas, with the leader first. */
  readonly replicas: readonly ReplicaStatus[];
}

/** The part of the cluster that one member holds. */
export interface MemberShare {
  readonly name: string;
  readonly id: number;
  readonly replicas: number;
  readonly leaders: number;
  /** The memory used by the member's replicas, as last reported. */
  readonly bytes: number;
}

export interface PlacementStatus {
  readonly mode: "full" | "spread";
  /** The members, in the order in which they joined. */
  readonly nodes: readonly MemberShare[];
  readonly partitions: readonly PlacedPartition[];
  /** Warnings about unhealthy partitions, the most severe first. */
  readonly warnings: readonly string[];
}

/** The sessions of one kind. */
export interface KindStatus {
  readonly kind: string;
  readonly closed: boolean;
  readonly active: number;
  readonly stored: number;
  readonly dead: number;
  /** The number of stored sessions that are due and have not been taken. */
  readonly due: number;
  /** How long the oldest due session has been waiting. */
  readonly overdueMs: number;
}

/** The runs of one workflow, by state. */
export interface WorkflowStatus
  extends Readonly<Record<RunState, number>>, Pick<KindStatus, "due" | "overdueMs"> {
  readonly workflow: string;
}
