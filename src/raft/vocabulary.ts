/**
 * The core's types: entries, persistent state and messages, named as in Ongaro's thesis.
 *
 * Numbers are safe integers. 0 = none: no index, no term, no replica.
 */

/** Position in the log of a group, from 1. */
export type Index = number;
export type Term = number;
/** One replica of one group. Never reused: a replica that lost its disk gets a new id. */
export type ReplicaId = number;

export const nobody: ReplicaId = 0;
/** A trim limit that limits nothing. */
export const unlimited: Index = Number.MAX_SAFE_INTEGER;

/** The numbers are on disk and on the wire. */
export const entryKinds = { normal: 0, configuration: 1 } as const;
export type EntryKind = (typeof entryKinds)[keyof typeof entryKinds];

/** An entry before the leader assigns its index and term. */
export interface Proposal {
  readonly kind: EntryKind;
  /** Belongs to the core from then on and is not changed by anyone. */
  readonly data: Buffer;
}

export interface Entry extends Proposal {
  readonly index: Index;
  readonly term: Term;
}

/** Persisted before any dependent message leaves (thesis figure 3.1). `commit` is only a hint. */
export interface HardState {
  readonly term: Term;
  readonly vote: ReplicaId;
  readonly commit: Index;
}

/** A group's members, as stored in a checkpoint (thesis chapter 4). Lists are sorted. */
export interface Configuration {
  readonly voters: readonly ReplicaId[];
  /** The outgoing voters of a joint configuration; empty otherwise. */
  readonly outgoing: readonly ReplicaId[];
  readonly learners: readonly ReplicaId[];
  /** Voters of the outgoing configuration that become learners when it is left. */
  readonly learnersNext: readonly ReplicaId[];
  /** The leader leaves the joint configuration by itself. */
  readonly autoLeave: boolean;
}

/** A state that replaces the log up to `index`: a checkpoint, whose bytes the core does not see. */
export interface SnapshotMeta {
  readonly index: Index;
  readonly term: Term;
  readonly configuration: Configuration;
  /** The configuration is the one after this entry. */
  readonly configurationIndex: Index;
}

export const messageTypes = {
  propose: 1,
  append: 2,
  appendResponse: 3,
  vote: 4,
  voteResponse: 5,
  preVote: 6,
  preVoteResponse: 7,
  snapshot: 8,
  heartbeat: 9,
  heartbeatResponse: 10,
  timeoutNow: 11,
  transferLeader: 12,
  readIndex: 13,
  readIndexResponse: 14,
  /** Says `commit` and `commitTerm`, and is not answered. */
  commitNotice: 15,
} as const;
export type MessageType = (typeof messageTypes)[keyof typeof messageTypes];

/** A message between two replicas. All types share one shape, so that handlers stay monomorphic. */
export interface Message {
  readonly type: MessageType;
  readonly from: ReplicaId;
  readonly to: ReplicaId;
  /** 0 = not bound to a term: `propose`, `readIndex`, `transferLeader`. */
  readonly term: Term;
  /** append, snapshot: the preceding entry; vote: the last entry; responses: the index answered. */
  readonly index: Index;
  readonly logTerm: Term;
  /** append, heartbeat and vote messages: the sender's commit index. */
  readonly commit: Index;
  /** Vote messages and commitNotice: the term of the entry at `commit`. */
  readonly commitTerm: Term;
  readonly entries: readonly Entry[];
  readonly reject: boolean;
  /** appendResponse, rejected: where the leader should look next. */
  readonly rejectHint: Index;
  /**
   * - vote, preVote: 1 = leadership transfer; answer although the leader is alive (thesis 3.10).
   * - heartbeat and its response: the newest pending read round; 0 = none.
   * - readIndex and its response: the reader's token.
   */
  readonly context: number;
  /** append, heartbeat: the log may be trimmed up to here, as far as other replicas need it. */
  readonly trimLimit: Index;
  readonly snapshot: SnapshotMeta | undefined;
}

export const roles = { follower: 0, candidate: 1, leader: 2, preCandidate: 3 } as const;
export type RaftRole = (typeof roles)[keyof typeof roles];

/** Volatile: this replica's role, and the leader that it knows. */
export interface SoftState {
  readonly role: RaftRole;
  readonly leader: ReplicaId;
}

/** Names a write under way; see {@link Ready.ack}. The term makes a late one harmless. */
export interface AppendAck {
  readonly term: Term;
  /** The last entry that is durable with it; 0 = no entry. */
  readonly index: Index;
  readonly logTerm: Term;
  /** Index of the snapshot that is durable with it; 0 = none. */
  readonly snapshot: Index;
}

/** Entries to read from disk: [`from`, `to`), up to `maxBytes` of data, but at least one. */
export interface EntryFetch {
  readonly from: Index;
  readonly to: Index;
  readonly maxBytes: number;
}

/** A local read may be answered once the state is applied up to `index` (thesis 6.4). */
export interface ReadState {
  readonly token: number;
  readonly index: Index;
}

/** The host's work after a step. Taken once; `undefined` and empty lists mean no work. */
export interface Ready {
  /** Role or leader, when one changed. */
  readonly soft: SoftState | undefined;
  /** Set when it changed. It must be durable before `afterAppend` leaves only if `mustSync`. */
  readonly hard: HardState | undefined;
  /** To be installed, then reset the log behind it, before `entries` are appended. */
  readonly snapshot: SnapshotMeta | undefined;
  /** To append; those stored at or above the first one's index are gone. */
  readonly entries: readonly Entry[];
  /** Term, vote or entries changed: an fsync is needed. A snapshot needs one of its own. */
  readonly mustSync: boolean;
  /** May go out at once. */
  readonly messages: readonly Message[];
  /** Sent once this and all earlier Readies are durable. Messages to this replica are stepped. */
  readonly afterAppend: readonly Message[];
  /**
   * Passed to `Raft.appendDone` once this and all earlier Readies are durable and `afterAppend` is
   * handled; `undefined` when there is nothing to acknowledge.
   */
  readonly ack: AppendAck | undefined;
  /** Committed, and durable here, in order: to be applied; comes back by `Raft.applyDone`. */
  readonly committed: readonly Entry[];
  readonly reads: readonly ReadState[];
  /** Comes back by `Raft.entriesFetched`. */
  readonly fetches: readonly EntryFetch[];
}
