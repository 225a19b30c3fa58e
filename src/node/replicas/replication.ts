/** Describes the replicas that a node should have, and those that it cannot use. */
import type { ReplicaIdentity } from "../../log/raft/raft-group.ts";
import type { ReplicaId } from "../../raft/vocabulary.ts";

/** A replica that a node should have. */
export interface ReplicaPlan {
  /** The replica's id and the partition's initial members. Used if the replica has no log yet. */
  readonly bootstrap: ReplicaIdentity;
  /** The election priority. The replica with 0 campaigns first. */
  readonly priority: number;
}

/** A replica that is damaged or retired, and must not take part in Raft (P7). */
export interface UnusableReplica {
  readonly partition: number;
  readonly replica: ReplicaId;
  readonly reason: string;
}

/** A member's replica. Every group starts with only the founder; the log holds later changes. */
export function memberReplica({
  replica,
  order,
}: {
  replica: ReplicaId;
  order: number;
}): ReplicaPlan {
  return { ...soleReplica, bootstrap: { ...soleReplica.bootstrap, replica }, priority: order };
}

/** The plan for a standalone node, which has the only replica of every partition. */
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
