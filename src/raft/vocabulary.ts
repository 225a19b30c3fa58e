/**
 * The Raft core's types: entries, persistent state and messages, named as in Ongaro's thesis.
 *
 * All numbers are safe integers. 0 means no index, no term or no replica.
 */

/** A position in a group's log, starting at 1. */
export type Index = number;
export type Term = number;
/** Identifies a replica in its group. Never reused: a replica that lost its disk gets a new id. */
export type ReplicaId = number;

export const noReplicaId: ReplicaId = 0;
/** The trim limit that allows any entry to be trimmed. */
export const unlimited: Index = Number.MAX_SAFE_INTEGER;

/** These numbers are stored on disk and sent on the wire, and must not change. */
export const entryKinds = { normal: 0, configuration: 1 } as const;
export type EntryKind = (typeof entryKinds)[keyof typeof entryKinds];

/** An entry before the leader assigns its index and term. */
export interface Proposal {
  readonly kind: EntryKind;
  /** Owned by the core once proposed. Must not be modified. */
  readonly data: Buffer;
}

export interface Entry extends Proposal {
  readonly index: Index;
  readonly term: Term;
}

/**
 * The state that must be persisted before any message that depends on it is sent (thesis figure
 * 3.1). `commit` is only a hint.
 */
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
  /** Outgoing voters that become learners when the joint configuration is left. */
  readonly learnersNext: readonly ReplicaId[];
  /** Whether the leader leaves the joint configuration automatically. */
  readonly autoLeave: boolean;
}

/** Describes a checkpoint that replaces the log up to `index`. The core never sees its bytes. */
export interface SnapshotMeta {
  readonly index: Index;
  readonly term: Term;
  readonly configuration: Configuration;
  /** The index of the entry as of which `configuration` holds. */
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
  /** Carries `commit` and `commitTerm`. It has no response. */
  commitNotice: 15,
} as const;
export type MessageType = (typeof messageTypes)[keyof typeof messageTypes];

/** A message between two replicas. All types share one shape, so that handlers stay monomorphic. */
export interface Message {
  readonly type: MessageType;
  readonly from: ReplicaId;
  readonly to: ReplicaId;
  /** 0 for messages that are not bound to a term: `propose`, `readIndex`, `transferLeader`. */
  readonly term: Term;
  /**
   * In an append: the entry that precedes `entries`. In a vote request: the candidate's last entry.
   * In a response: the index that it refers to.
   */
  readonly index: Index;
  readonly logTerm: Term;
  /** In append, heartbeat and vote messages: the sender's commit index. */
  readonly commit: Index;
  /** In vote messages and commitNotice: the term of the entry at `commit`. */
  readonly commitTerm: Term;
  readonly entries: readonly Entry[];
  readonly reject: boolean;
  /** In a rejected appendResponse: the last index at which the two logs may match. */
  readonly rejectHint: Index;
  /**
   * The meaning depends on the type:
   * - vote, preVote: 1 marks a leadership transfer, so vote although the leader is alive (thesis
   *   3.10).
   * - heartbeat and its response: the newest pending read round, or 0 if there is none.
   * - readIndex and its response: the reader's token.
   */
  readonly context: number;
  /** In an append or heartbeat: the index up to which no member needs the log's entries. */
  readonly trimLimit: Index;
  readonly snapshot: SnapshotMeta | undefined;
}

export const roles = { follower: 0, candidate: 1, leader: 2, preCandidate: 3 } as const;
export type RaftRole = (typeof roles)[keyof typeof roles];

/** Volatile state: this replica's role, and its current leader. */
export interface SoftState {
  readonly role: RaftRole;
  readonly leader: ReplicaId;
}

/**
 * Identifies a write in progress; see {@link Ready.ack}. `term` reveals a stale acknowledgement.
 */
export interface AppendAck {
  readonly term: Term;
  /** The last entry that the write makes durable, or 0 if there is none. */
  readonly index: Index;
  readonly logTerm: Term;
  /** The index of the snapshot that the write makes durable, or 0 if there is none. */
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

/** The work that the core hands to its host, once. `undefined` and empty lists mean no work. */
export interface Ready {
  /** The role and leader, if either changed. */
  readonly soft: SoftState | undefined;
  /** The hard state, if it changed. `afterAppend` has to wait for it only if `mustSync` is set. */
  readonly hard: HardState | undefined;
  /** A snapshot to install. The host must reset the log to it before appending `entries`. */
  readonly snapshot: SnapshotMeta | undefined;
  /** Entries to append. They replace all stored entries at or above the first one's index. */
  readonly entries: readonly Entry[];
  /**
   * Whether the term, vote or entries changed and need an fsync. A snapshot needs its own fsync.
   */
  readonly mustSync: boolean;
  /** Messages that may be sent immediately. */
  readonly messages: readonly Message[];
  /**
   * Messages to send once this Ready and all earlier ones are durable. The host passes those
   * addressed to this replica to `Raft.step`.
   */
  readonly afterAppend: readonly Message[];
  /**
   * Passed to `Raft.appendDone` once this and all earlier Readies are durable and `afterAppend` is
   * handled; `undefined` when there is nothing to acknowledge.
   */
  readonly ack: AppendAck | undefined;
  /** Committed, locally durable entries to apply in order. The host then calls `Raft.applyDone`. */
  readonly committed: readonly Entry[];
  readonly reads: readonly ReadState[];
  /** Entries to read from disk. The host delivers them through `Raft.entriesFetched`. */
  readonly fetches: readonly EntryFetch[];
}
