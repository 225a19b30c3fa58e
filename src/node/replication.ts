/** The replicas that a node is to have, and those that it has retired. */
import type { ReplicaIdentity } from "../log/raft-group.ts";
import type { ReplicaId } from "../raft/vocabulary.ts";

/** One replica that a node is to have. */
export interface ReplicaPlan {
  /** Its id, and the partition's first members: the starting point of a replica without a log. */
  readonly bootstrap: ReplicaIdentity;
  /** 0 = campaigns first. */
  readonly priority: number;
}

/** A replica that is gone from here for good (P7): a new one, under another id, must replace it. */
export interface RetiredReplica {
  readonly partition: number;
  readonly replica: ReplicaId;
  readonly reason: string;
}

/** A member's replica. Every group began as the first node's alone; its log tells the rest. */
export function memberReplica({
  replica,
  order,
}: {
  replica: ReplicaId;
  order: number;
}): ReplicaPlan {
  return { ...soleReplica, bootstrap: { ...soleReplica.bootstrap, replica }, priority: order };
}

/** One node by itself: of every partition the only replica. */
export const soleReplica: ReplicaPlan = {
  bootstrap: {
    replica: 1,
    configuration: {
      voters: [1],
      outgoing: [],
      learners: [],
      learnersNext: [],
      autoLeave: false,
    },
  },
  priority: 0,
};
