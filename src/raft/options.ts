import type { Random } from "../base/random.ts";
import type { ProgressView } from "./progress.ts";
import type { TermRun } from "./term-runs.ts";
import type { Configuration, HardState, Index, ReplicaId, SoftState } from "./vocabulary.ts";

/** A replica's initial state, from its disk. */
export interface RaftStart {
  readonly configuration: Configuration;
  /** The configuration is the one after this entry: `applied`, or later. */
  readonly configurationIndex: Index;
  /** Its commit index may be above the log's end: the smaller of the two counts. */
  readonly hardState: HardState;
  /** The log holds the entries above `base` up to `last`; the first run begins at `base`. */
  readonly base: Index;
  readonly runs: readonly TermRun[];
  readonly last: Index;
  /** The last entry that the state holds; not below `base`. */
  readonly applied: Index;
}

export interface RaftOptions {
  readonly id: ReplicaId;
  readonly random: Random;
  /** A leaderless replica campaigns after 1 to 2 times this many ticks, at random (thesis 3.4). */
  readonly electionTicks: number;
  /** Ticks between two heartbeats; below `electionTicks`. */
  readonly heartbeatTicks: number;
  /** Ask whether an election could be won before raising the term (thesis 9.6). */
  readonly preVote: boolean;
  /**
   * A leader that hears from no majority within an election timeout steps down. A replica that
   * hears from a leader grants no vote (thesis 6.2, 4.2.3).
   */
  readonly checkQuorum: boolean;
  /** Entries in one append; a larger one goes alone. */
  readonly maxMessageBytes: number;
  /** Appends on their way to one follower. */
  readonly maxInflightMessages: number;
  readonly maxInflightBytes: number;
  /** Proposed and not yet applied by the leader; over it proposals are refused. */
  readonly maxUncommittedBytes: number;
  /** Given out and not yet applied. */
  readonly maxApplyingBytes: number;
  /** Durable, applied entries cached for followers, if there are any. `Infinity`: all, always. */
  readonly cacheBytes: number;
  /** Campaign order when the leader is lost: 0 first. The vote still decides the winner. */
  readonly priority: number;
  /** `lease`: reads are answered without a round, trusting clocks; for the published scenarios. */
  readonly readMode: "safe" | "lease";
  /** A leader that is removed or demoted steps down when it applies that. */
  readonly stepDownOnRemoval: boolean;
  /** A change that may not be made now becomes an empty entry. */
  readonly validateChanges: boolean;
  /** Vote requests and refusals carry the sender's commit index (docs/inside/raft.md). */
  readonly votesTellCommit: boolean;
  /** A new commit index goes out as a notice, not as an empty append that is answered. */
  readonly commitNotices?: boolean;
  /** A follower passes proposals on to the leader. */
  readonly forwardProposals: boolean;
  /** One Ready may ask to persist and apply the same entries; for hosts that do both in order. */
  readonly applyUnstable: boolean;
  readonly start: RaftStart;
}

/** Why a proposal or a read was not taken. */
export type ProposalRefusal =
  | "no leader"
  | "not the leader"
  | "transferring"
  | "too much uncommitted"
  | "not a member";

export interface RaftStatus {
  readonly id: ReplicaId;
  readonly hard: HardState;
  readonly soft: SoftState;
  readonly applied: Index;
  readonly last: Index;
  readonly configuration: Configuration;
  /** The leader's view of the members; empty on other replicas. */
  readonly progress: ReadonlyMap<ReplicaId, ProgressView>;
}
