/** What a node needs to know to have copies of partitions that other nodes have too. */
import type { CopyIdentity } from "../log/raft-group.ts";
import type { NodeWatch } from "../partition/silence.ts";
import type { PeerSender } from "../raft/peer-sender.ts";
import type { ReplicaId } from "../raft/vocabulary.ts";

/** One copy that a node is to have. */
export interface CopyPlan {
  /** Who it is, and who took part when the partition began: where a copy without a log starts. */
  readonly bootstrap: CopyIdentity;
  /** 0 = campaigns first. */
  readonly priority: number;
}

export interface Replication {
  readonly sender: PeerSender;
  /** By which nodes are taken for dead, so that what their clients hold goes back; absent: none ever is before it starts again. */
  readonly watch?: NodeWatch;
  /** The copy of a partition that this node is to have; `undefined` = none: what the disk still holds of one is removed. */
  copy(partition: number): CopyPlan | undefined;
}

/** A copy that this node had, and that is gone for good (P7): another one, under another id, must take its place. */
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
