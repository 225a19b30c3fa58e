/**
 * Raft (Ongaro's thesis) as a pure state machine. Ticks, messages, proposals and completions go in;
 * {@link Raft.ready} returns the work to do. It uses no promise, timer, clock or disk, and its
 * only randomness is the given generator.
 *
 * The host handles each {@link Ready} as follows, and may take the next one in the meantime:
 * 1. Send `messages`, and make `snapshot`, `hard` and `entries` durable.
 * 2. Step the `afterAppend` messages addressed to this replica, and send the others.
 * 3. Call {@link Raft.appendDone}.
 *
 * The host also applies `committed` in order, calls {@link Raft.applyChange} for each configuration
 * entry, and then {@link Raft.applyDone}. docs/inside/raft.md maps the thesis's sections to the
 * code.
 */
import { RaftReplica, abortTransfer, becomeFollower, trimLimitOf } from "./replica.ts";
import { agreesWithLeader } from "./divergence.ts";
import { campaign } from "./election.ts";
import { broadcastHeartbeat } from "./heartbeats.ts";
import { applyChange, changeRefusal, maybeLeaveJoint } from "./membership.ts";
import type { ConfigurationChange } from "./membership-change.ts";
import type { RaftOptions, RaftStatus, ProposalRefusal } from "./options.ts";
import { read } from "./read-index.ts";
import { ReadyBuilder } from "./ready.ts";
import { checkQuorum, entriesArrived, transferTo } from "./replication.ts";
import { propose, step } from "./step.ts";
import type { TermRun } from "./term-runs.ts";
import {
  type AppendAck,
  type Configuration,
  type Entry,
  type EntryFetch,
  type Index,
  type Message,
  type Proposal,
  type Ready,
  type ReplicaId,
  type RaftRole,
  type SnapshotMeta,
  type Term,
  messageTypes,
  noReplicaId,
  roles,
} from "./vocabulary.ts";

export type { RaftOptions, RaftStart, RaftStatus, ProposalRefusal } from "./options.ts";

export class Raft {
  readonly #replica: RaftReplica;
  readonly #ready: ReadyBuilder;

  constructor(options: RaftOptions) {
    this.#replica = new RaftReplica(options);
    this.#ready = new ReadyBuilder(this.#replica);
  }

  // Input

  /**
   * Advances the logical clock by one tick. Ticks are the core's only notion of time. With
   * `sendsHeartbeat`, a leader sends its next heartbeat now, so that a host can align its groups.
   */
  tick(sendsHeartbeat = false): void {
    const replica = this.#replica;
    replica.electionElapsed++;
    if (replica.role === roles.leader) this.#tickLeader(sendsHeartbeat);
    else if (replica.isPromotable && replica.electionElapsed >= replica.electionTimeout) {
      replica.electionElapsed = 0;
      this.campaign();
    }
  }

  /**
   * Handles a message from another replica, or from `afterAppend`. Throws TrubaError DATADAMAGED if
   * the message shows that this replica has lost acknowledged entries. Also throws the errors of
   * {@link agreesWithLeader}.
   */
  step(message: Message): void {
    if (message.to === this.#replica.id) step(this.#replica, message);
  }

  /**
   * Whether this replica may follow the sender of `message`, whose log has `term` at `index`.
   * Throws TrubaError BADCONFIG if that log contradicts a committed entry and the group has a
   * single voter.
   */
  agreesWithLeader(message: Message, index: Index, term: Term): boolean {
    return agreesWithLeader(this.#replica, message, index, term);
  }

  /** Appends all of the proposals to the leader's log, or none. Returns the reason if rejected. */
  propose(proposals: readonly Proposal[]): ProposalRefusal | undefined {
    return propose(this.#replica, proposals);
  }

  /** The reason why proposing the change now would have no effect; `undefined` if it is valid. */
  changeRefusal(change: ConfigurationChange): string | undefined {
    return changeRefusal(this.#replica, change);
  }

  campaign(): void {
    campaign(this.#replica, this.#replica.options.preVote ? "pre-vote" : "vote");
  }

  /** Makes a follower forget its leader, so that it can vote. Call it if the leader is gone. */
  forgetLeader(): void {
    const replica = this.#replica;
    if (replica.role === roles.follower && replica.options.readMode === "safe")
      replica.leader = noReplicaId;
  }

  /**
   * Reports that the leader's process has exited. A follower campaigns after `ticks`, unless it
   * hears from a leader first.
   */
  leaderEnded(ticks: number): void {
    const replica = this.#replica;
    if (replica.role !== roles.follower) return;
    this.forgetLeader();
    replica.electionElapsed = Math.max(0, replica.electionTimeout - ticks);
  }

  /** Makes a leader step down. For callers that detect a lost majority before CheckQuorum does. */
  stepDown(): void {
    const replica = this.#replica;
    if (replica.role === roles.leader) becomeFollower(replica, replica.term, noReplicaId);
  }

  /**
   * Requests a leadership transfer to a voter; a follower forwards the request. The transfer is
   * aborted after an election timeout (thesis 3.10).
   */
  transferLeader(to: ReplicaId): void {
    const replica = this.#replica;
    if (replica.role === roles.leader) transferTo(replica, to);
    else if (replica.role === roles.follower && replica.leader !== noReplicaId)
      replica.send(messageTypes.transferLeader, replica.leader, { from: to });
  }

  /**
   * Requests a read index for a linearizable read. The result appears in `Ready.reads`, or is lost:
   * the caller must stop waiting when the leader changes. `token` must not be reused.
   */
  readIndex(token: number): ProposalRefusal | undefined {
    const replica = this.#replica;
    if (replica.role === roles.leader) {
      read(replica, { from: replica.id, token });
      return undefined;
    }
    if (replica.leader === noReplicaId || replica.role !== roles.follower) return "no leader";
    replica.send(messageTypes.readIndex, replica.leader, { term: 0, context: token });
    return undefined;
  }

  /** Reports that a member is unreachable, so that the leader stops pipelining appends to it. */
  reportUnreachable(id: ReplicaId): void {
    const progress = this.#progressOf(id);
    if (progress?.state === "replicate") progress.becomeProbe();
  }

  /** Reports whether a snapshot sent to a member arrived or failed. */
  reportSnapshot(id: ReplicaId, ok: boolean): void {
    const progress = this.#progressOf(id);
    if (progress === undefined || progress.state !== "snapshot") return;
    progress.snapshotEnded(ok);
    // Pause appends until the member acknowledges the snapshot or responds to a heartbeat.
    progress.awaitsResponse = true;
  }

  /** Sets the newest checkpoint, which is sent to members that need trimmed entries. */
  snapshotAvailable(snapshot: SnapshotMeta): void {
    this.#replica.checkpoint = snapshot;
  }

  /** Reports that the entries up to `index`, all of them applied, were removed from disk. */
  compact(index: Index): void {
    this.#replica.log.compact(index);
  }

  /** Applies a committed configuration entry. Returns the resulting configuration. */
  applyChange(index: Index, change: ConfigurationChange): Configuration {
    applyChange(this.#replica, index, change);
    return this.configuration;
  }

  /** Reports that the writes of a {@link Ready} are durable and its `afterAppend` was handled. */
  appendDone(ack: AppendAck): void {
    const { log, term } = this.#replica;
    // Ignore an acknowledgement from an earlier term: its entries may have been replaced since. The
    // next acknowledgement covers those that remain.
    if (ack.term === term && ack.index > 0) log.durableTo(ack.index, ack.logTerm);
    if (ack.snapshot > 0) log.snapshotDurable(ack.snapshot);
  }

  applyDone(index: Index): void {
    const replica = this.#replica;
    replica.uncommittedBytes = Math.max(0, replica.uncommittedBytes - replica.log.appliedTo(index));
    maybeLeaveJoint(replica);
  }

  /** Delivers the entries requested in {@link Ready.fetches}, contiguous from `asked.from`. */
  entriesFetched(asked: EntryFetch, entries: readonly Entry[]): void {
    this.#replica.log.fetched(asked, entries);
    entriesArrived(this.#replica, asked, entries);
  }

  // Output

  hasReady(): boolean {
    return this.#ready.has();
  }

  /** Returns the pending work. The core treats it as in progress and does not return it again. */
  ready(): Ready {
    return this.#ready.take();
  }

  // Inspection

  get id(): ReplicaId {
    return this.#replica.id;
  }

  get term(): Term {
    return this.#replica.term;
  }

  get vote(): ReplicaId {
    return this.#replica.vote;
  }

  get role(): RaftRole {
    return this.#replica.role;
  }

  get leader(): ReplicaId {
    return this.#replica.leader;
  }

  get committed(): Index {
    return this.#replica.log.committed;
  }

  get applied(): Index {
    return this.#replica.log.applied;
  }

  get durable(): Index {
    return this.#replica.log.durable;
  }

  get lastIndex(): Index {
    return this.#replica.log.last;
  }

  get lastTerm(): Term {
    return this.#replica.log.lastTerm;
  }

  /** The index just before the first entry of the log. */
  get baseIndex(): Index {
    return this.#replica.log.base;
  }

  termAt(index: Index): Term | undefined {
    return this.#replica.log.termAt(index);
  }

  /** The log's term runs, oldest first. The first one begins at {@link baseIndex}. */
  get termRuns(): readonly TermRun[] {
    return this.#replica.log.termRuns;
  }

  get configuration(): Configuration {
    return this.#replica.members.toConfiguration();
  }

  get configurationIndex(): Index {
    return this.#replica.configurationIndex;
  }

  get isVoter(): boolean {
    return this.#replica.members.isVoter(this.id);
  }

  /** Whether this replica leads and its log may hold an unapplied configuration change. */
  get isChanging(): boolean {
    return this.#replica.pendingConfigurationIndex > this.#replica.log.applied;
  }

  /** The quorum size: at least this many voters hold every committed entry. */
  get majority(): number {
    return Math.floor(this.#replica.members.voters.length / 2) + 1;
  }

  /** Whether this replica is the only voter, and so forms a quorum on its own. */
  get isOnlyVoter(): boolean {
    return this.#replica.soleVoter === this.id;
  }

  /** Whether applied entries are kept in memory for other members. */
  get cachesEntries(): boolean {
    return this.#replica.log.cacheBytes > 0;
  }

  /** Whether another replica is the only voter. */
  get followsSoleVoter(): boolean {
    return this.#replica.soleVoter !== noReplicaId && !this.isOnlyVoter;
  }

  /**
   * Whether an entry of this term is committed, which makes the commit index current (thesis 6.4).
   */
  get hasCommittedInTerm(): boolean {
    return this.#replica.hasCommittedInTerm;
  }

  /** The highest index that can be trimmed without removing entries that a member may need. */
  get trimLimit(): Index {
    return trimLimitOf(this.#replica);
  }

  /** The target of the leadership transfer in progress, or 0 if there is none. */
  get transferee(): ReplicaId {
    return this.#replica.transferee;
  }

  get hasElectionTimedOut(): boolean {
    return this.#replica.electionElapsed >= this.#replica.electionTimeout;
  }

  get electionTimeoutTicks(): number {
    return this.#replica.electionTimeout;
  }

  /** Overrides the election timeout until the next change of role or term. For tests. */
  setElectionTimeout(ticks: number): void {
    this.#replica.electionTimeout = ticks;
  }

  status(): RaftStatus {
    const replica = this.#replica;
    const leads = replica.role === roles.leader;
    return {
      id: replica.id,
      hard: replica.hardState,
      soft: { role: replica.role, leader: replica.leader },
      applied: replica.log.applied,
      last: replica.log.last,
      configuration: this.configuration,
      progress: leads ? replica.members.progress : new Map(),
    };
  }

  #tickLeader(sendsHeartbeat: boolean): void {
    const replica = this.#replica;
    const { electionTicks, heartbeatTicks } = replica.options;
    replica.heartbeatElapsed++;
    if (replica.electionElapsed >= electionTicks) {
      replica.electionElapsed = 0;
      if (replica.options.checkQuorum) checkQuorum(replica);
      if (replica.role !== roles.leader) return;
      abortTransfer(replica);
      // Leaving a joint configuration may have been postponed by the transfer.
      maybeLeaveJoint(replica);
    }
    if (replica.heartbeatElapsed < heartbeatTicks && !sendsHeartbeat) return;
    replica.heartbeatElapsed = 0;
    broadcastHeartbeat(replica);
  }

  #progressOf(id: ReplicaId) {
    const replica = this.#replica;
    return replica.role === roles.leader ? replica.members.progress.get(id) : undefined;
  }
}
