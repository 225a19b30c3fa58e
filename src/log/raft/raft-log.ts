/**
 * One replica's Raft log on the node's WAL. The core makes the decisions (raft/), its host carries
 * them out (core-host.ts), and this file tracks the callers that wait for results.
 *
 *     append    proposes a batch to the core, which forwards it to the leader; requests a turn
 *     collect   in a turn: the host carries out Readies; the reader is notified of commits
 *     durable   after a flush: the core is notified, and may commit more in the next turn
 *
 * A replica is first recovered (read-only, recovered-replica.ts), then started (it has a core), and
 * is stopped by a failure. No Ready is taken while a peer's checkpoint is being installed.
 */
import { assert, must } from "../../base/assert.ts";
import { TrubaError, errorText } from "../../base/errors.ts";
import { limits } from "../../base/limits.ts";
import type { Raft } from "../../raft/raft.ts";
import {
  type Configuration,
  type Message,
  type Ready,
  type ReplicaId,
  type RaftRole,
  type Term,
  entryKinds,
  noReplicaId,
  roles,
} from "../../raft/vocabulary.ts";
import {
  ReplicaGroup,
  type RaftGroupReplica,
  type BatchStamper,
  withAnnouncedCheckpoint,
} from "./replica-group.ts";
import { CheckpointTokens } from "./checkpoint-tokens.ts";
import { CoreHost, type CoreHostParts } from "./core-host.ts";
import { PendingEntries } from "./pending-entries.ts";
import { PendingReads } from "./pending-reads.ts";
import type { CheckpointPoint, ReplicaIdentity, RaftGroup } from "./raft-group.ts";
import { RecoveredReplica } from "./recovered-replica.ts";
import { notLeading, refusedBy, unknownOutcome } from "../refusals.ts";
import type { LogEntry, LogStatus, Position, SharedLog } from "../shared-log.ts";

export interface RaftLogParts extends Pick<
  CoreHostParts,
  "wal" | "group" | "random" | "sender" | "priority" | "entryMaxBytes" | "keepsLog"
> {
  readonly bootstrap: ReplicaIdentity | undefined;
  readonly stamp: BatchStamper | undefined;
  /** Reports work for the node's next turn. `soon` means that turn may not be scheduled yet. */
  readonly onWork: (soon: boolean) => void;
}

interface ResetWaiter {
  readonly position: Position;
  /** The number of the flush that makes the reset durable. */
  readonly flush: number;
  resolve(): void;
  reject(error: Error): void;
}

/** The leadership last reported to the listener. */
interface Leadership {
  readonly role: RaftRole;
  readonly leader: ReplicaId;
  readonly term: Term;
}

const noEntries: readonly LogEntry[] = [];

export class RaftLog implements SharedLog, RaftGroupReplica {
  /** Whether this log has work for the node's next turn. Maintained by `RaftLogs`. */
  marked = false;
  /** Whether this log is notified when the next flush completes. Maintained by `RaftLogs`. */
  awaitsFlush = false;
  /** The membership interface. */
  readonly group: RaftGroup;
  readonly changes = new PendingEntries<Configuration>();
  readonly #parts: RaftLogParts;
  readonly #recovered: RecoveredReplica;
  readonly #reads: PendingReads;
  readonly #tokens: CheckpointTokens;
  /** Undefined until the replica is started. */
  #host: CoreHost | undefined;
  /** How many ticks pending configuration changes have waited while this replica was not leader. */
  #undecidedTicks = 0;
  /** The Ready with a checkpoint that the core has accepted. Cleared by {@link resetTo}. */
  #installing: Ready | undefined;
  #reset: ResetWaiter | undefined;
  #stopped: TrubaError | undefined;
  #listener: () => void = () => {};
  #onRemoved: () => void = () => {};
  /** Whether the listener must be notified at the end of this turn. */
  #shouldNotify = false;
  #reported: Leadership = { role: roles.follower, leader: noReplicaId, term: 0 };

  /** Throws BADCONFIG for another replica's log; DATADAMAGED or DATAVERSION if unreadable. */
  constructor(parts: RaftLogParts) {
    this.#parts = parts;
    this.#reads = new PendingReads(parts.random);
    this.#recovered = new RecoveredReplica(parts.wal, parts.group, parts.bootstrap);
    this.#tokens = new CheckpointTokens(this.replica);
    this.group = new ReplicaGroup(this, parts.stamp);
  }

  // SharedLog

  append(batch: Buffer): TrubaError | undefined {
    if (this.#stopped !== undefined) return this.#stopped;
    if (this.#host === undefined || this.#installing !== undefined) return notLeading();
    const { entryMaxBytes, onWork } = this.#parts;
    if (batch.length > entryMaxBytes)
      return new TrubaError(
        "TOOLARGE",
        `a batch is ${batch.length} bytes; the log allows ${entryMaxBytes}`,
      );
    const { raft } = this.#host;
    if (raft.role === roles.leader) this.#parts.stamp?.(batch, true);
    const refusal = raft.propose([{ kind: entryKinds.normal, data: batch }]);
    if (refusal !== undefined) return refusedBy(refusal);
    onWork(false);
    return undefined;
  }

  readFrom(position: Position, token?: Uint8Array, installed = false): void {
    if (this.#host === undefined) {
      this.#recovered.readFrom(position, token, installed);
      this.#tokens.restart(token);
      return;
    }
    this.#host.reader.readFrom(position);
    this.#touchIfReady(this.#host);
  }

  committed(maxBytes: number): readonly LogEntry[] {
    const host = this.#host;
    if (host === undefined) return this.#recovered.take(maxBytes);
    if (this.#installing !== undefined) return noEntries;
    const { reader } = host;
    if (this.#stopped !== undefined && reader.read === reader.last) host.salvage();
    const entries = reader.take(maxBytes);
    if (entries.length > 0) this.#touchIfReady(host);
    return entries;
  }

  barrier(): Promise<Position> {
    if (this.#stopped !== undefined) return Promise.reject(this.#stopped);
    const raft = this.#host?.raft;
    // No other replica can lead while this one is the only voter.
    if (raft?.isOnlyVoter === true && raft.hasCommittedInTerm)
      return Promise.resolve(raft.committed);
    const answer = this.#reads.ask();
    this.touch();
    return answer;
  }

  trim(upTo: Position): void {
    const { read } = this.#host?.reader ?? this.#recovered;
    assert(upTo <= read, "cannot trim entries that were not read");
    if (this.#stopped !== undefined || this.#installing !== undefined) return;
    this.#host?.checkpointed(upTo);
    this.#parts.onWork(false);
  }

  async resetTo(position: Position, token: Uint8Array): Promise<void> {
    if (this.#stopped !== undefined) throw this.#stopped;
    const host = must(this.#host, "cannot reset a log before it starts");
    assert(this.#reset === undefined, "a reset of the log is already in progress");
    const installing = this.#installing;
    this.#installing = undefined;
    if (installing === undefined) this.#carryOutAll(host);
    const flush =
      installing === undefined
        ? host.restartAtCheckpoint(position, token)
        : host.install(position, installing);
    this.#tokens.restart(token);
    this.#rejectUndecided("the log was reset to a checkpoint before it confirmed the change");
    this.touch();
    await new Promise<void>((resolve, reject) => {
      this.#reset = { position, flush, resolve, reject };
    });
  }

  status(): LogStatus {
    const failed = this.#stopped !== undefined;
    if (this.#host === undefined) {
      const { first, last, term, committed, read, points } = this.#recovered;
      const token = this.#tokens.at(read, this.#recovered, points);
      const role = failed ? "stopped" : "follower";
      return { role, leader: undefined, term, first, last, committed, token };
    }
    const { raft, reader, points } = this.#host;
    const { term, leader, baseIndex, lastIndex } = raft;
    return {
      role: failed ? "stopped" : this.leadingTerm > 0 ? "leader" : "follower",
      leader: leader === noReplicaId ? undefined : String(leader),
      term,
      first: baseIndex + 1,
      last: lastIndex,
      committed: reader.last,
      token: this.#tokens.at(reader.read, raft, points),
    };
  }

  get leadingTerm(): number {
    const host = this.#host;
    if (host === undefined || this.#stopped !== undefined) return 0;
    const { raft, reader } = host;
    return raft.role === roles.leader && raft.termAt(reader.read) === raft.term ? raft.term : 0;
  }

  get dropsGivenBatches(): boolean {
    return this.#host?.raft.cachesEntries === false;
  }

  get reachedTerm(): number {
    const raft = this.#host?.raft;
    if (raft === undefined || this.#stopped !== undefined || this.#installing !== undefined)
      return 0;
    if (raft.role === roles.leader) return this.leadingTerm;
    return raft.leader === noReplicaId ? 0 : raft.term;
  }

  onChange(listener: () => void): void {
    this.#listener = listener;
  }

  // Installing a peer's checkpoint

  /**
   * Offers the checkpoint in `message`, or the later `checkpoint`. If it returns true, the replica
   * pauses; the caller must durably replace the state, and then call {@link resetTo}. Throws like
   * `Raft.agreesWithLeader`.
   */
  installing(message: Message, checkpoint?: CheckpointPoint): boolean {
    const host = this.#host;
    if (host === undefined || this.#stopped !== undefined) return false;
    assert(this.#installing === undefined, "a checkpoint is already being installed");
    const { raft } = host;
    this.#carryOutAll(host);
    if (checkpoint !== undefined && !host.isContinuedBy(checkpoint, message)) return false;
    raft.step(checkpoint === undefined ? message : withAnnouncedCheckpoint(message, checkpoint));
    this.touch();
    if (!raft.hasReady()) return false;
    const ready = raft.ready();
    if (ready.snapshot === undefined) this.#carryOut(host, ready);
    else this.#installing = ready;
    return this.#installing !== undefined;
  }

  /** Sets the listener that is called when this replica is removed from its group. */
  onRemoved(listener: () => void): void {
    this.#onRemoved = listener;
  }

  // Used by the membership interface

  get replica(): ReplicaId {
    return this.#recovered.replica;
  }

  get core(): Raft | undefined {
    return this.#host?.raft;
  }

  get isVoting(): boolean {
    return this.#host?.isVoting === true;
  }

  get isBacklogged(): boolean {
    return this.#host?.isBacklogged === true;
  }

  get stopped(): TrubaError | undefined {
    return this.#stopped;
  }

  get checkpoint(): CheckpointPoint {
    return must(this.#host, "the group has not started").checkpoint;
  }

  touch(): void {
    this.#parts.onWork(true);
  }

  // Used by the node's turn

  /** Starts the replica by creating its Raft core. */
  start(): void {
    assert(this.#host === undefined, "the log has already started");
    const onRemoved = (): void => this.#onRemoved();
    const parts = { ...this.#parts, changes: this.changes, onRemoved };
    this.#host = new CoreHost(parts, this.#recovered);
  }

  /** Carries out Readies, sends messages, notifies the listener. True if it awaits a flush. */
  collect(): boolean {
    const host = this.#host;
    if (host === undefined || this.#stopped !== undefined) return false;
    if (this.#installing !== undefined) return host.hasUnsyncedWrites;
    if (this.#reads.hasQueuedReads) this.#askReads(host.raft);
    this.#carryOutAll(host);
    this.#noteLeadership(host.raft);
    host.send();
    if (this.#shouldNotify) {
      this.#shouldNotify = false;
      this.#listener();
    }
    return host.hasUnsyncedWrites;
  }

  /** Called when a flush has completed. */
  durable(): void {
    if (this.#stopped !== undefined) return;
    const host = must(this.#host);
    host.durable();
    const reset = this.#reset;
    if (reset === undefined || reset.flush > this.#parts.wal.flushes) return;
    this.#reset = undefined;
    host.checkpointed(reset.position);
    reset.resolve();
  }

  /** Advances timers by one tick. Returns whether there is work for the next turn. */
  tick(sendsHeartbeat: boolean): boolean {
    const host = this.#host;
    if (host === undefined || this.#stopped !== undefined) return false;
    const { raft } = host;
    host.tickCore(sendsHeartbeat);
    // A learner never campaigns, so it would otherwise forward batches to a dead leader forever.
    if (raft.hasElectionTimedOut) raft.forgetLeader();
    if (raft.role === roles.leader || this.changes.count === 0) this.#undecidedTicks = 0;
    else if (++this.#undecidedTicks >= limits.raftUndecidedMaxTicks) {
      this.#rejectUndecided("this replica lost leadership before the change was confirmed");
    }
    this.#reads.tick();
    if (this.#installing === undefined) host.tick();
    return raft.hasReady() || host.hasUnsyncedWrites || this.#reads.hasQueuedReads;
  }

  /** Stops the log after a failure. Nothing more is committed. */
  fail(error: Error): void {
    if (this.#stopped !== undefined) return;
    this.#stopped = new TrubaError("STOPPED", `the log has stopped: ${errorText(error)}`, {
      cause: error,
    });
    this.#rejectUndecided("the log stopped before it confirmed the change", error);
    this.#reads.rejectAll(this.#stopped);
    this.#reset?.reject(unknownOutcome("the log stopped before its reset was durable", error));
    this.#reset = undefined;
    this.#listener();
  }

  #carryOutAll(host: CoreHost): void {
    while (host.raft.hasReady()) this.#carryOut(host, host.raft.ready());
  }

  /** Has the host carry out a Ready, and resolves the reads in it. */
  #carryOut(host: CoreHost, ready: Ready): void {
    host.carryOut(ready);
    if (ready.committed.length > 0) this.#shouldNotify = true;
    for (const { token, index } of ready.reads) this.#reads.answered(token, index);
    host.fetch(ready);
  }

  #touchIfReady({ raft }: CoreHost): void {
    if (this.#stopped === undefined && raft.hasReady()) this.touch();
  }

  #askReads(raft: Raft): void {
    if (raft.leader === noReplicaId) return;
    const token = this.#reads.takeQueuedReads();
    // If the core rejects the read, a later tick retries it.
    if (raft.readIndex(token) !== undefined) this.#reads.requeueUnanswered();
  }

  /** On a change of role, leader or term, notifies the listener and retries pending reads. */
  #noteLeadership(raft: Raft): void {
    const { role, leader, term } = raft;
    const reported = this.#reported;
    if (role === reported.role && leader === reported.leader && term === reported.term) return;
    this.#reported = { role, leader, term };
    this.#shouldNotify = true;
    if (!this.#reads.requeueUnanswered()) return;
    this.#askReads(raft);
    this.#carryOutAll(must(this.#host));
  }

  #rejectUndecided(why: string, cause?: Error): void {
    const error = unknownOutcome(why, cause);
    this.#undecidedTicks = 0;
    this.changes.rejectAll(error);
  }
}
