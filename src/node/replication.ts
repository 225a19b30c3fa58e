/** A node's settings for partitions that have replicas on other nodes too. */
import type { ReplicaIdentity } from "../log/raft-group.ts";
import type { NodeWatch } from "../partition/silence.ts";
import type { PeerSender } from "../raft/peer-sender.ts";
import type { ReplicaId } from "../raft/vocabulary.ts";

/** One replica that a node is to have. */
export interface ReplicaPlan {
  /** Its id, and the partition's first members: the starting point of a replica without a log. */
  readonly bootstrap: ReplicaIdentity;
  /** 0 = campaigns first. */
  readonly priority: number;
}

export interface Replication {
  readonly sender: PeerSender;
  /** Detects dead nodes, to release their clients' holdings; absent: only their restart does. */
  readonly watch?: NodeWatch;
  /** The replica that this node is to have; `undefined` = none, and any on disk is removed. */
  copy(partition: number): ReplicaPlan | undefined;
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
