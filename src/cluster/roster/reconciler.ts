/**
 * Reconciles a partition's Raft configuration with the roster, one change at a time. Pure: it
 * remembers no proposal, so a lost one is simply proposed again.
 *
 * 1. A new replica starts as a learner, and is promoted only once it has caught up.
 * 2. The number of voters is odd: it goes from one to three in one joint change, never through two.
 *    It grows only when enough replicas are up and caught up.
 * 3. A dead or lost voter is replaced, never just removed, so the number of voters does not shrink.
 * 4. A leaving replica keeps its vote until another can take it, or fewer voters are needed. A
 *    leaving sole voter promotes its successor first, which is the only exception to rule 2.
 * 5. No change is proposed unless a majority of the new voters is running.
 */
import {
  type ConfigurationChange,
  type MemberChange,
  changeKinds,
} from "../../raft/membership-change.ts";
import type { RaftStatus } from "../../raft/options.ts";
import type { ReplicaId } from "../../raft/vocabulary.ts";

/** A replica that the roster assigns to the partition. */
export interface AssignedReplica {
  readonly replica: ReplicaId;
  /** `silent`: its node is unreachable, but for less than `dead-after`. */
  readonly state: "up" | "silent" | "dead";
  /** Whether the replica is draining, or its member is being removed. */
  readonly isLeaving: boolean;
}

export interface DesiredConfiguration {
  /** In join order. */
  readonly replicas: readonly AssignedReplica[];
  readonly voters: number;
  /**
   * The preferred voters: the replicas on the nodes that vote in partition 0, its leader first. If
   * leaders are spread over the nodes, only the partition's own leader.
   */
  readonly preferred: readonly ReplicaId[];
  /** Replica ids from this one on were assigned by a newer roster. */
  readonly nextReplica: ReplicaId;
}

/** A replica counts as caught up if it lacks at most this many committed entries. */
const caughtUpMaxLag = 16;

/** Returns the next configuration change, if one is needed. `status` must be the leader's. */
export function nextChange(
  status: RaftStatus,
  seating: DesiredConfiguration,
): ConfigurationChange | undefined {
  const { voters, learners, outgoing } = status.configuration;
  const present = [...voters, ...learners];
  // One change at a time: a joint configuration must end before the next change begins. Otherwise
  // two configurations could have disjoint majorities, and each elect a leader (thesis §4.3).
  if (outgoing.length > 0) return undefined;
  // An id that this roster has not assigned yet proves that the roster is stale. Acting on it would
  // remove a valid replica.
  if (present.some((id) => id >= seating.nextReplica)) return undefined;
  const assigned = seating.replicas.map(({ replica }) => replica);
  const missing = assigned.find((id) => !present.includes(id));
  // Rule 1: a learner receives the log, but does not count toward the majority.
  if (missing !== undefined)
    return { transition: "auto", changes: [{ kind: changeKinds.addLearner, replica: missing }] };
  // Promotions and demotions go into one joint change, so that replacing a voter never passes
  // through a configuration that tolerates fewer failures.
  const chosen = chooseVoters(status, seating);
  const changes = present.flatMap((replica): MemberChange[] => {
    const votes = voters.includes(replica);
    if (chosen.includes(replica)) return votes ? [] : [{ kind: changeKinds.addVoter, replica }];
    if (!assigned.includes(replica)) return [{ kind: changeKinds.remove, replica }];
    return votes ? [{ kind: changeKinds.addLearner, replica }] : [];
  });
  return changes.length === 0 ? undefined : { transition: "auto", changes };
}

/**
 * Whether a replica is close enough to the leader to be promoted, or to take over leadership. A
 * lagging voter counts toward the majority but cannot acknowledge new entries, so commits could
 * stall until it catches up (thesis §4.2.1). The state must be `replicate`: in any other state the
 * leader is still probing the replica's log or sending it a checkpoint.
 */
export function isReplicaCaughtUp({ progress, hard }: RaftStatus, replica: ReplicaId): boolean {
  const known = progress.get(replica);
  return known?.state === "replicate" && known.match + caughtUpMaxLag >= hard.commit;
}

function chooseVoters(status: RaftStatus, seating: DesiredConfiguration): ReplicaId[] {
  const { voters } = status.configuration;
  const staying = seating.replicas.filter(({ isLeaving }) => !isLeaving);
  const replicas = (
    state: AssignedReplica["state"],
    seats: readonly AssignedReplica[] = staying,
  ): ReplicaId[] => seats.filter((seat) => seat.state === state).map(({ replica }) => replica);
  const running = replicas("up", seating.replicas);
  const votes = (id: ReplicaId): boolean => voters.includes(id);
  const isHealthy = (id: ReplicaId): boolean =>
    replicas("up").includes(id) && (votes(id) || isReplicaCaughtUp(status, id));
  // Candidates, best first. A learner is listed only if it is up and caught up (rule 1). Unless it
  // is preferred, it outranks a dead voter but not a silent one, so a restart alone does not move a
  // vote. Dead and leaving voters come last, and stay until a better candidate exists (rules 3 and
  // 4).
  const ranked = new Set([
    status.id,
    ...seating.preferred.filter(isHealthy),
    ...replicas("up").filter(votes),
    ...replicas("silent").filter(votes),
    ...replicas("up").filter(isHealthy),
    ...replicas("dead").filter(votes),
    ...running.filter(votes),
    ...voters,
  ]);
  const leaves = seating.replicas.some((seat) => seat.replica === status.id && seat.isLeaving);
  // A sole voter cannot transfer leadership. So only the preferred leader may reduce the number of
  // voters, or partitions would be stranded on different nodes. A leaving leader never does.
  const least = seating.preferred[0] === status.id && !leaves ? 1 : voters.length;
  // Rule 2: grow only as far as there are healthy replicas, and round down to an odd number. Two
  // voters would stop when either fails.
  const most = Math.max(voters.length, replicas("up").filter(isHealthy).length);
  const count = Math.min(most, Math.max(least, seating.voters));
  const odd = count % 2 === 1 ? count : count - 1;
  const chosen = [...ranked].slice(0, leaves ? Math.max(2, odd) : odd);
  // Rule 5: without a running majority of the new voters, the joint change could never commit, and
  // every later write would wait behind it.
  const runningCount = chosen.filter((id) => running.includes(id)).length;
  return 2 * runningCount > chosen.length ? chosen : [...voters];
}
