/**
 * Routes this node's requests for one partition: to the local replica while it is serving, and
 * otherwise to a host (forwarder.ts). A route lives as long as the node.
 *
 * A route switches only after every write on the old path has completed; new writes are buffered
 * meanwhile. Waiters and owners belong to the node, so a switch does not end any wait or lease.
 */
import { must } from "../../base/assert.ts";
import { TrubaError } from "../../base/errors.ts";
import { minLevel } from "../../base/feature-level.ts";
import { limits } from "../../base/limits.ts";
import {
  type Growth,
  growthOfAtomic,
  growthOfOperation,
  growthRanks,
} from "../../machines/growth.ts";
import {
  type Operation,
  type AtomicOperations,
  type OperationWriter,
  levelOfOperation,
  writeAtomic,
} from "../../machines/operation.ts";
import { type ErrorOutcome, type Outcome, errorOf, errorOutcome } from "../../machines/outcome.ts";
import { kindsOperation } from "../../machines/sessions/session-operation.ts";
import { type OutcomeSink, execute, readOnlySink } from "../../partition/answer.ts";
import type { TimeLine } from "../../partition/log-alarm.ts";
import { type OwnOperation, OwnOperations, restarted } from "../../partition/own-operations.ts";
import type { Partition } from "../../partition/partition.ts";
import type { ProposalTarget } from "../../partition/proposal-target.ts";
import type { Waiters } from "../../partition/waiters.ts";
import type { ForwardLink } from "./forward-link.ts";
import { RouteChanged } from "./forwarded-queries.ts";
import { Forwarder } from "./forwarder.ts";
import {
  type AnswerOf,
  type InputOf,
  type QueryCall,
  type QueryName,
  runQuery,
} from "./queries.ts";
import type { ForwardingCounters, RoutedNode } from "./route-parts.ts";
import type { WaitingRead, WaitingReads, WaitLimits } from "./waiting-reads.ts";

export interface QueryOptions {
  /** Skips the read barrier, so the result may miss recent writes. */
  readonly isLocal?: boolean | undefined;
  readonly waitMs?: number | undefined;
  readonly signal?: AbortSignal | undefined;
}

/** The parts that all routes of a node share. */
export interface RouteParts {
  readonly node: RoutedNode;
  readonly counters: ForwardingCounters;
  readonly waitingReads: WaitingReads;
  /** Encodes forwarded operations. */
  readonly writer: OperationWriter;
  linkTo(node: number): ForwardLink | undefined;
  /** Schedules {@link PartitionRoute.flush} at the end of the next turn. */
  mark(route: PartitionRoute): void;
}

/** Far longer than a commit takes. */
const stuckAfterMs = 250;

export class PartitionRoute implements ProposalTarget {
  readonly id: number;
  readonly forwarder: Forwarder;
  /** Set in a cluster while the partition has had no majority for longer than requests wait. */
  outage: ErrorOutcome | undefined;
  readonly #parts: RouteParts;
  readonly #own = new OwnOperations();
  #isLocal = true;
  /** Set while the route is leaving the local replica, which may still have pending writes. */
  #awaitsLocal = false;
  /** Whether the local replica has been absent at any time since startup. */
  #wasAbsent = false;
  #hasBegun = false;
  /** The link used for queries and watches, as of the last {@link flush}. */
  #link: ForwardLink | undefined;
  #hostlessMs = 0;
  #leaderlessMs = 0;
  /** For how long writes have been pending without any progress. */
  #stuckMs = 0;
  #progress = 0;

  constructor(id: number, parts: RouteParts) {
    const { node } = parts;
    this.id = id;
    this.#parts = parts;
    this.forwarder = new Forwarder({
      id,
      load: node.load,
      linkTo: (host) => parts.linkTo(host),
      hinted: (source) => this.waiters.note(source),
      notice: (owner, notice) => node.notice(owner, notice),
    });
  }

  /** The local replica, if requests are routed to it. Read it again after every `await`. */
  get local(): Partition | undefined {
    return this.#isLocal ? this.#partition : undefined;
  }

  /** Whether the route can ever switch to another replica. */
  get mayForward(): boolean {
    return this.#parts.node.directory.forwards;
  }

  /** Whether the cluster is spread and this node has no link to the partition's leader. */
  get lacksLeader(): boolean {
    return this.mayForward && this.#parts.node.directory.leaderOf(this.id) === undefined;
  }

  /** Whether requests that any partition can serve should avoid this one. */
  get isUnavailable(): boolean {
    return this.lacksLeader || (this.mayForward && this.outage !== undefined);
  }

  get waiters(): Waiters {
    return this.#partition.waiters;
  }

  /** The number of the local replica's last applied operation, even while the route leaves it. */
  get number(): number {
    return this.#partition.number;
  }

  /** The feature level that requests may rely on. */
  get level(): number {
    return Math.max(minLevel, this.local?.level ?? this.#parts.node.level());
  }

  /** Whether this incarnation has released the work of earlier ones and set its session kinds. */
  get hasBegun(): boolean {
    return this.#hasBegun && this.#own.begun;
  }

  /** Whether no write is pending. */
  get idle(): boolean {
    return this.#partition.idle && this.forwarder.writes.isIdle;
  }

  /** See node/requests/backpressure.ts. */
  get isStuck(): boolean {
    return this.#stuckMs >= stuckAfterMs;
  }

  /** Whether every write is rejected at once, so that none needs to wait for capacity. */
  get refusesWrites(): boolean {
    return this.#isLocal ? !this.#partition.admission.admitsOwn : this.#stopping !== undefined;
  }

  /** Like `Admission.admit`. A host may still reject the write if its disk or memory is full. */
  admit(growth?: Growth, requestId?: Buffer, operation?: Operation): ErrorOutcome | undefined {
    if (this.#isLocal) return this.#partition.admission.admit(growth, requestId, operation);
    return this.#stopping ?? (this.#isHostless ? this.#noHost() : undefined);
  }

  /** Submits here or at a host. The outcome goes to `sink`, immediately if rejected. */
  submit(operation: Operation, sink: OutcomeSink, tag: number, requestId?: Buffer): void {
    if (this.#isLocal) return this.#partition.submit(operation, sink, tag, requestId);
    const refusal = this.admit();
    if (refusal !== undefined) return sink.settle(tag, refusal);
    this.#parts.writer.write(operation, requestId);
    const level = levelOfOperation(operation);
    this.#forward(growthOfOperation(operation), level, sink, tag);
  }

  /** Like {@link submit}, for an atomic group. The outcome is `group`, `aborted` or `error`. */
  submitAtomic(group: AtomicOperations, sink: OutcomeSink, tag: number, requestId?: Buffer): void {
    if (this.#isLocal) return this.#partition.submitAtomic(group, sink, tag, requestId);
    const refusal = this.admit();
    if (refusal !== undefined) return sink.settle(tag, refusal);
    const growth = growthOfAtomic(group.operations());
    const { onlyReads, level } = writeAtomic(this.#parts.writer, group, requestId);
    this.#forward(growth, level, onlyReads ? readOnlySink(sink) : sink, tag);
  }

  /** Like {@link submit}, but returns a promise; for rare operations. Rejects with a TrubaError. */
  execute(operation: Operation): Promise<Outcome> {
    return execute(this, operation);
  }

  /** Queues an internal operation of the node, which is retried until it is applied. */
  propose(operation: OwnOperation): void {
    this.#own.add(operation);
    this.wake();
  }

  /** Throws TrubaError NOTLEADER unless the route is local. */
  mustBeLocal(): Partition {
    if (this.#isLocal) return this.#partition;
    throw this.#notLocal();
  }

  /** Like `Partition.barrier`. Precedes synchronous reads of the local replica. */
  barrier(): Promise<void> {
    return this.#isLocal ? this.#partition.barrier() : Promise.reject(this.#notLocal());
  }

  /**
   * Runs a query from queries.ts at a replica. Rejects with a TrubaError or the signal's reason.
   */
  query<Name extends QueryName>(
    name: Name,
    input: InputOf<Name>,
    options?: QueryOptions,
  ): Promise<AnswerOf<Name>>;
  async query(name: QueryName, input: unknown, options: QueryOptions = {}): Promise<unknown> {
    const { isLocal = false, signal } = options;
    const { clock } = this.#parts.node;
    const endMs = clock.monotonicMs() + (options.waitMs ?? 0);
    for (;;) {
      signal?.throwIfAborted();
      const call = { name, input, isLocal, waitMs: Math.max(0, endMs - clock.monotonicMs()) };
      try {
        return await (this.#isLocal ? this.queryLocally(call, signal) : this.#ask(call, signal));
      } catch (error) {
        if (!(error instanceof RouteChanged)) throw error;
      }
    }
  }

  /**
   * Runs a query at the local replica only. Rejects with {@link RouteChanged} if it is not in use.
   */
  async queryLocally(call: QueryCall, signal: AbortSignal | undefined): Promise<unknown> {
    const { node, waitingReads } = this.#parts;
    const replica = this.#replica;
    try {
      if (!call.isLocal && !node.isAlone()) await replica().barrier();
      const within = { replica, waitMs: call.waitMs, signal };
      const partition = replica();
      const { answer, reads } = partition.answers.collect(() =>
        runQuery(partition, call, (wait) => waitingReads.until(wait, within)),
      );
      return await (reads?.resolve(answer) ?? answer);
    } catch (error) {
      throw error instanceof TrubaError && !this.#isLocal ? new RouteChanged() : error;
    }
  }

  /**
   * Repeats a read at the local replica, without a barrier. It ends early if the route switches.
   */
  async watchLocally<Answer>(
    wait: WaitingRead<Answer>,
    within: Omit<WaitLimits, "replica">,
  ): Promise<void> {
    try {
      await this.#parts.waitingReads.until(wait, { replica: this.#replica, ...within });
    } catch (error) {
      if (this.#isLocal && !(error instanceof RouteChanged)) throw error;
    }
  }

  readonly #replica = (): Partition => {
    if (this.#isLocal) return this.#partition;
    throw new RouteChanged();
  };

  // The `ProposalTarget` interface, for internal and waiter operations, which are always admitted.

  mustAcceptWaiters(): void {
    if (this.#isLocal) this.#partition.mustAcceptWaiters();
    else if (this.#stopping !== undefined) throw errorOf(this.#stopping);
  }

  get mayPropose(): boolean {
    if (this.#isLocal) return this.#partition.mayPropose;
    return this.forwarder.link !== undefined && this.#stopping === undefined;
  }

  get time(): TimeLine {
    return this.#partition.time;
  }

  open(): OperationWriter {
    return this.#isLocal ? this.#partition.open() : this.#parts.writer;
  }

  enqueue(sink: OutcomeSink, tag: number): void {
    if (this.#isLocal) this.#partition.enqueue(sink, tag);
    else this.#forward(growthRanks.none, minLevel, sink, tag);
  }

  seal(): void {
    if (this.#isLocal) this.#partition.seal();
    else this.forwarder.writes.endBatch();
  }

  wake(): void {
    this.#parts.mark(this);
  }

  // The methods below are called by `Routing`.

  /** `stalledMs` is how long the process was paused since the last tick, or 0 if it was not. */
  tick(passedMs: number, stalledMs: number): void {
    const { deadAfterMs } = this.#parts.node;
    this.#noteProgress(passedMs);
    this.#noteOutage();
    this.steer();
    if (this.#own.hasFailed) this.wake();
    this.#own.hasFailed = false;
    if (this.#isLocal) return;
    this.forwarder.advanceTime(passedMs);
    this.#hostlessMs = this.#link === undefined ? this.#hostlessMs + passedMs : 0;
    if (this.#isHostless) this.refuse(this.#noHost());
    const beforeMs = this.#leaderlessMs;
    const isUnheard = stalledMs > 0 || this.lacksLeader;
    this.#leaderlessMs = isUnheard ? beforeMs + passedMs + stalledMs : 0;
    // An ordinary election finishes within two seconds.
    const cutOffMs = Math.max(2_000, deadAfterMs / 2);
    if (beforeMs < cutOffMs && this.#leaderlessMs >= cutOffMs) this.#parts.node.cutOff(this.id);
  }

  /** Takes the next step towards routing requests to the preferred replica. */
  steer(): void {
    const { directory, node } = this.#parts.node;
    const { forwarder } = this;
    if (!directory.forwards) return;
    this.#hasBegun ||= this.#isLocal && this.#partition.serves;
    this.#wasAbsent ||= this.#partition.isAbsent;
    if (this.#prefersLocal) {
      forwarder.leave();
      if (!this.#isLocal && !forwarder.hasHost) this.#useLocal();
      return;
    }
    this.useHost();
    this.#awaitsLocal &&= !this.#partition.idle;
    if (this.#awaitsLocal) return;
    const leader = directory.leaderOf(this.id);
    forwarder.choose(leader === node ? undefined : leader, () => directory.hostsOf(this.id));
  }

  /** Stops routing requests to the local replica. */
  useHost(): void {
    const { node, incarnation, kinds } = this.#parts.node;
    if (!this.#isLocal) return;
    this.#isLocal = false;
    this.#awaitsLocal = true;
    this.#parts.counters.switches++;
    this.waiters.forwardTo({ partition: this, work: this.forwarder.hints });
    if (this.#hasBegun) return;
    this.#hasBegun = true;
    this.#own.begin([
      restarted(node, incarnation),
      ...(kinds ? [kindsOperation(kinds, node)] : []),
    ]);
    // Propose these before any client write, which may depend on the kinds.
    this.#own.propose(this);
  }

  /** Sends the buffered requests. Returns whether another flush is needed after the next turn. */
  flush(): boolean {
    const { forwarder } = this;
    if (!this.#isLocal && forwarder.link === undefined) this.steer();
    // A host without a leader rejects immediately, so delay the next attempt until a tick.
    const mayRetry = this.#isLocal || !this.#own.hasFailed;
    if (this.mayPropose && mayRetry) this.#own.propose(this, this.local?.stack);
    if (this.#isLocal) return this.#own.isPending;
    const link = this.hasBegun ? forwarder.link : undefined;
    if (link !== this.#link) {
      this.#link = link;
      forwarder.hints.reset(link);
      this.waiters.noteAll();
    }
    if (link !== undefined) {
      this.#hostlessMs = 0;
      this.waiters.serve();
      forwarder.queries.send(link);
    }
    if (forwarder.link !== undefined) forwarder.writes.send(forwarder.link);
    return this.#awaitsLocal;
  }

  /** Fails the forwarded requests that have not been sent yet. */
  refuse(outcome: ErrorOutcome): void {
    this.forwarder.writes.drain(({ sink, tag }) => sink.settle(tag, outcome));
    this.forwarder.queries.failUnsent(errorOf(outcome));
  }

  get #partition(): Partition {
    return must(this.#parts.node.partitions[this.id]);
  }

  /** If no host is available, a replica that was loaded from disk still serves local reads. */
  get #prefersLocal(): boolean {
    const { directory } = this.#parts.node;
    const { isAbsent, serves } = this.#partition;
    if (isAbsent || !directory.keeps(this.id)) return false;
    return serves || (!this.#wasAbsent && directory.hostsOf(this.id).length === 0);
  }

  #noteProgress(passedMs: number): void {
    const progress = this.#partition.position + this.forwarder.writes.completed;
    const wasStuck = this.isStuck;
    this.#stuckMs = this.idle || progress !== this.#progress ? 0 : this.#stuckMs + passedMs;
    this.#progress = progress;
    // The turn resumes the callers that wait for capacity.
    if (this.isStuck !== wasStuck) this.#parts.node.wake();
  }

  #noteOutage(): void {
    const before = this.outage;
    const isLeaderless = this.#leaderlessMs >= limits.hostlessMaxMs && this.lacksLeader;
    const refusal = isLeaderless ? this.#noHost() : this.admit(growthRanks.none);
    this.outage = refusal?.code === "NOQUORUM" ? refusal : undefined;
    if (before === undefined && this.outage !== undefined) this.waiters.outageBegan();
  }

  #useLocal(): void {
    const partition = this.#partition;
    this.#isLocal = true;
    this.#link = undefined;
    this.#hostlessMs = this.#leaderlessMs = 0;
    this.#parts.counters.switches++;
    this.forwarder.writes.drain((write) => partition.submitEncoded(write, write.sink, write.tag));
    this.forwarder.queries.failUnsent(new RouteChanged());
    this.waiters.forwardTo(undefined);
    this.wake();
  }

  #forward(growth: Growth, level: number, sink: OutcomeSink, tag: number): void {
    const { writer, counters } = this.#parts;
    counters.writes++;
    this.forwarder.writes.add({ bytes: writer.take(), growth, level, sink, tag, endsBatch: false });
    this.wake();
  }

  #ask(call: QueryCall, signal: AbortSignal | undefined): Promise<unknown> {
    if (this.#stopping?.code === "STOPPED") throw errorOf(this.#stopping);
    if (this.#isHostless) throw errorOf(this.#noHost());
    this.#parts.counters.queries++;
    this.wake();
    return this.forwarder.queries.ask(call, signal);
  }

  /** The shutdown error, if any. Local disk and memory limits do not apply to forwarded writes. */
  get #stopping(): ErrorOutcome | undefined {
    const outcome = this.#partition.admission.refusal?.outcome;
    return outcome?.code === "SHUTTINGDOWN" || outcome?.code === "STOPPED" ? outcome : undefined;
  }

  get #isHostless(): boolean {
    return this.#hostlessMs >= limits.hostlessMaxMs;
  }

  #notLocal(): TrubaError {
    const text = `partition ${this.id} is not served by a replica on this node`;
    return new TrubaError("NOTLEADER", text, { retryAfterMs: limits.notLeaderRetryAfterMs });
  }

  #noHost(): ErrorOutcome {
    const text = `no replica of partition ${this.id} is available to this node; the request was not executed`;
    return errorOutcome("NOQUORUM", text, limits.notLeaderRetryAfterMs);
  }
}

/** The routes that may be available; or all, to report the error, if none is left. */
export function availableOf(routes: readonly PartitionRoute[]): readonly PartitionRoute[] {
  const available = routes.filter(({ isUnavailable }) => !isUnavailable);
  return available.length > 0 ? available : routes;
}
