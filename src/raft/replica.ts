/**
 * One replica's state and its role transitions. The rest of the core consists of functions over
 * this state: election.ts, replication.ts, follower.ts, read-index.ts and membership.ts. Code
 * outside src/raft/ accesses it only through raft.ts.
 */
import { assert } from "../base/assert.ts";
import { randomBelow } from "../base/random.ts";
import { ReplicatedLog } from "./log.ts";
import { Members } from "./members.ts";
import type { RaftOptions } from "./options.ts";
import { Progress } from "./progress.ts";
import { Reads } from "./reads.ts";
import {
  type Entry,
  type EntryFetch,
  type HardState,
  type Index,
  type Message,
  type MessageType,
  type ReadState,
  type ReplicaId,
  type RaftRole,
  type SnapshotMeta,
  type Term,
  messageTypes,
  noReplicaId,
  roles,
  unlimited,
} from "./vocabulary.ts";

const noEntries: readonly Entry[] = [];
const noMessages: readonly Message[] = [];
const noReads: readonly ReadState[] = [];
const noFetches: readonly EntryFetch[] = [];
/** The election timeout is divided into this many steps, one per priority. */
const prioritySteps = 5;

/** The fields of a message that differ from the defaults. */
export type MessageFields = Partial<Omit<Message, "type" | "to">>;

export class RaftReplica {
  readonly id: ReplicaId;
  readonly options: RaftOptions;
  readonly log: ReplicatedLog;
  term: Term;
  vote: ReplicaId;
  role: RaftRole = roles.follower;
  leader: ReplicaId = noReplicaId;
  #members: Members;
  /** The index of the entry as of which the configuration holds. */
  configurationIndex: Index;
  /** No further configuration change may be proposed until this entry is applied. */
  pendingConfigurationIndex: Index = 0;
  /** Responses to this replica's candidacy in this term. Kept after a timeout: see `countVote`. */
  readonly votes = new Map<ReplicaId, boolean>();
  readonly preVotes = new Map<ReplicaId, boolean>();
  reads = new Reads();
  transferee: ReplicaId = noReplicaId;
  uncommittedBytes = 0;
  electionElapsed = 0;
  heartbeatElapsed = 0;
  electionTimeout = 0;
  /** Whether this replica has campaigned and has not heard from a leader since. */
  electionFailed = false;
  /** A term whose leader is ignored because it contradicts committed entries (divergence.ts). */
  refusedTerm: Term = 0;
  /** The trim limit most recently received from the leader. */
  leaderTrimLimit: Index;
  /** The newest checkpoint that can be sent to a lagging member. */
  checkpoint: SnapshotMeta | undefined;
  messages: Message[] = [];
  afterAppend: Message[] = [];
  readStates: ReadState[] = [];
  fetches: EntryFetch[] = [];
  /** Entries just read from disk to be sent to followers. */
  fetched: readonly Entry[] = noEntries;

  constructor(options: RaftOptions) {
    const { start } = options;
    assert(
      options.heartbeatTicks < options.electionTicks,
      "heartbeatTicks must be less than electionTicks",
    );
    this.id = options.id;
    this.options = options;
    this.log = new ReplicatedLog({ ...start, committed: start.hardState.commit }, options);
    this.term = start.hardState.term;
    this.vote = start.hardState.vote;
    this.configurationIndex = start.configurationIndex;
    this.#members = Members.fromConfiguration(start.configuration, () => this.newProgress());
    this.members = this.#members;
    this.leaderTrimLimit = this.log.base;
    becomeFollower(this, this.term, noReplicaId);
  }

  get members(): Members {
    return this.#members;
  }

  set members(members: Members) {
    this.#members = members;
    const { cacheBytes } = this.options;
    const alone = members.ids.length <= 1;
    this.log.cacheBytes = alone && Number.isFinite(cacheBytes) ? 0 : cacheBytes;
  }

  get hardState(): HardState {
    return { term: this.term, vote: this.vote, commit: this.log.committed };
  }

  /** Creates a new member's Progress. Its log is unknown, so probing starts at our last entry. */
  newProgress(): Progress {
    const { maxInflightMessages, maxInflightBytes } = this.options;
    const next = Math.max(1, this.log.last);
    return new Progress({ next, maxInflightMessages, maxInflightBytes });
  }

  get self(): Progress | undefined {
    return this.members.progress.get(this.id);
  }

  /** Whether this replica may campaign: it is a voter and is not installing a snapshot. */
  get isPromotable(): boolean {
    const { self } = this;
    return self !== undefined && !self.isLearner && this.log.snapshot === undefined;
  }

  /** The group's only voter; 0 if it has several. */
  get soleVoter(): ReplicaId {
    const { isJoint, voters } = this.members;
    return !isJoint && voters.length === 1 ? (voters[0] ?? noReplicaId) : noReplicaId;
  }

  get hasCommittedInTerm(): boolean {
    return this.log.termAt(this.log.committed) === this.term;
  }

  // These lists are usually empty, in which case nothing is allocated.

  takeMessages(): readonly Message[] {
    if (this.messages.length === 0) return noMessages;
    const taken = this.messages;
    this.messages = [];
    return taken;
  }

  takeAfterAppend(): readonly Message[] {
    if (this.afterAppend.length === 0) return noMessages;
    const taken = this.afterAppend;
    this.afterAppend = [];
    return taken;
  }

  takeReadStates(): readonly ReadState[] {
    if (this.readStates.length === 0) return noReads;
    const taken = this.readStates;
    this.readStates = [];
    return taken;
  }

  takeFetches(): readonly EntryFetch[] {
    if (this.fetches.length === 0) return noFetches;
    const taken = this.fetches;
    this.fetches = [];
    return taken;
  }

  send(type: MessageType, to: ReplicaId, fields: MessageFields): void {
    this.messages.push(this.#message(type, to, fields));
  }

  /**
   * Queues a response that is sent only once the state it promises is on disk. Otherwise a crash
   * could make this replica vote twice in a term, or lose an acknowledged entry (thesis 3.8).
   */
  sendDurable(type: MessageType, to: ReplicaId, fields: MessageFields): void {
    this.afterAppend.push(this.#message(type, to, fields));
  }

  #message(type: MessageType, to: ReplicaId, fields: MessageFields): Message {
    return {
      type,
      from: fields.from ?? this.id,
      to,
      term: fields.term ?? this.term,
      index: fields.index ?? 0,
      logTerm: fields.logTerm ?? 0,
      commit: fields.commit ?? 0,
      commitTerm: fields.commitTerm ?? 0,
      entries: fields.entries ?? noEntries,
      reject: fields.reject ?? false,
      rejectHint: fields.rejectHint ?? 0,
      context: fields.context ?? 0,
      trimLimit: fields.trimLimit ?? 0,
      snapshot: fields.snapshot,
    };
  }
}

export function becomeFollower(replica: RaftReplica, term: Term, leader: ReplicaId): void {
  if (leader !== noReplicaId) replica.electionFailed = false;
  reset(replica, term);
  replica.role = roles.follower;
  replica.leader = leader;
}

/** Starts a new term, in which the replica votes for itself (thesis 3.4). */
export function becomeCandidate(replica: RaftReplica): void {
  assert(replica.role !== roles.leader, "a leader must not campaign");
  replica.electionFailed = true;
  reset(replica, replica.term + 1);
  replica.vote = replica.id;
  replica.role = roles.candidate;
}

/** Starts a pre-vote, which changes neither the term nor the vote (thesis 9.6). */
export function becomePreCandidate(replica: RaftReplica): void {
  assert(replica.role !== roles.leader, "a leader must not campaign");
  replica.preVotes.clear();
  replica.leader = noReplicaId;
  replica.role = roles.preCandidate;
}

/**
 * Makes a candidate the leader. The caller then appends an empty entry, because a leader learns the
 * commit index only by committing an entry of its own term (thesis 6.4).
 */
export function becomeLeader(replica: RaftReplica): void {
  const isCandidate = replica.role === roles.candidate || replica.role === roles.preCandidate;
  assert(isCandidate && replica.vote === replica.id, "only a candidate can become leader");
  replica.electionFailed = false;
  reset(replica, replica.term);
  replica.leader = replica.id;
  replica.role = roles.leader;
  const { self } = replica;
  if (self !== undefined) {
    self.becomeReplicate();
    self.recentActive = true;
  }
  // Any entry from an earlier term may be a configuration change, so allow no new change until the
  // whole log is applied.
  replica.pendingConfigurationIndex = replica.log.last;
}

export function abortTransfer(replica: RaftReplica): void {
  replica.transferee = noReplicaId;
}

function reset(replica: RaftReplica, term: Term): void {
  if (replica.term !== term) {
    assert(term > replica.term, "the term must not decrease");
    replica.term = term;
    replica.vote = noReplicaId;
  }
  replica.role = roles.follower;
  replica.leader = noReplicaId;
  replica.electionElapsed = 0;
  replica.heartbeatElapsed = 0;
  chooseElectionTimeout(replica);
  abortTransfer(replica);
  replica.votes.clear();
  replica.pendingConfigurationIndex = 0;
  replica.uncommittedBytes = 0;
  replica.reads = new Reads();
  replica.fetched = noEntries;
  for (const id of replica.members.ids) {
    const match = id === replica.id ? replica.log.last : 0;
    replica.members.progress.get(id)?.reset(match, replica.log.last + 1);
  }
}

/**
 * Picks a random timeout between one and two times `electionTicks`, to avoid split votes (thesis
 * 3.4). A replica earlier in the campaign order waits less, unless an election has just failed.
 */
function chooseElectionTimeout(replica: RaftReplica): void {
  const { electionTicks, random, priority } = replica.options;
  if (replica.electionFailed) {
    replica.electionTimeout = electionTicks + randomBelow(random, electionTicks);
    return;
  }
  const step = Math.max(1, Math.floor(electionTicks / prioritySteps));
  const place = Math.min(priority, prioritySteps - 1);
  replica.electionTimeout = electionTicks + place * step + randomBelow(random, step);
}

/**
 * The index up to which all members hold the log. After trimming beyond it, a lagging member needs
 * a checkpoint.
 */
export function trimLimitOf(replica: RaftReplica): Index {
  if (replica.members.ids.length <= 1) return unlimited;
  if (replica.role !== roles.leader) return replica.leaderTrimLimit;
  let limit = unlimited;
  for (const id of replica.members.ids) {
    const progress = replica.members.progress.get(id);
    if (progress !== undefined) limit = Math.min(limit, progress.match);
  }
  return limit;
}

export const isVote = (type: MessageType): boolean =>
  type === messageTypes.vote || type === messageTypes.preVote;
