/**
 * Raft (Ongaro's thesis) as a pure state machine. Ticks, messages, proposals and completions go in;
 * {@link Raft.ready} gives out the work to do. It has no promise, timer, clock or disk, and its
 * only randomness is the given generator.
 *
 * The host does this with each {@link Ready}, and may take the next one meanwhile:
 * 1. Send `messages`, and make `snapshot`, `hard` and `entries` durable.
 * 2. Step the `afterAppend` messages addressed to this copy, and send the others.
 * 3. Call {@link Raft.appendDone}.
 *
 * It applies `committed` in order, calls {@link Raft.applyChange} for each configuration entry, and
 * then {@link Raft.applyDone}. docs/raft.md maps the thesis's sections to the code.
 */
import { Copy, abortTransfer, becomeFollower, trimLimitOf } from "./copy.ts";
import { campaign } from "./election.ts";
import { broadcastHeartbeat } from "./heartbeats.ts";
import { applyChange, changeRefusal, maybeLeaveJoint } from "./membership.ts";
import type { ConfigurationChange } from "./membership-change.ts";
import type { RaftOptions, RaftStatus, Refusal } from "./options.ts";
import { read } from "./reading.ts";
import { ReadyMaker } from "./ready.ts";
import { checkQuorum, entriesArrived, transferTo } from "./replication.ts";
import { propose, step } from "./step.ts";
import {
  type AppendAck,
  type Configuration,
  type Entry,
  type Fetch,
  type Index,
  type Message,
  type Proposal,
  type Ready,
  type ReplicaId,
  type Role,
  type SnapshotMeta,
  type Term,
  messageTypes,
  nobody,
  roles,
} from "./vocabulary.ts";

export type { RaftOptions, RaftStart, RaftStatus, Refusal } from "./options.ts";

export class Raft {
  readonly #copy: Copy;
  readonly #ready: ReadyMaker;

  constructor(options: RaftOptions) {
    this.#copy = new Copy(options);
    this.#ready = new ReadyMaker(this.#copy);
  }

  // Input

  /** The only notion of time. */
  tick(): void {
    const copy = this.#copy;
    copy.electionElapsed++;
    if (copy.role === roles.leader) this.#tickLeader();
    else if (copy.isPromotable && copy.electionElapsed >= copy.electionTimeout) {
      copy.electionElapsed = 0;
      this.campaign();
    }
  }

  /**
   * Handles a message from another copy, or from `afterAppend`. Throws TrubaError DATADAMAGED if it
   * shows that this copy has lost acknowledged entries.
   */
  step(message: Message): void {
    if (message.to === this.#copy.id) step(this.#copy, message);
  }

  /** Appends proposals to the leader's log, all or none. Returns the reason for a refusal. */
  propose(proposals: readonly Proposal[]): Refusal | undefined {
    return propose(this.#copy, proposals);
  }

  /** Why {@link propose} would empty the change, or applying it do nothing; else `undefined`. */
  changeRefusal(change: ConfigurationChange): string | undefined {
    return changeRefusal(this.#copy, change);
  }

  campaign(): void {
    campaign(this.#copy, this.#copy.options.preVote ? "pre-vote" : "vote");
  }

  /** Lets a follower vote although it heard from its leader: the caller knows that it is gone. */
  forgetLeader(): void {
    const copy = this.#copy;
    if (copy.role === roles.follower && copy.options.readMode === "safe") copy.leader = nobody;
  }

  /** The leader's process has ended: a follower campaigns after `ticks`, unless a leader calls. */
  leaderEnded(ticks: number): void {
    const copy = this.#copy;
    if (copy.role !== roles.follower) return;
    this.forgetLeader();
    copy.electionElapsed = Math.max(0, copy.electionTimeout - ticks);
  }

  /** A leader knows that it reaches no majority, before CheckQuorum finds out. */
  stepDown(): void {
    const copy = this.#copy;
    if (copy.role === roles.leader) becomeFollower(copy, copy.term, nobody);
  }

  /**
   * Asks to transfer leadership to a voter; a follower forwards the request. The transfer is given
   * up after an election timeout (thesis 3.10).
   */
  transferLeader(to: ReplicaId): void {
    const copy = this.#copy;
    if (copy.role === roles.leader) transferTo(copy, to);
    else if (copy.role === roles.follower && copy.leader !== nobody)
      copy.send(messageTypes.transferLeader, copy.leader, { from: to });
  }

  /**
   * The answer comes in `Ready.reads`, or never: the caller must give up when the leader changes.
   * `token` must not be reused.
   */
  readIndex(token: number): Refusal | undefined {
    const copy = this.#copy;
    if (copy.role === roles.leader) {
      read(copy, { from: copy.id, token });
      return undefined;
    }
    if (copy.leader === nobody || copy.role !== roles.follower) return "no leader";
    copy.send(messageTypes.readIndex, copy.leader, { term: 0, context: token });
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
    this.#copy.checkpoint = snapshot;
  }

  /** Entries up to here, all of them applied, are gone from the disk. */
  compact(index: Index): void {
    this.#copy.log.compact(index);
  }

  /** A configuration entry is applied. Returns the configuration in force now. */
  applyChange(index: Index, change: ConfigurationChange): Configuration {
    applyChange(this.#copy, index, change);
    return this.configuration;
  }

  /** The writes of this acknowledgement's {@link Ready} are durable, its `afterAppend` handled. */
  appendDone(ack: AppendAck): void {
    const { log, term } = this.#copy;
    // Entries of an earlier term may have been replaced. The next acknowledgement covers the rest.
    if (ack.term === term && ack.index > 0) log.durableTo(ack.index, ack.logTerm);
    if (ack.snapshot > 0) log.snapshotDurable(ack.snapshot);
  }

  applyDone(index: Index): void {
    const copy = this.#copy;
    copy.uncommittedBytes = Math.max(0, copy.uncommittedBytes - copy.log.appliedTo(index));
    maybeLeaveJoint(copy);
  }

  /** Delivers the entries for {@link Ready.fetches}: contiguous from `asked.from`. */
  entriesFetched(asked: Fetch, entries: readonly Entry[]): void {
    this.#copy.log.fetched(asked, entries);
    entriesArrived(this.#copy, entries);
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
    return this.#copy.id;
  }

  get term(): Term {
    return this.#copy.term;
  }

  get vote(): ReplicaId {
    return this.#copy.vote;
  }

  get role(): Role {
    return this.#copy.role;
  }

  get leader(): ReplicaId {
    return this.#copy.leader;
  }

  get committed(): Index {
    return this.#copy.log.committed;
  }

  get applied(): Index {
    return this.#copy.log.applied;
  }

  get durable(): Index {
    return this.#copy.log.durable;
  }

  get lastIndex(): Index {
    return this.#copy.log.last;
  }

  get lastTerm(): Term {
    return this.#copy.log.lastTerm;
  }

  /** The entry before the first one in the log. */
  get baseIndex(): Index {
    return this.#copy.log.base;
  }

  termAt(index: Index): Term | undefined {
    return this.#copy.log.termAt(index);
  }

  get configuration(): Configuration {
    return this.#copy.members.toConfiguration();
  }

  get configurationIndex(): Index {
    return this.#copy.configurationIndex;
  }

  get isVoter(): boolean {
    return this.#copy.members.isVoter(this.id);
  }

  /** Voters that hold every committed entry, at least. */
  get majority(): number {
    return Math.floor(this.#copy.members.voters.length / 2) + 1;
  }

  /** The only voter: nobody else is needed for anything. */
  get isAlone(): boolean {
    const { members } = this.#copy;
    return !members.isJoint && members.voters.length === 1 && members.voters[0] === this.id;
  }

  /** An entry of this term is committed, so the leader's commit index is current (thesis 6.4). */
  get hasCommittedInTerm(): boolean {
    return this.#copy.hasCommittedInTerm;
  }

  /** A member may need the log above here. */
  get trimLimit(): Index {
    return trimLimitOf(this.#copy);
  }

  /** The target of a leadership transfer; 0 = none. */
  get transferee(): ReplicaId {
    return this.#copy.transferee;
  }

  get hasElectionTimedOut(): boolean {
    return this.#copy.electionElapsed >= this.#copy.electionTimeout;
  }

  get electionTimeoutTicks(): number {
    return this.#copy.electionTimeout;
  }

  /** Until the next change of role or term. For tests. */
  setElectionTimeout(ticks: number): void {
    this.#copy.electionTimeout = ticks;
  }

  status(): RaftStatus {
    const copy = this.#copy;
    const leads = copy.role === roles.leader;
    return {
      id: copy.id,
      hard: copy.hardState,
      soft: { role: copy.role, leader: copy.leader },
      applied: copy.log.applied,
      last: copy.log.last,
      configuration: this.configuration,
      progress: leads ? copy.members.progress : new Map(),
    };
  }

  #tickLeader(): void {
    const copy = this.#copy;
    const { electionTicks, heartbeatTicks } = copy.options;
    copy.heartbeatElapsed++;
    if (copy.electionElapsed >= electionTicks) {
      copy.electionElapsed = 0;
      if (copy.options.checkQuorum) checkQuorum(copy);
      if (copy.role !== roles.leader) return;
      abortTransfer(copy);
      // It may have been put off because of the transfer.
      maybeLeaveJoint(copy);
    }
    if (copy.heartbeatElapsed < heartbeatTicks) return;
    copy.heartbeatElapsed = 0;
    broadcastHeartbeat(copy);
  }

  #progressOf(id: ReplicaId) {
    const copy = this.#copy;
    return copy.role === roles.leader ? copy.members.progress.get(id) : undefined;
  }
}
