/**
 * One replica of a partition: the write pipeline from submission to response, over a log and a
 * state. The stages are in batch-builder.ts, outbox.ts, apply.ts and answer.ts. This file
 * coordinates them, and admission.ts decides which operations may enter.
 *
 *     loads     applies the log until this process is registered as a writer (writers.ts)
 *     serves    accepts operations; without a known leader they are held for a limited time
 *     leads     its log leads; it also proposes the leader's own operations (leadership.ts)
 *
 * When a checkpoint replaces the state, this object unloads it, and a new one takes over the pending
 * requests. lifecycle.ts lists this and the other endings. Invariants:
 *
 * 1. An object holds one state. It is loaded before any entry is applied, and only moves forward.
 * 2. A successor shares the pipeline of its predecessor, which must therefore be frozen.
 * 3. Only a running object proposes, and an ended one never runs again.
 * 4. An ending gives a definite error only to writes that the log has not seen.
 */
import { assert, must } from "../base/assert.ts";
import type { Clock } from "../base/time/clock.ts";
import { minLevel } from "../base/feature-level.ts";
import { Histogram } from "../base/histogram.ts";
import { limits } from "../base/limits.ts";
import type { Logger } from "../base/logger.ts";
import type { Random } from "../base/random.ts";
import { LogTime } from "../base/time/log-time.ts";
import type { SharedLog } from "../log/shared-log.ts";
import type { Moment } from "../machines/machine.ts";
import { levelOperation } from "../machines/members/level.ts";
import {
  type Operation,
  type AtomicOperations,
  type OperationWriter,
  writeAtomic,
} from "../machines/operation.ts";
import { type ErrorOutcome, errorOf, errorOutcome } from "../machines/outcome.ts";
import type { KindSettings } from "../machines/sessions/kinds.ts";
import { kindsOperation } from "../machines/sessions/session-operation.ts";
import type { Owner } from "../machines/owner.ts";
import { MachineStack } from "../machines/stack.ts";
import { thresholdOperation } from "../machines/threshold.ts";
import type { CheckpointStore } from "../state/checkpoint-store.ts";
import type { Notice } from "../protocol/notice.ts";
import { State } from "../state/state.ts";
import type { TimeSlice } from "../state/time-slice.ts";
import type { AnswerValues } from "../values/answer-values.ts";
import type { HistoryCache } from "../machines/workflows/shown/history-cache.ts";
import type { PartitionValues } from "../values/partition-values.ts";
import { AbsentLog } from "./absent-log.ts";
import { Admission, type AdmissionView } from "./admission.ts";
import { type BatchWaiters, type OutcomeSink, readOnlySink } from "./answer.ts";
import { BatchApplier, type OwnBatches } from "./apply.ts";
import { Barriers } from "./barriers.ts";
import type { BatchHeader } from "./batch.ts";
import { Checkpointer } from "./checkpointer.ts";
import { DigestCheck, type NotedDigest } from "./digest-check.ts";
import { BatchBuilder, type PipelineLoad } from "./batch-builder.ts";
import { HeldAnswers } from "./held-answers.ts";
import type { HistoryLimits } from "./history-duty.ts";
import { Leadership } from "./leadership.ts";
import { type Ending, Lifecycle, type Replacement, effectsOf, isReplacement } from "./lifecycle.ts";
import type { TimeLine } from "./log-alarm.ts";
import type { LogClock } from "./log-clock.ts";
import { Outbox, type Stamps } from "./outbox.ts";
import {
  type OwnOperation,
  OwnOperations,
  digestReport,
  restarted,
  writerLeft,
} from "./own-operations.ts";
import type { EncodedOperation, ProposalTarget, WriteRefusal } from "./proposal-target.ts";
import type { SharedReserve } from "./shared-reserve.ts";
import type { RequestIdBudget } from "./request-id-budget.ts";
import type { RunCounters } from "./run-counters.ts";
import { type NodeWatch, FailureDetector } from "./failure-detector.ts";
import { logBlocked } from "./stall-check.ts";
import { StalledEntries } from "./stalled-entries.ts";
import { Waiters } from "./waiters.ts";
import { TaskWarnings } from "./task-warnings.ts";
import { type WriterProgress, Writers } from "./writers.ts";

export interface PartitionParts {
  /** Whether this is the placeholder of a damaged replica. */
  readonly isDamaged?: boolean;
  readonly id: number;
  readonly log: SharedLog;
  readonly store: CheckpointStore;
  readonly clock: Clock;
  /** The log clock shared by all partitions of the node. */
  readonly logClock: LogClock;
  readonly random: Random;
  readonly logger: Logger;
  readonly load: PipelineLoad;
  readonly node: number;
  /** A node's name, for messages. */
  readonly nameOf?: (node: number) => string;
  /** Identifies this process of the node. It is unique across all nodes and restarts. */
  readonly incarnation: number;
  readonly partitionsCount: number;
  /** See `MachineStack`. */
  readonly releasedMaxBytes: number;
  /** Absent without a replica. */
  readonly values?: PartitionValues | undefined;
  /** The size from which new values should become references, given the current one. */
  readonly referenceMinBytes?: (current: number) => number;
  readonly idRoom: RequestIdBudget;
  readonly runCounters?: RunCounters;
  readonly shownHistories?: HistoryCache;
  /** Reports the liveness of other nodes. Absent on a standalone node. */
  readonly watch?: NodeWatch | undefined;
  /** The configured session kinds. If absent, the kinds in the state are kept. */
  readonly kinds?: readonly KindSettings[] | undefined;
  /** The feature level that the partition should reach. Default: `minLevel`. */
  readonly targetLevel?: () => number;
  /** Called for an operation above that level. Returns its refusal, unless the level will rise. */
  readonly askForLevel?: (level: number) => ErrorOutcome | undefined;
  /** The flags of `machines/pressure.ts` that the memory of the replicas calls for. */
  readonly memoryPressure?: (partition: number) => number;
  /** If absent, finished runs stay in memory. */
  readonly historyLimits?: HistoryLimits;
  readonly reserve?: SharedReserve;
  /** Called when this node is declared dead (`isDone`) or soon will be: clients lose their work. */
  readonly onCutOff?: (partition: number, isDone: boolean) => void;
  /** Delivers a notice for a holder on any node. Called after the outcomes of the same entry. */
  readonly onNotice?: (partition: number, owner: Owner, notice: Notice) => void;
  /** Waiters to take over from this node's previous Partition object, even an absent one. */
  readonly waiters?: Waiters | undefined;
  /** Requests a turn of the node, because operations were gathered. */
  readonly wake: () => void;
}

/** Histogram buckets for the number of operations per batch. */
const batchBounds = [1, 2, 4, 8, 16, 32, 64, 128, 256, 512, 1_024, 2_048, 4_096, 8_192];

const unstamped: Stamps = { now: () => 0 };

const undecided = errorOutcome(
  "UNKNOWNOUTCOME",
  "a majority of the replicas cannot be reached; the write was already sent and may be applied when they return",
);

const unconfirmed = errorOutcome(
  "UNKNOWNOUTCOME",
  "a full or stalled disk keeps this node from confirming the write; it was already sent and may still be applied",
);

export class Partition implements ProposalTarget {
  readonly id: number;
  readonly log: SharedLog;
  /** Whether this node has no replica of the partition. */
  readonly isAbsent: boolean;
  /** The pops, takes and subscriptions that wait for work in this partition. */
  readonly waiters: Waiters;
  /** The number of operations in each batch that this object has sealed. */
  readonly batches = new Histogram(batchBounds);
  readonly #parts: PartitionParts;
  readonly #lifecycle = new Lifecycle();
  /** How the predecessor ended, if this object has one. */
  readonly #replacement: Replacement | undefined;
  readonly #taskWarnings: TaskWarnings;
  readonly #moment: Moment = { timestamp: 0, position: 0, number: 0, seed: 0 };
  readonly #writers = new Writers();
  /** The value of {@link Writers.changes} that was last handled. */
  #writersSeen = 0;
  readonly #gather: BatchBuilder;
  readonly #outbox: Outbox;
  readonly #barriers: Barriers;
  readonly #own: OwnOperations;
  readonly #digest: DigestCheck;
  readonly #held: HeldAnswers;
  // These refer to the state, and are set by {@link #useState}.
  #state!: State;
  #stack!: MachineStack;
  #admission!: Admission;
  #apply!: BatchApplier;
  #stalled!: StalledEntries;
  #checkpointer!: Checkpointer;
  /** The feature level of the state that {@link unload} has freed. */
  #unloadedLevel: number | undefined;
  /** The estimate of log time, used while another replica stamps the log. */
  readonly #followed: LogTime;
  readonly #followedLine: TimeLine;
  /** Set while this replica is the leader. */
  #leadership: Leadership | undefined;
  /** Whether the log's role or term may have changed since the last {@link #observe}. */
  #changed = true;
  /** Whether this process is registered as a writer and its initial operations have completed. */
  #hasBegun = false;
  #hasPendingWork = true;
  readonly #onTimeChange = (): void => {
    this.#leadership?.timeChanged();
    this.waiters.timeChanged();
  };
  readonly #ownBatches: OwnBatches = {
    waitersOfBatch: (header: BatchHeader): BatchWaiters | undefined =>
      this.#isOwn(header) ? this.#outbox.applied() : undefined,
    settle: (sink, tag, outcome, reads) => this.#held.settle(sink, tag, outcome, reads),
    batchSkipped: (header: BatchHeader): void => {
      if (this.#isOwn(header)) this.#outbox.batchSkipped(header, this.#stamps);
    },
    poppedElsewhere: (queue, count) => this.waiters.poppedElsewhere(queue, count),
    giveBack: (operation) =>
      this.propose({
        code: operation.code,
        encode: (writer) => operation.encode(writer),
        mayBeRefused: true,
      }),
  };

  /** `before` is the object being replaced. Its waiters move at the end of {@link load}. */
  constructor(parts: PartitionParts, before?: Partition) {
    this.id = parts.id;
    this.log = parts.log;
    this.#parts = parts;
    this.isAbsent = parts.log instanceof AbsentLog;
    const seed = parts.random.u32();
    this.#taskWarnings = new TaskWarnings(parts);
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
      this.#gather = new BatchBuilder(parts.load);
      this.#outbox = new Outbox(parts);
      this.#barriers = new Barriers();
      this.#own = new OwnOperations();
      this.#held = new HeldAnswers(this);
    } else {
      this.#replacement = must(before.#lifecycle.replacement, "a predecessor must be frozen");
      this.#gather = before.#gather;
      this.#outbox = before.#outbox;
      this.#barriers = before.#barriers;
      this.#own = before.#own;
      this.#held = before.#held.attachTo(this);
      this.#hasBegun = before.#hasBegun;
    }
    const onDispute = (own: NotedDigest, text: string): void => {
      parts.logger.error({ partition: parts.id }, `replicas have diverged: ${text}`);
      this.propose(digestReport(own));
    };
    this.#digest = new DigestCheck(parts.node, onDispute, parts.nameOf);
    this.#useState(seed, parts.values);
    this.waiters = before?.waiters ?? parts.waiters ?? new Waiters(clock, this, this.#stack);
    if (this.isAbsent) this.waiters.attachTo(this, this.#stack);
    logClock.watch(this.#onTimeChange);
    log.onChange(() => {
      this.#changed = true;
      this.wake();
    });
  }

  /** Creates an empty state, and everything that refers to it. */
  #useState(seed: number, values: PartitionValues | undefined): void {
    const parts = this.#parts;
    const { id, node, log, store, clock, logger, runCounters } = parts;
    this.#state = new State(seed);
    this.#stack = new MachineStack(this.#state, this.#moment, { ...parts, values });
    this.#stack.notices.isWanted = true;
    this.#stack.notices.logsWarnings = () => this.ledTerm > 0;
    this.#stack.queues.meter.isLeading = () => this.ledTerm > 0;
    this.#stack.workflows.reads.histories.cache = parts.shownHistories;
    this.#stack.workflows.events.listener = (workflow, event, run) => {
      if (event === "expired" && this.ledTerm > 0)
        runCounters?.maybeWarnOfExpiry({ workflow, id: run }, logger);
      if (event === "deleted") runCounters?.forget(workflow);
      else if (this.ledTerm > 0) runCounters?.add(workflow, event);
    };
    this.#admission = new Admission({
      id,
      log,
      stack: this.#stack,
      lifecycle: this.#lifecycle,
      idRoom: parts.idRoom,
      reserve: parts.reserve,
      isAbsent: this.isAbsent,
      hasState: this.hasState,
      isDamaged: parts.isDamaged === true,
      serves: () => this.serves,
      targetLevel: () => this.#targetLevel,
      askForLevel: parts.askForLevel,
      // Only a partition with held outcomes waits, because their release wakes it.
      hasReadBacklog: () => !this.#held.isEmpty && values?.isBacklogged === true,
    });
    const shared = {
      node,
      state: this.#state,
      stack: this.#stack,
      moment: this.#moment,
      digest: this.#digest,
      writers: this.#writers,
    };
    this.#apply = new BatchApplier(shared);
    this.#stalled = new StalledEntries(this.#apply, this.#ownBatches, () => this.wake());
    this.#checkpointer = new Checkpointer({
      ...shared,
      partition: id,
      log,
      store,
      clock,
      logger,
      values,
      unapplied: () => this.#stalled.ended,
    });
  }

  /**
   * Frees the state of a frozen partition, because its successor needs the memory. Until that one
   * has loaded, this object serves nothing, and still reports its position, level and memory.
   */
  unload(): void {
    assert(this.#lifecycle.isFrozen, "only a frozen partition may give up its state");
    const { seed, usedBytes } = this.#state;
    const { refusal } = this.#admission;
    this.#unloadedLevel = this.level;
    this.#useState(seed, undefined);
    this.#state.heap.bytes += usedBytes - this.#state.usedBytes;
    this.#admission.setRefusal(refusal);
    this.#checkpointer.stop();
    this.waiters.attachTo(this, this.#stack);
  }

  /** False without a replica, and after {@link unload}. */
  get hasState(): boolean {
    return !this.isAbsent && this.#unloadedLevel === undefined;
  }

  /** Empty unless {@link hasState}. Like {@link stack}, it must not be kept while a request waits. */
  get state(): State {
    return this.#state;
  }

  get checkpointer(): Checkpointer {
    return this.#checkpointer;
  }

  /** Throws TrubaError NOTLEADER or LOADING without a state: an empty one would say "not found". */
  get stack(): MachineStack {
    if (!this.hasState) throw errorOf(this.#admission.noState());
    return this.#stack;
  }

  /** Collects the values of a query. Unlike {@link stack}, it also exists without a state. */
  get answers(): AnswerValues {
    return this.#stack.answers;
  }

  /** Whether rows may have references. */
  get hasReferences(): boolean {
    return this.#stack.values.minBytes < Infinity || this.#referenceMinBytes < Infinity;
  }

  /** Whether an outcome or an entry waits for values from disk. */
  get isReading(): boolean {
    return !this.#held.isEmpty || !this.#stalled.isEmpty;
  }

  /** Set if {@link applyCommitted} cannot continue before this resolves. */
  get loading(): Promise<void> | undefined {
    return this.#lifecycle.isStopped ? undefined : this.#stalled.loading;
  }

  /** Whether {@link applyCommitted} should be called: there may be work to apply or propose. */
  get hasPendingWork(): boolean {
    return this.#hasPendingWork;
  }

  get admission(): AdmissionView {
    return this.#admission;
  }

  /** Sets the node's reason to reject operations, or with `undefined` accepts them again. */
  setRefusal(refusal: WriteRefusal | undefined): void {
    this.#admission.setRefusal(refusal);
    this.#hasPendingWork = true;
    // Gathered operations would otherwise wait for as long as the disk is full.
    const { logFull } = this.#admission;
    if (logFull !== undefined) this.#gather.refuse(logFull);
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

  /** The state's digest. It is equal on all replicas that have applied the same entries. */
  get digest(): number {
    return this.#apply.digest;
  }

  /** The feature level that this replica has applied. */
  get level(): number {
    return this.#unloadedLevel ?? this.#stack.level.current;
  }

  /** The writers that have begun and not ended. */
  get writers(): readonly WriterProgress[] {
    return [...this.#writers.living];
  }

  /** Whether any gathered operations are not sealed into a batch yet. */
  get gathered(): boolean {
    return this.#gather.count > 0;
  }

  /** Whether every accepted operation has been applied. See also {@link isReading}. */
  get idle(): boolean {
    return this.#gather.count === 0 && this.#outbox.count === 0;
  }

  /** Whether this replica leads and one of its own batches is not applied yet. */
  get isCommitting(): boolean {
    return this.#leadership !== undefined && this.#outbox.count > 0;
  }

  /**
   * Whether this replica accepts operations, or at least serves reads while writes are rejected.
   */
  get serves(): boolean {
    if (this.#hasBegun) return this.hasState && this.level >= minLevel;
    return (
      this.#leadership !== undefined && !this.#admission.admitsOwn && this.#newKinds === undefined
    );
  }

  /** The term in which this replica leads, or 0. It may lag behind the log's loss of leadership. */
  get ledTerm(): number {
    return this.#leadership?.term ?? 0;
  }

  get time(): TimeLine {
    return this.#leadership === undefined ? this.#followedLine : this.#parts.logClock;
  }

  /** Corrects a follower's estimate of log time, which drifts while the partition is idle. */
  observeLogTime(logMs: number): void {
    this.#followed.stamped(logMs, this.#followed.moment(), true);
  }

  get #stamps(): Stamps {
    return this.#leadership === undefined ? unstamped : this.#parts.logClock;
  }

  /** The configured session kinds, if they differ from those that the state has for this node. */
  get #newKinds(): readonly KindSettings[] | undefined {
    const { kinds, node } = this.#parts;
    return kinds !== undefined && this.#stack.sessions.kindsDiffer(kinds, node) ? kinds : undefined;
  }

  /** Loads the checkpoint and positions the log after it. Throws TrubaError DATADAMAGED. */
  async load(): Promise<void> {
    assert(this.position === 0, "a checkpoint must be loaded into an empty state");
    if (this.#replacement === undefined) await this.#loadOwn();
    else if (this.#replacement === "freeze") await this.#loadInstalled();
    else await this.#loadAfterAbandon();
    // In a half-built state, the waiters would take their queues for deleted.
    this.waiters.attachTo(this, this.#stack);
  }

  /**
   * Applies the committed entries of a log that has not started. It also pauses inside an entry, so
   * nothing may use the state meanwhile. Throws TrubaError DATADAMAGED or DATAVERSION.
   */
  async replay(slice: TimeSlice): Promise<void> {
    while (this.#lifecycle.isRunning) {
      const entries = this.log.committed(limits.batchMaxBytes);
      if (entries.length === 0) return;
      for (const entry of entries) {
        for (
          let read = this.#apply.prepare(entry);
          read !== undefined;
          read = this.#apply.prepare(entry)
        ) {
          await read;
          if (this.#lifecycle.isStopped) return;
        }
        for (const _ of this.#apply.replay(entry, this.#ownBatches))
          if (slice.isOver()) await slice.yieldToEventLoop();
      }
      this.#applied();
    }
  }

  /** Releases pending reads. Call it after the takeover, or they would see the old state. */
  releaseReads(): void {
    this.#barriers.applied(this.#moment.position);
  }

  async #loadOwn(): Promise<void> {
    const loaded = await this.checkpointer.load();
    this.log.readFrom(this.#moment.position, loaded?.token, loaded?.installed);
  }

  /** Loads a peer's checkpoint: the running log is reset to continue after it. */
  async #loadInstalled(): Promise<void> {
    const loaded = must(await this.checkpointer.load(), "a peer's checkpoint lacks a token");
    await this.log.resetTo(this.#moment.position, loaded.token);
    const text = "the write was applied, but its result was lost when a checkpoint was installed";
    this.#outbox.replaced(this.#writers, errorOutcome("UNKNOWNOUTCOME", text));
  }

  /** Replaces an abandoned state, so the log's position may go back. */
  async #loadAfterAbandon(): Promise<void> {
    const loaded = await this.checkpointer.load();
    this.#barriers.applied(this.#moment.position);
    await this.log.resetTo(this.#moment.position, loaded?.token ?? new Uint8Array(0));
    if (this.#newKinds === undefined) return;
    // The log may have lost this node's session kinds. Stop serving until they are written again.
    this.#hasBegun = false;
    this.#gather.refuse(must(this.#admission.whyRejected()));
  }

  get mayPropose(): boolean {
    if (this.#admission.isStalled) return false;
    return this.#admission.admitsOwn && this.#outbox.isOpen && this.#lifecycle.isRunning;
  }

  /**
   * A barrier for linearizable reads: resolves once the state holds every write acknowledged before
   * the call. Another object may own the state by then. Rejects with TrubaError NOTLEADER,
   * NOQUORUM, LOADING or STOPPED.
   */
  async barrier(): Promise<void> {
    this.#admission.mustAcceptRead(this.#barriers.isBehind);
    await this.#barriers.wait(await this.log.barrier());
  }

  /** Queues one of the node's own operations. */
  propose(operation: OwnOperation): void {
    this.#own.add(operation);
    this.wake();
  }

  /** Submits an operation. Its outcome goes to `sink`, synchronously if it is rejected. */
  submit(operation: Operation, sink: OutcomeSink, tag: number, requestId?: Buffer): void {
    const refusal = this.#admission.refusalOf(operation, requestId);
    if (refusal !== undefined) return sink.settle(tag, refusal);
    this.open().write(operation, requestId);
    this.enqueue(sink, tag);
  }

  /** Like {@link submit}, for an operation or group that another node encoded and forwarded. */
  submitEncoded(encoded: EncodedOperation, sink: OutcomeSink, tag: number): void {
    const refusal = this.#admission.refusalOfEncoded(encoded);
    if (refusal !== undefined) return sink.settle(tag, refusal);
    this.open().bytesOf(encoded.bytes);
    this.enqueue(sink, tag);
  }

  /** Like {@link submit}, for an atomic group. The outcome is `group`, `aborted` or `error`. */
  submitAtomic(group: AtomicOperations, sink: OutcomeSink, tag: number, requestId?: Buffer): void {
    const refusal = this.#admission.refusalOfAtomic(group, requestId);
    if (refusal !== undefined) return sink.settle(tag, refusal);
    const { onlyReads } = writeAtomic(this.open(), group, requestId);
    this.enqueue(onlyReads ? readOnlySink(sink) : sink, tag);
  }

  /** Returns the writer for an admitted operation. {@link enqueue} must follow in the same turn. */
  open(): OperationWriter {
    this.#gather.open();
    return this.#gather.writer;
  }

  /** Registers the sink for the outcome of the operation just written. */
  enqueue(sink: OutcomeSink | undefined, tag: number): void {
    this.#gather.add(sink, tag);
    if (this.#gather.full) {
      this.seal();
      if (this.#gather.full) this.#gather.hold();
    }
    this.#parts.wake();
  }

  /** Sends the gathered batches to the log, as far as it accepts them now. */
  seal(): void {
    while (this.#gather.count > 0 && this.#outbox.isOpen) this.#sealOldest();
  }

  #sealOldest(): void {
    this.batches.observe(this.#gather.count);
    const header = this.#outbox.next(this.#stamps, this.#parts.random.u32());
    this.#outbox.send(this.#gather.seal(header));
  }

  /**
   * Applies committed entries until another step as slow as the last one would miss `deadlineMs`
   * (monotonic time). Returns false if it should be called again at once.
   */
  applyCommitted(deadlineMs: number, startMs = this.#parts.clock.monotonicMs()): boolean {
    this.#hasPendingWork = false;
    this.#held.release();
    if (this.#lifecycle.isFrozen) return true;
    if (!this.#stalled.isEmpty) return this.#resume();
    // A leader applies entries one at a time, so that it can yield after any slow entry.
    const maxBytes = this.#leadership === undefined ? limits.applyStepMaxBytes : 1;
    const { clock } = this.#parts;
    for (let sinceMs = startMs, nowMs = sinceMs; ; sinceMs = nowMs) {
      const entries = this.log.committed(maxBytes);
      if (entries.length === 0) break;
      this.#stalled.applyOrKeep(entries);
      this.#applied();
      if (!this.#stalled.isEmpty) return true;
      nowMs = clock.monotonicMs();
      if (2 * nowMs - sinceMs <= deadlineMs) continue;
      if (this.#changed) this.#observe();
      this.#hasPendingWork = true;
      return false;
    }
    if (this.#changed) this.#observe();
    if (this.mayPropose) this.#propose();
    return true;
  }

  /** Takes no further entries in this turn, so that checkpoints and waiters cannot starve. */
  #resume(): boolean {
    if (this.#lifecycle.isStopped || !this.#stalled.maybeResume()) return true;
    this.#applied();
    if (!this.#stalled.isEmpty) return true;
    if (this.mayPropose) this.#propose();
    this.#hasPendingWork = true;
    return false;
  }

  /** Called every second. Resends lost batches, and rejects operations if there is no leader. */
  tick(): void {
    if (!this.#lifecycle.isRunning) return;
    this.#gather.writer.arenas.clear();
    this.#outbox.tick(this.#leadership !== undefined, this.#stamps);
    this.#admission.tick();
    if (this.#admission.isLeaderless) this.#failLeaderlessWrites();
    const { watch, onCutOff } = this.#parts;
    // Wait for at least two ticks: a single leaderless tick may be an ordinary election.
    const warnAtTicks = Math.max(2, Math.ceil((watch?.deadAfterTicks ?? Infinity) / 2));
    // A database is usually away for all nodes, and then nobody else can take their work.
    if (this.#admission.leaderlessTicks === warnAtTicks && this.log.outage === undefined)
      onCutOff?.(this.id, false);
    if (this.#leadership === undefined) return;
    const { writers } = this;
    for (const operation of this.#leadership.tick(writers)) this.propose(operation);
    if (!this.mayPropose) return;
    for (const operation of this.#levelChanges()) this.propose(operation);
    // Writers form the quorum in a digest dispute, so a former replica must not remain one.
    for (const writer of writers)
      if (watch?.hasReplica?.(writer.node, this.id) === false) this.propose(writerLeft(writer));
  }

  #failLeaderlessWrites(): void {
    const { outage, isMissing } = this.log;
    // An unavailable database returns after its failover, so with a database sent writes wait.
    if (outage === undefined) this.#outbox.dismiss(undecided);
    if (isMissing === true)
      this.#outbox.dismiss(errorOutcome("UNKNOWNOUTCOME", `${outage}; the write was already sent`));
    this.#gather.refuse(this.#admission.noLeader());
  }

  /**
   * Called every second on a member of a cluster. Fails the requests that wait for a stalled log or
   * a full disk, so that their clients can turn to another node.
   */
  checkProgress(): void {
    if (this.#lifecycle.isStopped || this.isAbsent) return;
    this.#admission.becomeMember();
    if (this.#admission.blocksWaiters && !this.waiters.isForwarded)
      this.waiters.refuseAll(logBlocked);
    const isAwaited = !this.idle || this.#barriers.isBehind;
    if (!isAwaited && this.#admission.isStalled) this.wake();
    const refusal = this.#admission.checkStall(isAwaited);
    if (refusal === undefined) return;
    this.#outbox.dismiss(unconfirmed);
    this.#gather.refuse(refusal);
    this.#barriers.rejectAll(errorOf(refusal));
  }

  /** Stops proposing and leading, and fails the pending requests that the ending does not keep. */
  end(ending: Ending): void {
    this.#lifecycle.end(ending);
    const { reads, waiters, held, gathered, sent } = effectsOf(ending, {
      noLeader: this.#admission.noLeader(),
      isForwarded: this.waiters.isForwarded,
    });
    this.#stopDuties();
    if (isReplacement(ending)) this.#closeState();
    if (ending === "abandon") {
      assert(sent !== "kept", "a new writer cannot resend the batches of the old one");
      this.#outbox.resetWriter(sent);
    }
    if (reads !== "kept") this.#barriers.rejectAll(errorOf(reads));
    if (waiters !== "kept") this.waiters.refuseAll(waiters);
    if (ending === "retire") {
      this.#closeState();
      this.#parts.idRoom.note(this.id, 0);
    }
    if (held !== "kept") this.#held.release(held);
    if (gathered !== "kept") this.#gather.refuse(gathered);
    if (sent !== "kept") this.#outbox.giveUp(sent);
  }

  #stopDuties(): void {
    this.#parts.logClock.unwatch(this.#onTimeChange);
    this.#leadership?.end();
    // A checkpoint must include the stalled entries, which will never be applied.
    if (!this.#stalled.isEmpty) this.checkpointer.stop();
    this.#stalled.abandon();
  }

  /** Gives up a state whose files are about to be replaced or removed. */
  #closeState(): void {
    this.#leadership = undefined;
    this.checkpointer.stop();
    this.#parts.values?.close();
  }

  /** Requests a turn, in which {@link applyCommitted} makes the pending proposals. */
  wake(): void {
    this.#hasPendingWork = true;
    this.#parts.wake();
  }

  mustAcceptWaiters(): void {
    this.#admission.mustAcceptWaiters();
  }

  #isOwn({ format, writer }: BatchHeader): boolean {
    return format > 2 && writer > 0 && writer === this.#outbox.writer;
  }

  /** Bookkeeping after entries were applied. */
  #applied(): void {
    this.#admission.progressed();
    this.#parts.values?.forgetLost();
    const { idRoom, onNotice } = this.#parts;
    const { pending, warnings } = this.#stack.notices;
    if (warnings.length > 0) this.#taskWarnings.log(warnings.splice(0));
    if (pending.length > 0)
      for (const { owner, notice } of pending.splice(0))
        this.#held.afterOutcomes(() => onNotice?.(this.id, owner, notice));
    const { arenas } = this.#gather.writer;
    if (this.log.dropsGivenBatches === true) arenas.releaseBefore(this.#outbox.oldestBatch);
    else arenas.clear();
    idRoom.note(this.id, this.#stack.once.bytes);
    this.#barriers.applied(this.#moment.position);
    if (this.#leadership === undefined && this.#apply.stampMs > 0)
      this.observeLogTime(this.#apply.stampMs);
    if (this.#writersSeen === this.#writers.changes) return;
    this.#writersSeen = this.#writers.changes;
    const before = this.#outbox.writer;
    this.#outbox.noteWriters(this.#writers, this.#stamps);
    if (before > 0 && this.#outbox.writer === 0) this.#parts.onCutOff?.(this.id, true);
    if (this.#outbox.writer > 0 && this.#outbox.writer !== before)
      this.#own.begin(this.#initialOperations());
  }

  #propose(): void {
    assert(this.#lifecycle.isRunning, "a partition that has ended must not propose");
    this.#own.propose(this, this.#stack);
    this.#hasBegun ||= this.#own.begun;
    // Only the initial operations may enter a log of an older level. One of them raises it.
    if (this.level < minLevel) return;
    if (this.waiters.waits) this.waiters.serve();
    this.#leadership?.propose();
  }

  /** Reacts to a change of leadership. Called once all entries returned by the log are applied. */
  #observe(): void {
    this.#changed = false;
    if (this.#lifecycle.isStopped) return;
    const term = this.log.leadingTerm;
    if (this.#leadership !== undefined && this.#leadership.term !== term) {
      this.#leadership.end();
      this.#leadership = undefined;
    }
    if (this.#leadership === undefined && term > 0) {
      const { clock, logClock } = this.#parts;
      const { node, watch } = this.#parts;
      const stack = (): MachineStack => this.#stack;
      this.#leadership = new Leadership({
        term,
        silence: watch === undefined ? undefined : new FailureDetector(watch, node),
        clock,
        logClock,
        moment: this.#moment,
        // Duties that wait for an outcome must not keep an unloaded state in memory.
        get stack() {
          return stack();
        },
        digest: this.#digest,
        logger: this.#parts.logger,
        partition: this,
        memoryPressure: () => this.#parts.memoryPressure?.(this.id) ?? 0,
        historyLimits: this.#parts.historyLimits,
      });
    }
    const { reachedTerm } = this.log;
    if (reachedTerm > 0) this.#admission.leaderReached();
    if (this.#admission.admitsOwn) this.#outbox.setLeaderTerm(reachedTerm, this.#stamps);
    else this.#changed = true;
  }

  /**
   * The initial operations: release work held before a restart, set the level and session kinds.
   */
  #initialOperations(): OwnOperation[] {
    const { node, incarnation } = this.#parts;
    const kinds = this.#newKinds;
    const { queues, sessions } = this.#stack;
    const holds = queues.totals.leased + sessions.totals.active > 0;
    // Release first: the work must be released by the rules of the level at which it was taken.
    const operations = [...(holds ? [restarted(node, incarnation)] : []), ...this.#levelChanges()];
    if (kinds !== undefined) operations.push(kindsOperation(kinds, node));
    return operations;
  }

  #levelChanges(): OwnOperation[] {
    const changes = this.#targetLevel > this.level ? [levelOperation(this.#targetLevel)] : [];
    if (this.#referenceMinBytes !== this.#stack.values.minBytes)
      changes.push(thresholdOperation(this.#referenceMinBytes));
    return changes;
  }

  /** The threshold that the partition should have. */
  get #referenceMinBytes(): number {
    const { minBytes } = this.#stack.values;
    return this.#parts.referenceMinBytes?.(minBytes) ?? minBytes;
  }

  get #targetLevel(): number {
    return this.#parts.targetLevel?.() ?? minLevel;
  }
}
