import type { Random } from "../base/random.ts";
import type { ProgressView } from "./progress.ts";
import type { TermRun } from "./term-runs.ts";
import type { Configuration, HardState, Index, ReplicaId, SoftState } from "./vocabulary.ts";

/** A replica's initial state, as read from disk. */
export interface RaftStart {
  readonly configuration: Configuration;
  /** The index of the entry as of which `configuration` holds: `applied` or later. */
  readonly configurationIndex: Index;
  /** If its commit index is above `last`, then `last` is used instead. */
  readonly hardState: HardState;
  /** The log holds the entries after `base`, up to `last`. The first term run begins at `base`. */
  readonly base: Index;
  readonly runs: readonly TermRun[];
  readonly last: Index;
  /** The last entry reflected in the state machine. At least `base`. */
  readonly applied: Index;
}

export interface RaftOptions {
  readonly id: ReplicaId;
  readonly random: Random;
  /** A leaderless replica campaigns after 1 to 2 times this many ticks, at random (thesis 3.4). */
  readonly electionTicks: number;
  /** Ticks between heartbeats. Must be less than `electionTicks`. */
  readonly heartbeatTicks: number;
  /**
   * Whether a replica checks that it could win an election before raising its term (thesis 9.6).
   */
  readonly preVote: boolean;
  /**
   * Whether a leader steps down when no majority responds within an election timeout. Also, a
   * replica that has heard from a leader within that time grants no vote (thesis 6.2, 4.2.3).
   */
  readonly checkQuorum: boolean;
  /** Maximum size of the entries in one append. A larger entry is sent alone. */
  readonly maxMessageBytes: number;
  /** Limits on the unacknowledged appends to one follower. */
  readonly maxInflightMessages: number;
  readonly maxInflightBytes: number;
  /**
   * Maximum size of the proposals that the leader has not applied yet. Further ones are rejected.
   */
  readonly maxUncommittedBytes: number;
  /** Maximum size of the entries that were handed to the host and are not applied yet. */
  readonly maxApplyingBytes: number;
  /**
   * Size of the cache of durable, applied entries, which is used only if there are followers.
   * `Infinity` caches all entries, even without followers.
   */
  readonly cacheBytes: number;
  /** The replica's place in the campaign order, 0 first. The votes still decide the winner. */
  readonly priority: number;
  /**
   * `lease` trusts clocks and skips the heartbeat round. Only etcd raft's test scenarios use it.
   */
  readonly readMode: "safe" | "lease";
  /** Whether a leader steps down when it applies its own removal or demotion. */
  readonly stepDownOnRemoval: boolean;
  /** Whether the leader replaces a configuration change that is not allowed with an empty entry. */
  readonly validateChanges: boolean;
  /** Whether vote requests and rejections carry the sender's commit index (docs/inside/raft.md). */
  readonly votesTellCommit: boolean;
  /** Whether a new commit index is sent as a one-way notice instead of an empty append. */
  readonly commitNotices?: boolean;
  /** Whether a follower forwards proposals to the leader. */
  readonly forwardProposals: boolean;
  /** Whether one Ready may both persist and apply an entry. The host must then persist it first. */
  readonly applyUnstable: boolean;
  readonly start: RaftStart;
}

/** The reason why a proposal or a read was rejected. */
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
