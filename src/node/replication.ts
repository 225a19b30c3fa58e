/** A node's settings for partitions that have copies on other nodes too. */
import type { CopyIdentity } from "../log/raft-group.ts";
import type { NodeWatch } from "../partition/silence.ts";
import type { PeerSender } from "../raft/peer-sender.ts";
import type { ReplicaId } from "../raft/vocabulary.ts";

/** One copy that a node is to have. */
export interface CopyPlan {
  /** Its id, and the partition's first members: the starting point of a copy without a log. */
  readonly bootstrap: CopyIdentity;
  /** 0 = campaigns first. */
  readonly priority: number;
}

export interface Replication {
  readonly sender: PeerSender;
  /** Detects dead nodes, to release their clients' holdings; absent: only their restart does. */
  readonly watch?: NodeWatch;
  /** The copy that this node is to have; `undefined` = none, and any on disk is removed. */
  copy(partition: number): CopyPlan | undefined;
}

/** A copy that is gone from here for good (P7): a new one, under another id, must replace it. */
export interface RetiredCopy {
  readonly partition: number;
  readonly replica: ReplicaId;
  readonly reason: string;
}

/** A member's copy. Every group began as the first node's alone; its log tells the rest. */
export function memberCopy({ replica, order }: { replica: ReplicaId; order: number }): CopyPlan {
  return { ...soleCopy, bootstrap: { ...soleCopy.bootstrap, replica }, priority: order };
}

/** One node by itself: of every partition the only copy. */
export const soleCopy: CopyPlan = {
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
