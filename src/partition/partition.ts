/**
 * One replica of a partition: an operation's path from gather to answer, over a log and a state.
 * The stages are in gather.ts, outbox.ts, apply.ts and answer.ts. This file orders them, and
 * refuses operations before the log.
 *
 *     loads     applies the log, until this run of the node has begun to write (writers.ts)
 *     serves    takes operations; without a known leader they gather, for a while
 *     leads     its log leads; it also proposes the leader's own operations (leadership.ts)
 *
 * One object holds one state, which only moves forward. When a peer's checkpoint replaces the
 * state, a new object takes over, with all waiters.
 */
import { must } from "../base/assert.ts";
import type { Clock } from "../base/time/clock.ts";
import { firstLevel, maxLevel } from "../base/feature-level.ts";
import { Histogram } from "../base/histogram.ts";
import { limits } from "../base/limits.ts";
import type { Logger } from "../base/logger.ts";
import type { Random } from "../base/random.ts";
import { LogTime } from "../client/log-time.ts";
import type { SharedLog } from "../log/shared-log.ts";
import { type Growth, growthOfOperation, growthOfGroup, growths } from "../machines/growth.ts";
import type { Moment } from "../machines/machine.ts";
import { levelOperation } from "../machines/members/level.ts";
import {
  type Operation,
  type OperationGroup,
  type OperationWriter,
  levelOfOperation,
  requestIdIn,
  writeGroup,
} from "../machines/operation.ts";
import { type ErrorOutcome, type Outcome, errorOf, errorOutcome } from "../machines/outcome.ts";
import type { KindSettings } from "../machines/sessions/kinds.ts";
import { kindsOperation } from "../machines/sessions/session-operation.ts";
import type { Owner } from "../machines/owner.ts";
import { MachineStack } from "../machines/stack.ts";
import type { CheckpointStore } from "../state/checkpoint-store.ts";
import type { Notice } from "../protocol/notice.ts";
import { State } from "../state/state.ts";
import { AbsentLog } from "./absent-log.ts";
import { type BatchWaiters, type OutcomeSink, readingSink } from "./answer.ts";
import { Apply, type OwnBatches } from "./apply.ts";
import { Barriers } from "./barriers.ts";
import type { BatchHeader } from "./batch.ts";
import { Checkpointer } from "./checkpointer.ts";
import { DigestCheck } from "./digest-check.ts";
import { Gather, type PipelineLoad } from "./gather.ts";
import { Leadership } from "./leadership.ts";
import type { TimeLine } from "./log-alarm.ts";
import type { LogClock } from "./log-clock.ts";
import { Outbox, type Stamps } from "./outbox.ts";
import {
  type OwnOperation,
  OwnOperations,
  digestSaid,
  ended,
  restarted,
  writerLeft,
} from "./own-operations.ts";
import type { EncodedOperation, Proposing, WriteRefusal } from "./proposing.ts";
import type { RequestIdRoom } from "./request-id-room.ts";
import type { RunCounters } from "./run-counters.ts";
import { type NodeWatch, Silence } from "./silence.ts";
import { Waiters } from "./waiters.ts";
import { type Silent, Writers } from "./writers.ts";

export interface PartitionParts {
  readonly id: number;
  readonly log: SharedLog;
  readonly store: CheckpointStore;
  readonly clock: Clock;
  /** Of the node. */
  readonly logClock: LogClock;
  readonly random: Random;
  readonly logger: Logger;
  readonly load: PipelineLoad;
  readonly node: number;
  /** This run of the node: no other run of any node has the same. */
  readonly run: number;
  /** See `MachineStack`. */
  readonly releasedMaxBytes: number;
  readonly idRoom: RequestIdRoom;
  readonly runCounters?: RunCounters;
  /** How this node knows of the others; absent: it is alone. */
  readonly watch?: NodeWatch | undefined;
  /** The kinds of sessions that the configuration has; absent: those that the state has stay. */
  readonly kinds?: readonly KindSettings[] | undefined;
  /** The feature level that the partition is to reach; absent: its level stays. */
  readonly targetLevel?: () => number;
  /** This node is declared dead (`isDone`), or soon will be: clients lose leases and sessions. */
  readonly onCutOff?: (partition: number, isDone: boolean) => void;
  /** News for a holder on any node, told after the answers of the same entry. */
  readonly onNotice?: (partition: number, owner: Owner, notice: Notice) => void;
  /** Those of an earlier replica of the partition on this node, or of its absence. */
  readonly waiters?: Waiters | undefined;
  /** Asks for a turn of the node: something was gathered. */
  readonly wake: () => void;
}

/** Operations. */
const batchBounds = [1, 2, 4, 8, 16, 32, 64, 128, 256, 512, 1_024, 2_048, 4_096, 8_192];

const unstamped: Stamps = { now: () => 0 };

const stopped = errorOutcome("STOPPED", "the copy of the partition has stopped");

const undecided = errorOutcome(
  "UNKNOWNOUTCOME",
  "a majority of the copies cannot be reached; the write had left this node, and may be done when they are back",
);

export class Partition implements Proposing {
  readonly id: number;
  readonly log: SharedLog;
  readonly state: State;
  /** This node has no replica of the partition. */
  readonly isAbsent: boolean;
  readonly checkpointer: Checkpointer;
  /** Pops, takes and subscriptions that wait here. */
  readonly waiters: Waiters;
  /** Operations in each batch that this object has sealed. */
  readonly batches = new Histogram(batchBounds);
  /** There may be something to apply, or to propose: {@link applyCommitted} should be called. */
  hasNews = true;
  #refusal: WriteRefusal | undefined;
  readonly #parts: PartitionParts;
  readonly #stack: MachineStack;
  readonly #moment: Moment = { timestamp: 0, position: 0, number: 0, seed: 0 };
  readonly #writers = new Writers();
  /** {@link Writers.changes}, as far as this has looked. */
  #writersSeen = 0;
  readonly #gather: Gather;
  readonly #outbox: Outbox;
  readonly #barriers: Barriers;
  readonly #own: OwnOperations;
  readonly #apply: Apply;
  readonly #digest: DigestCheck;
  /** Log time while others stamp the log. */
  readonly #followed: LogTime;
  readonly #followedLine: TimeLine;
  /** While it leads. */
  #leadership: Leadership | undefined;
  /** The log's role or term may have changed since the last {@link #observe}. */
  #changed = true;
  #stopped = false;
  /** Another object replaces it, now or soon: this one applies and proposes nothing more. */
  #replaced = false;
  /** This run of the node has begun to write, and its initial operations are done. */
  #hasBegun = false;
  /** Consecutive looks that found no leader. */
  #leaderlessLooks = 0;
  readonly #onTimeChange = (): void => {
    this.#leadership?.timeChanged();
    this.waiters.timeChanged();
  };
  readonly #ownBatches: OwnBatches = {
    waitingOf: (header: BatchHeader): BatchWaiters | undefined =>
      this.#isOwn(header) ? this.#outbox.applied() : undefined,
    passedOver: (header: BatchHeader): void => {
      if (this.#isOwn(header)) this.#outbox.passedOver(header, this.#stamps);
    },
    poppedElsewhere: (queue, count) => this.waiters.poppedElsewhere(queue, count),
  };

  /** `before`: the replaced object, whose waiters move here. */
  constructor(parts: PartitionParts, before?: Partition) {
    this.id = parts.id;
    this.log = parts.log;
    this.#parts = parts;
    this.isAbsent = parts.log instanceof AbsentLog;
    this.state = new State(parts.random.u32());
    this.#stack = new MachineStack(this.state, this.#moment, parts);
    this.#stack.notices.isWanted = true;
    this.#stack.workflows.events.listener = (workflow, event) => {
      if (this.ledTerm > 0) parts.runCounters?.add(workflow, event);
    };
    const { clock, logClock, log } = parts;
    const followed = new LogTime(clock);
    this.#followed = followed;
    this.#followedLine = {
      now: () => followed.now(),
      get restMs() {
        return logClock.restMs;
      },
    };
    if (before === undefined) {
      this.#gather = new Gather(parts.load);
      this.#outbox = new Outbox(parts);
      this.#barriers = new Barriers();
      this.#own = new OwnOperations();
    } else {
      this.#gather = before.#gather;
      this.#outbox = before.#outbox;
      this.#barriers = before.#barriers;
      this.#own = before.#own;
      this.#hasBegun = before.#hasBegun;
    }
    this.waiters = before?.waiters ?? parts.waiters ?? new Waiters(clock, this, this.#stack);
    this.waiters.standAt(this, this.#stack);
    this.#digest = new DigestCheck(parts.node, (own, text) => {
      parts.logger.error({ partition: parts.id }, `copies differ: ${text}`);
      this.propose(digestSaid(own));
    });
    const shared = {
      node: parts.node,
      state: this.state,
      stack: this.#stack,
      moment: this.#moment,
      digest: this.#digest,
      writers: this.#writers,
    };
    this.#apply = new Apply(shared);
    const { id: partition, store, logger } = parts;
    this.checkpointer = new Checkpointer({ ...shared, partition, log, store, clock, logger });
    logClock.watch(this.#onTimeChange);
    log.onChange(() => {
      this.#changed = true;
      this.wake();
    });
  }

  /** Throws TrubaError NOTLEADER without a replica: an empty state would answer "not found". */
  get stack(): MachineStack {
    if (this.isAbsent) throw errorOf(this.#noReplica());
    return this.#stack;
  }

  /** Why operations are refused before the log; `undefined` = they are not. */
  get refusal(): WriteRefusal | undefined {
    return this.#refusal;
  }

  set refusal(refusal: WriteRefusal | undefined) {
    this.#refusal = refusal;
    this.hasNews = true;
    // Gathered operations would otherwise wait for as long as the disk is full.
    if (refusal?.outcome.code === "DISKFULL" && refusal.admits === undefined)
      this.#gather.refuse(refusal.outcome);
  }

  /** Position of the last applied entry. */
  get position(): number {
    return this.#moment.position;
  }

  /** Number of the last applied operation. */
  get number(): number {
    return this.#moment.number;
  }

  /** Log time of the last applied batch. */
  get timestamp(): number {
    return this.#moment.timestamp;
  }

  /** Equal on all replicas that have applied the same. */
  get digest(): number {
    return this.#apply.digest;
  }

  /** The feature level that this replica has applied. */
  get level(): number {
    return this.#stack.level.current;
  }

  /** The writers that have begun and not ended. */
  get writers(): readonly Silent[] {
    return [...this.#writers.living];
  }

  /** Whether operations have gathered that no batch holds yet. */
  get gathered(): boolean {
    return this.#gather.count > 0;
  }

  /** Whether every operation taken was answered. */
  get idle(): boolean {
    return this.#gather.count === 0 && this.#outbox.count === 0;
  }

  /** Whether it leads, and a batch of its own is not applied yet. */
  get isCommitting(): boolean {
    return this.#leadership !== undefined && this.#outbox.count > 0;
  }

  /** Whether it takes operations, or at least serves correct reads while it may not write. */
  get serves(): boolean {
    if (this.#hasBegun) return true;
    return this.#leadership !== undefined && !this.admitsOwn && this.#newKinds === undefined;
  }

  /** The term that it leads, until it notices that its log has stopped leading; 0 = none. */
  get ledTerm(): number {
    return this.#leadership?.term ?? 0;
  }

  get time(): TimeLine {
    return this.#leadership === undefined ? this.#followedLine : this.#parts.logClock;
  }

  /** Corrects a follower's estimate, which in an idle partition follows its own clocks. */
  heardTime(logMs: number): void {
    this.#followed.stamped(logMs, this.#followed.moment(), true);
  }

  get #stamps(): Stamps {
    return this.#leadership === undefined ? unstamped : this.#parts.logClock;
  }

  /** The configured kinds of sessions, if they differ from the state's for this node. */
  get #newKinds(): readonly KindSettings[] | undefined {
    const { kinds, node } = this.#parts;
    return kinds !== undefined && this.#stack.sessions.kindsDiffer(kinds, node) ? kinds : undefined;
  }

  /** Loads the checkpoint; the log goes on from there. Throws TrubaError DATADAMAGED. */
  async load(): Promise<void> {
    const loaded = await this.checkpointer.load();
    this.log.readFrom(this.#moment.position, loaded?.token, loaded?.installed);
  }

  /** As {@link load}, for a peer's checkpoint: the running log is reset to continue after it. */
  async loadInstalled(): Promise<void> {
    const loaded = must(await this.checkpointer.load(), "a peer's checkpoint has a token");
    await this.log.resetTo(this.#moment.position, loaded.token);
    const text = "the write was done, and what it answered went with a state that was replaced";
    this.#outbox.replaced(this.#writers, errorOutcome("UNKNOWNOUTCOME", text));
  }

  /** This object has replaced its predecessor. A read released earlier would see the old state. */
  releaseReads(): void {
    this.#barriers.applied(this.#moment.position);
  }

  /** As {@link load}, in the place of an abandoned state: the log may go back. */
  async loadAnew(): Promise<void> {
    const loaded = await this.checkpointer.load();
    this.#barriers.applied(this.#moment.position);
    await this.log.resetTo(this.#moment.position, loaded?.token ?? new Uint8Array(0));
    if (this.#newKinds === undefined) return;
    // The log may have lost this node's kinds. Clients must not hear that there are none.
    this.#hasBegun = false;
    this.#gather.refuse(must(this.#whyNotTaken()));
  }

  /** Whether the node's own operations are allowed: on a full disk too, since they end waits. */
  get admitsOwn(): boolean {
    return this.#refusal === undefined || this.#refusal.admits !== undefined;
  }

  get mayPropose(): boolean {
    return this.admitsOwn && this.#outbox.isOpen && !this.#replaced && !this.#stopped;
  }

  /**
   * Why an operation is refused now, or `undefined`. Call it before writing the operation, and
   * after checking the node's room (node/room.ts).
   */
  admit(growth: Growth = growths.data, requestId?: Buffer): ErrorOutcome | undefined {
    if (this.#refusal !== undefined) {
      // A repeated request adds nothing, and its client needs the first answer.
      const isRepeat = requestId !== undefined && this.#stack.once.knows(requestId);
      const needed = isRepeat ? Math.min(growth, growths.settings) : growth;
      if (needed > (this.#refusal.admits ?? -1)) return this.#refusal.outcome;
    }
    const refusal = this.#whyNotTaken();
    if (refusal !== undefined) return refusal;
    const { idRoom } = this.#parts;
    if (requestId !== undefined && idRoom.isFull(requestId) && !this.#stack.once.knows(requestId))
      return idRoom.refusal();
    return undefined;
  }

  /**
   * A linearizable read: resolves when the state holds every write acknowledged before the call.
   * Another object may hold the state by then. Rejects with TrubaError NOTLEADER, NOQUORUM or
   * STOPPED.
   */
  async barrier(): Promise<void> {
    if (this.#stopped) throw errorOf(stopped);
    if (this.isAbsent) throw errorOf(this.#noReplica());
    await this.#barriers.wait(await this.log.barrier());
  }

  /** Queues one of the node's own operations. */
  propose(operation: OwnOperation): void {
    this.#own.add(operation);
    this.wake();
  }

  /** The entry point for every surface: the outcome goes to `sink`, a refusal at once. */
  submit(operation: Operation, sink: OutcomeSink, tag: number, requestId?: Buffer): void {
    const growth = this.#refusal === undefined ? growths.data : growthOfOperation(operation);
    const refusal =
      this.admit(growth, requestId) ?? this.whyUnsupported(levelOfOperation(operation));
    if (refusal !== undefined) return sink.settle(tag, refusal);
    this.open().write(operation, requestId);
    this.enqueue(sink, tag);
  }

  /** As {@link submit}, for a forwarded operation or group. */
  submitEncoded({ bytes, growth, level }: EncodedOperation, sink: OutcomeSink, tag: number): void {
    const refusal = this.admit(growth, requestIdIn(bytes)) ?? this.whyUnsupported(level);
    if (refusal !== undefined) return sink.settle(tag, refusal);
    this.open().bytesOf(bytes);
    this.enqueue(sink, tag);
  }

  /** As {@link submit}, for rare operations. Rejects with a TrubaError if it is refused. */
  async execute(operation: Operation): Promise<Outcome> {
    const outcome = await new Promise<Outcome>((resolve) => {
      this.submit(operation, { settle: (_tag, settled) => resolve(settled) }, 0);
    });
    if (outcome.kind === "error") throw errorOf(outcome);
    return outcome;
  }

  /** As {@link submit}: the outcome is `group`, `aborted` or `error`. */
  submitGroup(group: OperationGroup, sink: OutcomeSink, tag: number, requestId?: Buffer): void {
    const growth = this.#refusal === undefined ? growths.data : growthOfGroup(group.operations());
    let refusal = this.admit(growth, requestId);
    if (this.level < maxLevel)
      for (const operation of group.operations())
        refusal ??= this.whyUnsupported(levelOfOperation(operation));
    if (refusal !== undefined) return sink.settle(tag, refusal);
    const { onlyReads } = writeGroup(this.open(), group, requestId);
    this.enqueue(onlyReads ? readingSink(sink) : sink, tag);
  }

  /** The writer for an operation after {@link admit}; {@link enqueue} must follow in this turn. */
  open(): OperationWriter {
    this.#gather.open();
    return this.#gather.writer;
  }

  /** The operation just written waits for its outcome. */
  enqueue(sink: OutcomeSink | undefined, tag: number): void {
    this.#gather.add(sink, tag);
    if (this.#gather.full) this.seal();
    this.#parts.wake();
  }

  /** Closes the batch that has gathered and hands it to the log, if that takes it. */
  seal(): void {
    if (this.#gather.count === 0 || !this.#outbox.isOpen) return;
    this.batches.observe(this.#gather.count);
    const header = this.#outbox.next(this.#stamps, this.#parts.random.u32());
    this.#outbox.send(this.#gather.seal(header));
  }

  /**
   * Applies committed entries while another one like the last would end before `deadlineMs`
   * (monotonic). Returns whether all are applied.
   */
  applyCommitted(deadlineMs: number, startMs = this.#parts.clock.monotonicMs()): boolean {
    this.hasNews = false;
    if (this.#replaced) return true;
    // A leader takes entries one by one, so that a slow entry does not bring others along.
    const maxBytes = this.#leadership === undefined ? limits.batchMaxBytes : 1;
    const { clock } = this.#parts;
    for (let sinceMs = startMs, nowMs = sinceMs; ; sinceMs = nowMs) {
      const entries = this.log.committed(maxBytes);
      if (entries.length === 0) break;
      for (const entry of entries) this.#apply.entry(entry, this.#ownBatches);
      this.#applied();
      nowMs = clock.monotonicMs();
      if (2 * nowMs - sinceMs <= deadlineMs) continue;
      if (this.#changed) this.#observe();
      this.hasNews = true;
      return false;
    }
    if (this.#changed) this.#observe();
    if (this.mayPropose) this.#propose();
    return true;
  }

  /** Called every second: resends lost batches, and refuses operations that find no leader. */
  look(): void {
    if (this.#stopped || this.#replaced) return;
    this.#gather.writer.arenas.clear();
    this.#outbox.look(this.#leadership !== undefined, this.#stamps);
    this.#leaderlessLooks = this.log.reachedTerm > 0 ? 0 : this.#leaderlessLooks + 1;
    // A database that is away comes back within a failover, so there the writes wait for it.
    if (this.#isLeaderless && this.log.outage === undefined) this.#outbox.dismiss(undecided);
    if (this.#isLeaderless) this.#gather.refuse(this.#noLeader());
    const { watch, onCutOff } = this.#parts;
    // One look may fall into an ordinary election.
    if (this.#leaderlessLooks === Math.max(2, Math.ceil((watch?.deadAfterLooks ?? Infinity) / 2)))
      onCutOff?.(this.id, false);
    if (this.#leadership === undefined) return;
    const { writers } = this;
    for (const silent of this.#leadership.look(writers)) this.propose(ended(silent));
    if (!this.mayPropose) return;
    for (const operation of this.#levelChanges()) this.propose(operation);
    // Writers are the quorum of a dispute about the digest, so a former replica must not count.
    for (const writer of writers)
      if (this.level >= 2 && watch?.hasReplica?.(writer.node, this.id) === false)
        this.propose(writerLeft(writer));
  }

  /** Proposes nothing any more, and leads no more. */
  stop(): void {
    this.#halt();
    this.waiters.refuseAll(stopped);
  }

  /** The node has stopped: gathered operations get STOPPED, those in the log UNKNOWNOUTCOME. */
  fail(): void {
    this.stop();
    this.#gather.refuse(
      errorOutcome("STOPPED", "the node has stopped; the operation was not done"),
    );
    this.#outbox.giveUp(
      errorOutcome("UNKNOWNOUTCOME", "the node stopped before the write was confirmed"),
    );
  }

  /** Pauses until an object with a peer's state replaces this one. Operations gather meanwhile. */
  freeze(): void {
    this.#replaced = true;
    this.#parts.logClock.unwatch(this.#onTimeChange);
    this.#leadership?.end();
    this.#leadership = undefined;
    this.checkpointer.stop();
  }

  /** As {@link freeze}, when the log does not continue this state: batches and reads end here. */
  abandon(): void {
    this.freeze();
    const text = "the node had to load a checkpoint before the write was confirmed";
    this.#outbox.beginAnew(errorOutcome("UNKNOWNOUTCOME", text));
    this.#barriers.rejectAll(errorOf(this.#noLeader()));
  }

  /** This replica goes: answers all that is in hand, applies and writes nothing any more. */
  retire(why: string): void {
    if (this.waiters.isForwarded) this.#halt();
    else this.stop();
    this.freeze();
    this.#parts.idRoom.note(this.id, 0);
    this.#gather.refuse(errorOutcome("NOTLEADER", why, limits.notLeaderRetryAfterMs));
    this.#outbox.giveUp(
      errorOutcome("UNKNOWNOUTCOME", `${why} before it was known whether the write was confirmed`),
    );
  }

  /** Asks for a turn, in which {@link applyCommitted} makes the pending proposals. */
  wake(): void {
    this.hasNews = true;
    this.#parts.wake();
  }

  mustTake(): void {
    if (this.serves && !this.#stopped) return;
    throw errorOf(must(this.#whyNotTaken(), "a partition that serves nobody says why"));
  }

  #halt(): void {
    this.#stopped = true;
    this.#parts.logClock.unwatch(this.#onTimeChange);
    this.#leadership?.end();
    this.#barriers.rejectAll(errorOf(stopped));
  }

  #isOwn({ format, writer }: BatchHeader): boolean {
    return format > 2 && writer > 0 && writer === this.#outbox.writer;
  }

  /** Bookkeeping after entries were applied. */
  #applied(): void {
    const { idRoom, onNotice } = this.#parts;
    const { pending } = this.#stack.notices;
    if (pending.length > 0)
      for (const { owner, notice } of pending.splice(0)) onNotice?.(this.id, owner, notice);
    const { arenas } = this.#gather.writer;
    if (this.log.dropsGivenBatches === true) arenas.releaseBefore(this.#outbox.oldestBatch);
    else arenas.clear();
    idRoom.note(this.id, this.#stack.once.bytes);
    this.#barriers.applied(this.#moment.position);
    if (this.#leadership === undefined && this.#apply.stampMs > 0)
      this.heardTime(this.#apply.stampMs);
    if (this.#writersSeen === this.#writers.changes) return;
    this.#writersSeen = this.#writers.changes;
    const before = this.#outbox.writer;
    this.#outbox.noteWriters(this.#writers, this.#stamps);
    if (before > 0 && this.#outbox.writer === 0) this.#parts.onCutOff?.(this.id, true);
    if (this.#outbox.writer > 0 && this.#outbox.writer !== before)
      this.#own.begin(this.#beginnings());
  }

  #propose(): void {
    this.#own.propose(this, this.#stack);
    this.#hasBegun ||= this.#own.begun;
    if (this.waiters.waits) this.waiters.serve();
    this.#leadership?.propose();
  }

  /** Reacts to a change of leadership. Called once all entries given by the log are applied. */
  #observe(): void {
    this.#changed = false;
    if (this.#stopped) return;
    const term = this.log.leadingTerm;
    if (this.#leadership !== undefined && this.#leadership.term !== term) {
      this.#leadership.end();
      this.#leadership = undefined;
    }
    if (this.#leadership === undefined && term > 0) {
      const { clock, logClock } = this.#parts;
      const { node, watch } = this.#parts;
      this.#leadership = new Leadership({
        term,
        silence: watch === undefined ? undefined : new Silence(watch, node),
        clock,
        logClock,
        moment: this.#moment,
        stack: this.#stack,
        digest: this.#digest,
        logger: this.#parts.logger,
        partition: this,
      });
    }
    const { reachedTerm } = this.log;
    if (reachedTerm > 0) this.#leaderlessLooks = 0;
    if (this.admitsOwn) this.#outbox.reached(reachedTerm, this.#stamps);
    else this.#changed = true;
  }

  /** Before a node serves: releases its earlier runs' work, and sets the level and its kinds. */
  #beginnings(): OwnOperation[] {
    const { node, run } = this.#parts;
    const kinds = this.#newKinds;
    const { queues, sessions } = this.#stack;
    const holds = queues.totals.leased + sessions.totals.active > 0;
    // That work is released by the rules of the level at which it was taken.
    const operations = [...(holds ? [restarted(node, run)] : []), ...this.#levelChanges()];
    if (kinds !== undefined) operations.push(kindsOperation(kinds, node));
    return operations;
  }

  #levelChanges(): OwnOperation[] {
    const target = this.#parts.targetLevel?.() ?? firstLevel;
    return target > this.level ? [levelOperation(target)] : [];
  }

  /** Until the partition has applied a level, its log may be read by versions without it. */
  whyUnsupported(needed: number): ErrorOutcome | undefined {
    if (needed <= this.level) return undefined;
    const text = `the request needs feature level ${needed}, and the cluster is at level ${this.level}; upgrade all nodes, then run "truba upgrade finish"`;
    return errorOutcome("NOTSUPPORTED", text);
  }

  /** Nobody has led for longer than operations wait for it. */
  get #isLeaderless(): boolean {
    return this.#leaderlessLooks >= limits.leaderlessMaxLooks;
  }

  #whyNotTaken(): ErrorOutcome | undefined {
    if (this.#stopped) return stopped;
    if (this.isAbsent) return this.#noReplica();
    if (this.#isLeaderless) return this.#noLeader();
    if (!this.serves)
      return errorOutcome(
        "LOADING",
        `this copy of partition ${this.id} is being brought up to date`,
        limits.notLeaderRetryAfterMs,
      );
    if (!this.#gather.full || this.#outbox.isOpen) return undefined;
    const text = `partition ${this.id} has as much in hand as it may while its log takes nothing; nothing of the request was done`;
    return errorOutcome("OVERLOADED", text, limits.overloadedRetryAfterMs);
  }

  #noReplica(): ErrorOutcome {
    const text = `this node has no copy of partition ${this.id}`;
    return errorOutcome("NOTLEADER", text, limits.notLeaderRetryAfterMs);
  }

  #noLeader(): ErrorOutcome {
    const noMajority = `partition ${this.id} has no leader: a majority of its copies cannot be reached`;
    const text = `${this.log.outage ?? noMajority}; nothing was done`;
    return errorOutcome("NOQUORUM", text, limits.notLeaderRetryAfterMs);
  }
}
