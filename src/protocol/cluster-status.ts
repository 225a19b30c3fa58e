/** Parts of the status: what a cluster holds, and where. None of them needs a majority. */
import type { RunState } from "./workflow-verbs.ts";

export interface ReplicaStatus {
  /** The name of its member. */
  readonly name: string;
  /** The id of its member. */
  readonly id: number;
  readonly role: "leader" | "voter" | "learner";
  /** Whether the answering node hears its member. */
  readonly up: boolean;
  /** Set while the replica is being built, or being removed. */
  readonly move?: "arriving" | "draining" | undefined;
  /** How much of the partition an arriving replica has. */
  readonly percent?: number | undefined;
}

/** From best to worst. A partition has the worst state that applies. */
export const partitionStates = [
  "healthy",
  "under-replicated",
  "leaderless",
  "unreachable",
] as const;

export type PartitionState = (typeof partitionStates)[number];

export interface PlacedPartition {
  readonly partition: number;
  readonly state: PartitionState;
  /** The leader first. */
  readonly replicas: readonly ReplicaStatus[];
}

/** The part of the cluster that one member holds. */
export interface MemberShare {
  readonly name: string;
  readonly id: number;
  readonly replicas: number;
  readonly leaders: number;
  /** The memory of its replicas, as it last reported it. */
  readonly bytes: number;
}

export interface PlacementStatus {
  readonly mode: "full" | "spread";
  /** In the order of joining. */
  readonly nodes: readonly MemberShare[];
  readonly partitions: readonly PlacedPartition[];
  /** About partitions that are not healthy, the worst first. */
  readonly warnings: readonly string[];
}

/** The sessions of one kind. */
export interface KindStatus {
  readonly kind: string;
  readonly closed: boolean;
  readonly active: number;
  readonly stored: number;
  readonly dead: number;
  /** Stored sessions whose time has come, and that nobody has taken. */
  readonly due: number;
  /** How long the oldest of those has waited. */
  readonly overdueMs: number;
}

/** The runs of one workflow, by state. */
export interface WorkflowStatus
  extends Readonly<Record<RunState, number>>, Pick<KindStatus, "due" | "overdueMs"> {
  readonly workflow: string;
}
