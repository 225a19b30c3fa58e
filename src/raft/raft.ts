/**
 * Raft (Ongaro's thesis) as a pure state machine. Ticks, messages, proposals and completions go in;
 * {@link Raft.ready} gives out the work to do. It has no promise, timer, clock or disk, and its
 * only randomness is the given generator.
 *
 * The host does this with each {@link Ready}, and may take the next one meanwhile:
 * 1. Send `messages`, and make `snapshot`, `hard` and `entries` durable.
 * 2. Step the `afterAppend` messages addressed to this replica, and send the others.
 * 3. Call {@link Raft.appendDone}.
 *
 * It applies `committed` in order, calls {@link Raft.applyChange} for each configuration entry, and
 * then {@link Raft.applyDone}. docs/inside/raft.md maps the thesis's sections to the code.
 */
import { RaftReplica, abortTransfer, becomeFollower, trimLimitOf } from "./replica.ts";
import { agreesWithLeader } from "./divergence.ts";
import { campaign } from "./election.ts";
import { broadcastHeartbeat } from "./heartbeats.ts";
import { applyChange, changeRefusal, maybeLeaveJoint } from "./membership.ts";
import type { ConfigurationChange } from "./membership-change.ts";
import type { RaftOptions, RaftStatus, ProposalRefusal } from "./options.ts";
import { read } from "./reading.ts";
import { ReadyMaker } from "./ready.ts";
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
  nobody,
  roles,
} from "./vocabulary.ts";

export type { RaftOptions, RaftStart, RaftStatus, ProposalRefusal } from "./options.ts";

export class Raft {
  readonly #replica: RaftReplica;
  readonly #ready: ReadyMaker;

  constructor(options: RaftOptions) {
    this.#replica = new RaftReplica(options);
    this.#ready = new ReadyMaker(this.#replica);
  }

  // Input

  /** The only notion of time. */
  tick(): void {
    const replica = this.#replica;
    replica.electionElapsed++;
    if (replica.role === roles.leader) this.#tickLeader();
    else if (replica.isPromotable && replica.electionElapsed >= replica.electionTimeout) {
      replica.electionElapsed = 0;
      this.campaign();
    }
  }

  /**
   * Handles a message from another replica, or from `afterAppend`. Throws TrubaError DATADAMAGED if
   * it shows that this replica has lost acknowledged entries, and as {@link agreesWithLeader}.
   */
  step(message: Message): void {
    if (message.to === this.#replica.id) step(this.#replica, message);
  }

  /**
   * Whether the sender of `message`, whose log has `term` at `index`, may be followed. Throws
   * TrubaError BADCONFIG if it contradicts a committed entry, and the group has only one voter.
   */
  agreesWithLeader(message: Message, index: Index, term: Term): boolean {
    return agreesWithLeader(this.#replica, message, index, term);
  }

  /** Appends proposals to the leader's log, all or none. Returns the reason for a refusal. */
  propose(proposals: readonly Proposal[]): ProposalRefusal | undefined {
    return propose(this.#replica, proposals);
  }

  /** Why {@link propose} would empty the change, or applying it do nothing; else `undefined`. */
  changeRefusal(change: ConfigurationChange): string | undefined {
    return changeRefusal(this.#replica, change);
  }

  campaign(): void {
    campaign(this.#replica, this.#replica.options.preVote ? "pre-vote" : "vote");
  }

  /** Lets a follower vote although it heard from its leader: the caller knows that it is gone. */
  forgetLeader(): void {
    const replica = this.#replica;
    if (replica.role === roles.follower && replica.options.readMode === "safe")
      replica.leader = nobody;
  }

  /** The leader's process has ended: a follower campaigns after `ticks`, unless a leader calls. */
  leaderEnded(ticks: number): void {
    const replica = this.#replica;
    if (replica.role !== roles.follower) return;
    this.forgetLeader();
    replica.electionElapsed = Math.max(0, replica.electionTimeout - ticks);
  }

  /** A leader knows that it reaches no majority, before CheckQuorum finds out. */
  stepDown(): void {
    const replica = this.#replica;
    if (replica.role === roles.leader) becomeFollower(replica, replica.term, nobody);
  }

  /**
   * Asks to transfer leadership to a voter; a follower forwards the request. The transfer is given
   * up after an election timeout (thesis 3.10).
   */
  transferLeader(to: ReplicaId): void {
    const replica = this.#replica;
    if (replica.role === roles.leader) transferTo(replica, to);
    else if (replica.role === roles.follower && replica.leader !== nobody)
      replica.send(messageTypes.transferLeader, replica.leader, { from: to });
  }

  /**
   * The answer comes in `Ready.reads`, or never: the caller must give up when the leader changes.
   * `token` must not be reused.
   */
  readIndex(token: number): ProposalRefusal | undefined {
    const replica = this.#replica;
    if (replica.role === roles.leader) {
      read(replica, { from: replica.id, token });
      return undefined;
    }
    if (replica.leader === nobody || replica.role !== roles.follower) return "no leader";
    replica.send(messageTypes.readIndex, replica.leader, { term: 0, context: token });
    return undefined;
  }

  /** Messages to a member do not arrive. */
  reportUnreachable(id: ReplicaId): void {
    const progress = this.#progressOf(id);
    if (progress?.state === "replicate") progress.becomeProbe();
  }

  /** A snapshot has arrived, or has failed. */
  reportSnapshot(id: ReplicaId, ok: boolean): void {
    const progress = this.#progressOf(id);
    if (progress === undefined || progress.state !== "snapshot") return;
    progress.snapshotEnded(ok);
    // Wait for the member's own report, or for a heartbeat response.
    progress.awaitsAnswer = true;
  }

  /** Sets the newest checkpoint, which is sent to members that need trimmed entries. */
  snapshotAvailable(snapshot: SnapshotMeta): void {
    this.#replica.checkpoint = snapshot;
  }

  /** Entries up to here, all of them applied, are gone from the disk. */
  compact(index: Index): void {
    this.#replica.log.compact(index);
  }

  /** A configuration entry is applied. Returns the configuration in force now. */
  applyChange(index: Index, change: ConfigurationChange): Configuration {
    applyChange(this.#replica, index, change);
    return this.configuration;
  }

  /** The writes of this acknowledgement's {@link Ready} are durable, its `afterAppend` handled. */
  appendDone(ack: AppendAck): void {
    const { log, term } = this.#replica;
    // Entries of an earlier term may have been replaced. The next acknowledgement covers the rest.
    if (ack.term === term && ack.index > 0) log.durableTo(ack.index, ack.logTerm);
    if (ack.snapshot > 0) log.snapshotDurable(ack.snapshot);
  }

  applyDone(index: Index): void {
    const replica = this.#replica;
    replica.uncommittedBytes = Math.max(0, replica.uncommittedBytes - replica.log.appliedTo(index));
    maybeLeaveJoint(replica);
  }

  /** Delivers the entries for {@link Ready.fetches}: contiguous from `asked.from`. */
  entriesFetched(asked: EntryFetch, entries: readonly Entry[]): void {
    this.#replica.log.fetched(asked, entries);
    entriesArrived(this.#replica, entries);
  }

  // Output

  hasReady(): boolean {
    return this.#ready.has();
  }

  /** The work to do. It counts as under way from now on, and is not given again. */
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

  /** The entry before the first one in the log. */
  get baseIndex(): Index {
    return this.#replica.log.base;
  }

  termAt(index: Index): Term | undefined {
    return this.#replica.log.termAt(index);
  }

  /** Oldest first; the first one begins at {@link baseIndex}. */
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

  /** It leads, and its log may hold a change of the configuration that is not applied yet. */
  get isChanging(): boolean {
    return this.#replica.pendingConfigurationIndex > this.#replica.log.applied;
  }

  /** Voters that hold every committed entry, at least. */
  get majority(): number {
    return Math.floor(this.#replica.members.voters.length / 2) + 1;
  }

  /** The only voter: nobody else is needed for anything. */
  get isAlone(): boolean {
    return this.#replica.soleVoter === this.id;
  }

  /** Whether applied entries stay in memory, for other members. */
  get cachesEntries(): boolean {
    return this.#replica.log.cacheBytes > 0;
  }

  /** Another replica is the only voter. */
  get followsSoleVoter(): boolean {
    return this.#replica.soleVoter !== nobody && !this.isAlone;
  }

  /** An entry of this term is committed, so the leader's commit index is current (thesis 6.4). */
  get hasCommittedInTerm(): boolean {
    return this.#replica.hasCommittedInTerm;
  }

  /** A member may need the log above here. */
  get trimLimit(): Index {
    return trimLimitOf(this.#replica);
  }

  /** The target of a leadership transfer; 0 = none. */
  get transferee(): ReplicaId {
    return this.#replica.transferee;
  }

  get hasElectionTimedOut(): boolean {
    return this.#replica.electionElapsed >= this.#replica.electionTimeout;
  }

  get electionTimeoutTicks(): number {
    return this.#replica.electionTimeout;
  }

  /** Until the next change of role or term. For tests. */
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

  #tickLeader(): void {
    const replica = this.#replica;
    const { electionTicks, heartbeatTicks } = replica.options;
    replica.heartbeatElapsed++;
    if (replica.electionElapsed >= electionTicks) {
      replica.electionElapsed = 0;
      if (replica.options.checkQuorum) checkQuorum(replica);
      if (replica.role !== roles.leader) return;
      abortTransfer(replica);
      // It may have been put off because of the transfer.
      maybeLeaveJoint(replica);
    }
    if (replica.heartbeatElapsed < heartbeatTicks) return;
    replica.heartbeatElapsed = 0;
    broadcastHeartbeat(replica);
  }

  #progressOf(id: ReplicaId) {
    const replica = this.#replica;
    return replica.role === roles.leader ? replica.members.progress.get(id) : undefined;
  }
}
