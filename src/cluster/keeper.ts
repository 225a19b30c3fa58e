/**
 * Brings the Raft configuration of a partition to the roster, one change at a time. Pure: it
 * remembers no proposal, so a lost one is made again.
 *
 *     1. A new replica learns first, and votes only when it is level.
 *     2. Voters are odd in number: from one to three in one joint change, never two. They grow
 *        only when all of the new number are sound.
 *     3. A dead or lost voter is replaced, never merely removed.
 *     4. A leaving replica keeps its vote until another can take it, or fewer voters are due. A
 *        sole voter that leaves promotes its successor first: the one exception to rule 2.
 *     5. No change is proposed whose voters have no running majority.
 */
import {
  type ConfigurationChange,
  type MemberChange,
  changeKinds,
} from "../raft/membership-change.ts";
import type { RaftStatus } from "../raft/options.ts";
import type { ReplicaId } from "../raft/vocabulary.ts";

/** A replica that the roster names. */
export interface Seat {
  readonly replica: ReplicaId;
  /** `silent`: its node is not heard, and `dead-after` is not over yet. */
  readonly state: "up" | "silent" | "dead";
  /** It is draining, or its member is being removed. */
  readonly isLeaving: boolean;
}

export interface Seating {
  /** In the order of joining. */
  readonly seats: readonly Seat[];
  readonly voters: number;
  /**
   * Replicas on the first partition's voters, its leader first: all partitions prefer these. Where
   * leaders are spread, only the partition's own leader.
   */
  readonly preferred: readonly ReplicaId[];
  /** Ids from here on belong to a later roster. */
  readonly nextReplica: ReplicaId;
}

/** A replica that lacks no more committed entries than these counts as level. */
const levelEntries = 16;

/** `status` is the leader's. */
export function nextChange(status: RaftStatus, seating: Seating): ConfigurationChange | undefined {
  const { voters, learners, outgoing } = status.configuration;
  const present = [...voters, ...learners];
  if (outgoing.length > 0 || present.some((id) => id >= seating.nextReplica)) return undefined;
  const seated = seating.seats.map(({ replica }) => replica);
  const missing = seated.find((id) => !present.includes(id));
  if (missing !== undefined)
    return { transition: "auto", changes: [{ kind: changeKinds.addLearner, replica: missing }] };
  const chosen = chooseVoters(status, seating);
  const changes = present.flatMap((replica): MemberChange[] => {
    const votes = voters.includes(replica);
    if (chosen.includes(replica)) return votes ? [] : [{ kind: changeKinds.addVoter, replica }];
    if (!seated.includes(replica)) return [{ kind: changeKinds.remove, replica }];
    return votes ? [{ kind: changeKinds.addLearner, replica }] : [];
  });
  return changes.length === 0 ? undefined : { transition: "auto", changes };
}

export function isLevel({ progress, hard }: RaftStatus, replica: ReplicaId): boolean {
  const known = progress.get(replica);
  return known?.state === "replicate" && known.match + levelEntries >= hard.commit;
}

function chooseVoters(status: RaftStatus, seating: Seating): ReplicaId[] {
  const { voters } = status.configuration;
  const staying = seating.seats.filter(({ isLeaving }) => !isLeaving);
  const replicas = (state: Seat["state"], seats: readonly Seat[] = staying): ReplicaId[] =>
    seats.filter((seat) => seat.state === state).map(({ replica }) => replica);
  const running = replicas("up", seating.seats);
  const votes = (id: ReplicaId): boolean => voters.includes(id);
  const isSound = (id: ReplicaId): boolean =>
    replicas("up").includes(id) && (votes(id) || isLevel(status, id));
  const ranked = new Set([
    status.id,
    ...seating.preferred.filter(isSound),
    ...replicas("up").filter(votes),
    ...replicas("silent").filter(votes),
    ...replicas("up").filter(isSound),
    ...replicas("dead").filter(votes),
    ...running.filter(votes),
    ...voters,
  ]);
  const leaves = seating.seats.some((seat) => seat.replica === status.id && seat.isLeaving);
  // An only voter cannot hand over, so only the leader of all partitions makes the voters fewer.
  const least = seating.preferred[0] === status.id && !leaves ? 1 : voters.length;
  const most = Math.max(voters.length, replicas("up").filter(isSound).length);
  const count = Math.min(most, Math.max(least, seating.voters));
  const odd = count % 2 === 1 ? count : count - 1;
  const chosen = [...ranked].slice(0, leaves ? Math.max(2, odd) : odd);
  const runningCount = chosen.filter((id) => running.includes(id)).length;
  return 2 * runningCount > chosen.length ? chosen : [...voters];
}
