/**
 * Retries transient failures with back-off, for a limited time (P8). A write keeps one request id
 * over all attempts, so it takes effect once (P3). An unknown outcome is reported as unknown, even
 * if the last attempt failed with another error (P7). The writes to one target are applied in the
 * order of their calls (P11); see write-lines.ts.
 */
import { must } from "../base/assert.ts";
import { maxLevel } from "../base/feature-level.ts";
import { present } from "../base/present.ts";
import { type Clock, delayInTicks } from "../base/time/clock.ts";
import { consoleLogger } from "../base/console-logger.ts";
import { type ErrorCode, hasCode, TrubaError } from "../base/errors.ts";
import { limits } from "../base/limits.ts";
import { type Logger, unfailingLogger } from "../base/logger.ts";
import type { ProcessHold } from "../base/time/process-hold.ts";
import { type Random, randomUuid } from "../base/random.ts";
import type { Accepted } from "../protocol/documents.ts";
import { slotOfName } from "../slots/slots.ts";
import { reasonOf } from "../protocol/reason.ts";
import type { QueueSettings } from "../protocol/results/queue-results.ts";
import type { AnyRequest, RequestOf, ResponseOf, Verb } from "../protocol/verbs/requests.ts";
import { stackOf } from "../protocol/stack.ts";
import { verbs } from "../protocol/verbs/verbs.ts";
import { pause } from "../base/time/pause.ts";
import { YoungSet } from "../base/young-map.ts";
import { Backoff } from "./backoff.ts";
import {
  type CallOptions,
  type Channel,
  channelClosed,
  type GroupRefusal,
} from "../protocol/channel.ts";
import { ChanceGroups } from "./chance-groups.ts";
import type { ConsoleOptions, MountedConsole } from "./console-options.ts";
import { Declarations } from "./declarations.ts";
import { type Change, changeAttempts } from "./documents/retried-change.ts";
import { givenPair, givenRequest } from "./given-request.ts";
import { idWithGivenValues } from "./given-values.ts";
import { Isolation } from "./isolation.ts";
import { withLibraryAdvice } from "./library-advice.ts";
import type { NamesOf } from "./options.ts";
import { checkRequestId, RequestIds } from "./request-ids.ts";
import { PushBatches } from "./queues/push-batches.ts";
import { PushLimits } from "./queues/push-limits.ts";
import { type SqlTransaction, noInbox } from "../protocol/insertion.ts";
import type { InboxReceipt } from "./queues/transaction.ts";
import { Stalls } from "./stalls.ts";
import { StopWait } from "./stop-wait.ts";
import {
  idTooOld,
  isFinalStop,
  lastRejection,
  readError,
  repeatable,
  leavesOutcomeUnknown,
  unknownOutcome,
} from "./unknown-outcome.ts";
import { type Turn, UnreadyCalls } from "./unready-calls.ts";
import { RunIds } from "./workflows/run-ids.ts";
import { noId, type WriteId, WriteIds } from "./write-ids.ts";
import {
  documentTarget,
  noTargets,
  type Target,
  targetsOf,
  targetsOfAll,
} from "./write-targets.ts";
import { type PendingWrite, WriteTurns } from "./write-turns.ts";

/** Options that limit one call. */
export interface CallLimits {
  /** Rejects the call with the signal's reason. A sent request may still take effect. */
  readonly signal?: AbortSignal | undefined;
}

/** Options of a call that writes. */
export interface WriteOptions extends CallLimits {
  /**
   * Makes the write take effect once across calls and processes: a repeat within ten minutes
   * returns the first response. Another queue, record or run may use the same id. 1 to 64 printable characters without spaces, ideally a UUID.
   * Without it, each call takes effect once, however often the library resends it.
   */
  readonly requestId?: string | undefined;
}

/** Options of a write that may have its turn; see {@link UnreadyCalls}. */
export type TurnOptions = WriteOptions & Turn;

/** Options of the library's own calls. */
interface OwnCallOptions extends TurnOptions {
  readonly fullWait?: FullNodeWait | undefined;
  readonly hasRandomId?: boolean;
  /** How long a write is retried beyond the client's `timeout`. */
  readonly extraMs?: number;
  /** How many writes of the program the request holds. Default 1. */
  readonly writesCount?: number;
}

/** Links the calls that repeat one write while the node is full. */
export interface FullNodeWait {
  /** Set if an attempt got no response. The next call keeps this id, so it takes effect once. */
  idInDoubt?: WriteId | undefined;
}

/** Options of `queues`, `schedules` and `documents`. */
export interface ListOptions extends CallLimits {
  /** List only names after this one. */
  readonly after?: string | undefined;
  /** The maximum number of names, 1 to 1,000. Default 100. */
  readonly count?: number | undefined;
}

export const limitNames: NamesOf<CallLimits> = { signal: true };
export const writeNames: NamesOf<WriteOptions> = { ...limitNames, requestId: true };
export const listNames: NamesOf<ListOptions> = { after: true, count: true, ...limitNames };

const noLimits: CallLimits = {};

/** These are retryable, but waiting alone does not help, so the caller gets them immediately. */
const leftToTheCaller: ReadonlySet<ErrorCode> = new Set([
  "QUEUEFULL",
  "DISKFULL",
  "MEMORYFULL",
  "DATALOCKED",
]);

/** How long a call is retried, and after which errors. */
interface RetryBounds {
  readonly signal?: AbortSignal | undefined;
  /** By the monotonic clock. A write has its own, which may move. */
  readonly endMs: number;
  readonly write?: PendingWrite;
  readonly mayTry: (error: unknown) => error is TrubaError;
  /** Whether an attempt of an earlier call may have taken effect. */
  readonly maybeDone?: boolean;
}

/** A write to the log whose first attempt has failed. */
interface FailedWrite {
  readonly write: PendingWrite;
  readonly id: WriteId;
  readonly maybeDone: boolean;
  readonly waitMs: number;
  readonly relocate: (() => void) | undefined;
}

/** The clock, randomness and other dependencies of a client. */
export interface ClientWorld {
  readonly clock: Clock;
  readonly random: Random;
  readonly hold?: ProcessHold | undefined;
  /** Default: the console. */
  readonly logger?: Logger | undefined;
  /**
   * The directory or the addresses of the database. Clients with a place in common use the same
   * database. Default: no other client does.
   */
  readonly places?: readonly string[] | undefined;
  /** Implements `Truba.console`. Absent in browsers. */
  readonly mountConsole?: (options: ConsoleOptions<never>, logger: Logger) => MountedConsole;
}

export class Caller {
  readonly channel: Channel;
  readonly clock: Clock;
  readonly random: Random;
  /** Receives errors that belong to no call. */
  readonly logger: Logger;
  /** See {@link ClientWorld.places}. */
  readonly places: readonly unknown[];
  readonly stalls: Stalls;
  readonly stopWait: StopWait;
  readonly isolation: Isolation;
  readonly chanceGroups: ChanceGroups;
  readonly declarations: Declarations;
  readonly runIds: RunIds;
  readonly unready: UnreadyCalls;
  readonly #timeoutMs: number;
  readonly #pushLimits: PushLimits;
  readonly #pushBatches = new PushBatches({
    sendOne: (push) => this.#send("queue.push", push, noLimits),
    sendBatch: (batch) =>
      this.#send("queue.pushbatch", batch, { writesCount: batch.payloads.length }),
  });
  /**
   * The slots of the queues to which this client has pushed a key in an SQL transaction. Names would
   * pile up, and a shared slot costs only one more read.
   */
  readonly #keyedInInbox = new Set<number>();
  readonly #ids: RequestIds;
  readonly #writeIds: WriteIds;
  readonly #backoff: Backoff;
  readonly #turns: WriteTurns;
  /** Keeps the process alive between attempts, when no connection does. */
  readonly #hold: ProcessHold | undefined;
  /** The writes of {@link trackResult} that are in flight. */
  readonly #resultWrites = new YoungSet<Promise<unknown>>();
  /** Each ends the pause of one call between two attempts. */
  readonly #wakers = new Set<() => void>();
  #isClosed = false;

  constructor(parts: ClientWorld & { channel: Channel; timeoutMs: number }) {
    this.channel = parts.channel;
    this.clock = parts.clock;
    this.random = parts.random;
    this.logger = unfailingLogger(parts.logger ?? consoleLogger);
    this.places = parts.places ?? [this];
    this.stalls = new Stalls(parts.clock);
    this.stopWait = new StopWait(parts.clock, parts.channel, () => this.retryNow());
    this.isolation = new Isolation(parts.clock, this.logger);
    this.chanceGroups = new ChanceGroups(parts.channel, this.logger);
    this.runIds = new RunIds(parts.random);
    this.#timeoutMs = parts.timeoutMs;
    this.#hold = parts.hold;
    this.#pushLimits = new PushLimits(parts);
    this.#ids = new RequestIds(parts.random);
    this.#writeIds = new WriteIds(this.#ids, parts);
    this.unready = new UnreadyCalls(parts);
    this.declarations = new Declarations({
      ...parts,
      logger: this.logger,
      unready: this.unready,
      retried: (attempt) => this.read(attempt),
      isNodeFull,
      isTemporary: (error) => isNodeFull(error) || isTriedAgain(error),
    });
    this.#turns = new WriteTurns(parts);
    this.#backoff = new Backoff(parts.random, limits.clientRetryMinMs, limits.clientRetryMaxMs);
  }

  /** The fields of a request that describe a thrown value. */
  failureOf(thrown: unknown): { readonly reason: string; readonly stack?: string } {
    return { reason: reasonOf(thrown), ...present({ stack: stackOf(thrown) }) };
  }

  /** Checks and sends one request. Rejects with TrubaError, or with the signal's reason. */
  call<V extends Verb>(
    verb: V,
    given: RequestOf<V>,
    limited: OwnCallOptions = noLimits,
  ): Promise<ResponseOf<V>> {
    let request: RequestOf<V>;
    try {
      request = givenRequest(verb, given);
    } catch (error) {
      return Promise.reject(error);
    }
    if (this.#mayFollowUnready(limited) && isWrite(verb)) {
      const targets = targetsOf({ verb, request } as AnyRequest);
      if (this.unready.hasAny(targets))
        return this.unready.inTurn(targets, undefined, limited, (_, turn) =>
          this.#call(verb, request, turn),
        );
    }
    return this.#call(verb, request, limited);
  }

  /** As {@link call}, for a request that an asynchronous schema may still be checking. */
  callWhenReady<V extends Verb>(
    verb: V,
    names: Partial<RequestOf<V>>,
    request: RequestOf<V> | Promise<RequestOf<V>>,
    limited: OwnCallOptions,
  ): Promise<ResponseOf<V>> {
    if (!(request instanceof Promise)) return this.call(verb, request, limited);
    return this.callInTurn(verb, names, this.unready.checked(request, limited.signal), limited);
  }

  /** As {@link callWhenReady}, for a request that is sure to be ready or refused in time. */
  callInTurn<V extends Verb>(
    verb: V,
    names: Partial<RequestOf<V>>,
    request: RequestOf<V> | Promise<RequestOf<V>>,
    limited: OwnCallOptions,
  ): Promise<ResponseOf<V>> {
    const targets = targetsOf({ verb, request: names } as AnyRequest);
    return this.unready.inTurn(targets, request, limited, (ready, turn) =>
      this.call(verb, ready, turn),
    );
  }

  #mayFollowUnready({ hasTurn }: TurnOptions): boolean {
    return !this.unready.isEmpty && hasTurn !== true;
  }

  #call<V extends Verb>(
    verb: V,
    request: RequestOf<V>,
    limited: OwnCallOptions,
  ): Promise<ResponseOf<V>> {
    // A request id or a signal governs the retries of one call, so that call is sent alone.
    if (verb === "queue.push" && (limited.requestId ?? limited.signal) === undefined) {
      const push = request as RequestOf<"queue.push">;
      if (this.#pushBatches.accepts(push))
        return this.#pushBatches.add(push).catch(throwWithCallerStack) as Promise<ResponseOf<V>>;
    }
    this.#pushBatches.flush();
    const response = this.#send(verb, request, limited);
    if (verb !== "queue.pop" && verb !== "session.take") return response;
    // A closing channel still gets responses, but the node then takes this work back.
    return response.then((taken) => (this.#isClosed ? Promise.reject(channelClosed()) : taken));
  }

  #send<V extends Verb>(
    verb: V,
    request: RequestOf<V>,
    limited: OwnCallOptions,
  ): Promise<ResponseOf<V>> {
    const row = verbs[verb];
    let sent = request;
    const waitMs = "waitMs" in request ? request.waitMs : 0;
    let attempt = (options: CallOptions) => this.channel.call(verb, sent, options);
    if (limited.requestId !== undefined) attempt = this.#comparingGiven(attempt, request);
    // A run's id chooses its partition. For a session without a tag, the request id does.
    if (limited.hasRandomId === true || (row.traits.partition === "tag" && !("tag" in request)))
      return this.#once(attempt, noTargets, limited, waitMs, () => {
        if ("id" in request) sent = { ...request, id: randomUuid(this.random) };
      });
    if (takesRequestId(verb)) {
      const targets = this.#targetsOf([{ verb, request } as AnyRequest], limited);
      return this.#once(attempt, targets, limited, waitMs);
    }
    if (row.kind === "read")
      return "document" in request
        ? this.#readDocument(request.document, attempt, limited)
        : this.read(attempt, limited, waitMs);
    if ("requestId" in row.request) return this.#change({ verb, request } as Change, limited);
    return this.retried(attempt, limited, waitMs);
  }

  /** As {@link retried}, for a request that changes nothing: it never ends as UNKNOWNOUTCOME. */
  read<T>(
    attempt: (options: CallOptions) => Promise<T>,
    { signal }: CallLimits = noLimits,
    waitMs = 0,
  ): Promise<T> {
    const endMs = this.#endMs(waitMs);
    return attempt({ signal }).catch((error: unknown) => {
      const again = (): Promise<T> =>
        attempt({ signal, untilMs: endMs }).catch((later: unknown) => {
          throw readError(later);
        });
      return this.#again(again, readError(error), { signal, endMs, mayTry: isTriedAgain });
    });
  }

  /** On a connection, a read sees the earlier changes. So it must not overtake those that wait. */
  async #readDocument<T>(
    name: string,
    attempt: (options: CallOptions) => Promise<T>,
    limited: CallLimits,
  ): Promise<T> {
    const { lines } = this.#turns;
    const target = documentTarget(name);
    if (this.channel.isUnreliable !== true && lines.isAdvancingAt(target)) {
      const lined = lines.join([target]);
      try {
        await lined.turn(limited.signal);
      } finally {
        lined.leave();
      }
    }
    return this.read(attempt, limited);
  }

  /** Makes attempts until one succeeds or `mayTry` rejects its error. Adds no request id. */
  retried<T>(
    attempt: (options: CallOptions) => Promise<T>,
    { signal }: CallLimits = noLimits,
    waitMs = 0,
    mayTry = isTriedAgain,
  ): Promise<T> {
    const endMs = this.#endMs(waitMs);
    return attempt({ signal }).catch((error: unknown) =>
      this.#again(() => attempt({ signal, untilMs: endMs }), error, { signal, endMs, mayTry }),
    );
  }

  /** Sends several requests as one atomic group; see {@link Channel.atomic}. */
  async atomic(
    given: readonly AnyRequest[],
    limited: OwnCallOptions = noLimits,
  ): Promise<readonly unknown[]> {
    const requests = given.map(givenPair);
    if (this.#mayFollowUnready(limited)) {
      const targets = targetsOfAll(requests);
      if (this.unready.hasAny(targets))
        return this.unready.inTurn(targets, requests, limited, (all, turn) =>
          this.#sendAtomic(all, turn),
        );
    }
    return await this.#sendAtomic(requests, limited);
  }

  #sendAtomic(requests: readonly AnyRequest[], limited: OwnCallOptions) {
    this.#pushBatches.flush();
    const targets = this.#targetsOf(requests, limited);
    let attempt = (options: CallOptions) => this.channel.atomic(requests, options);
    if (limited.requestId !== undefined) attempt = this.#comparingGiven(attempt, requests);
    return this.#once(attempt, targets, limited);
  }

  /** Lets the node recognize a repeat whose defaults differ. That needs the newest feature level. */
  #comparingGiven<T>(
    attempt: (options: CallOptions) => Promise<T>,
    request: object,
  ): (options: CallOptions) => Promise<T> {
    const idOf = this.channel.level === maxLevel ? idWithGivenValues(request) : undefined;
    if (idOf === undefined) return attempt;
    return (options) => attempt({ ...options, requestId: idOf(must(options.requestId)) });
  }

  /** As {@link atomic}, for one part of a `pushEach`, which has a span of its own kind. */
  pushPart(pushes: readonly AnyRequest[], limited: TurnOptions): Promise<readonly unknown[]> {
    return this.atomic(pushes, limited);
  }

  /** As {@link Channel.insert}. It is never retried: only the caller can repeat a transaction. */
  async insert(
    tx: SqlTransaction,
    given: AnyRequest,
    settings: QueueSettings = {},
  ): Promise<InboxReceipt> {
    if (this.channel.insert === undefined) throw noInbox();
    const asked = givenPair(given);
    await this.#pushLimits.check(asked, settings);
    const id = randomUuid(this.random);
    await this.channel.insert({ tx, rows: [{ asked, id }] });
    if (asked.verb === "queue.push" && asked.request.key !== undefined)
      this.#keyedInInbox.add(slotOfName(asked.request.queue));
    return { inboxId: id };
  }

  /** As {@link insert}, for checked pushes. Each gets its own row. */
  async insertEach(
    tx: SqlTransaction,
    requests: readonly RequestOf<"queue.push">[],
    settings: QueueSettings,
  ): Promise<InboxReceipt[]> {
    if (this.channel.insert === undefined) throw noInbox();
    await this.#pushLimits.checkEach(requests, settings);
    const rows = requests.map((request) => ({
      asked: { verb: "queue.push", request } as const,
      id: randomUuid(this.random),
    }));
    await this.channel.insert({ tx, rows });
    for (const { queue, key } of requests)
      if (key !== undefined) this.#keyedInInbox.add(slotOfName(queue));
    return rows.map(({ id }) => ({ inboxId: id }));
  }

  /** As {@link call}, for a task that may still be in the inbox. A lookup by key waits for that. */
  async callOnTask<V extends "queue.cancel" | "queue.move">(
    verb: V,
    request: RequestOf<V>,
    limited: WriteOptions,
  ): Promise<ResponseOf<V>> {
    const { queue, key } = request;
    if (key === undefined || !this.#keyedInInbox.has(slotOfName(queue)))
      return this.call(verb, request, limited);
    const send = async (_: unknown, turn: TurnOptions): Promise<ResponseOf<V>> => {
      await this.call("queue.task", { queue, key }, { signal: limited.signal }).catch(
        (error: unknown) => {
          // The write itself reports a missing task or queue.
          if (isTriedAgain(error)) throw error;
        },
      );
      return this.call(verb, request, turn);
    };
    const targets = targetsOf({ verb, request } as AnyRequest);
    return this.unready.inTurn(targets, undefined, limited, send, () => true);
  }

  /**
   * Closes the channel. Calls that wait for their next attempt fail at once. Writes that only wait
   * for their turn get as long to be sent as those in flight get for their responses.
   */
  async close(): Promise<void> {
    this.#pushBatches.flush();
    const isSending = (): boolean => !this.unready.isEmpty || this.#turns.lines.isAdvancing;
    if (isSending()) await delayInTicks(this.clock, limits.clientCloseWaitMs, isSending);
    this.#isClosed = true;
    this.stopWait.close();
    this.declarations.close();
    for (const wake of this.#wakers) wake();
    return this.channel.close();
  }

  /** Ends the pauses between attempts. */
  retryNow(): void {
    this.channel.reconnectNow?.();
    for (const wake of this.#wakers) wake();
  }

  /**
   * Retries a write under one id. A write without an id is retried only if it had no effect. With
   * `relocate` any partition will do, so a write that one refuses starts over with a new id.
   */
  async #once<T>(
    attempt: (options: CallOptions) => Promise<T>,
    targets: readonly Target[],
    limited: OwnCallOptions,
    waitMs = 0,
    relocate?: () => void,
  ): Promise<T> {
    const { requestId, signal, fullWait } = limited;
    if (requestId !== undefined) checkRequestId(requestId);
    signal?.throwIfAborted();
    const idInDoubt = fullWait?.idInDoubt;
    // An id in doubt is older than those of the writes before it, so later ones cannot rely on it.
    const isAlone = idInDoubt !== undefined || this.#writeIds.cannotOrder(requestId);
    const write = this.#begin(targets, isAlone, limited, waitMs);
    let id = noId;
    let hasSucceeded = false;
    try {
      const hasWaited = !this.#turns.maybeAdmit(write);
      if (hasWaited) await this.#turns.wait(write);
      id = idInDoubt ?? this.#writeIds.create(requestId, write.lined);
      if (fullWait !== undefined) fullWait.idInDoubt = undefined;
      const sentId = this.#writeIds.beginAttempt(id, write.lined);
      let response: T;
      try {
        if (idInDoubt !== undefined && !this.#writeIds.isKnown(id)) throw idTooOld();
        const untilMs = hasWaited ? this.#attemptEndMs(write, waitMs) : undefined;
        response = await attempt({ requestId: sentId, signal, untilMs });
      } catch (error) {
        const maybeDone = idInDoubt !== undefined;
        const failed = { write, id, maybeDone, waitMs, relocate };
        response = await this.#resend(attempt, error, failed);
      }
      hasSucceeded = true;
      this.stopWait.answered();
      return response;
    } catch (error) {
      if (fullWait && hasCode(error, "UNKNOWNOUTCOME") && isNodeFull(error))
        fullWait.idInDoubt = id;
      throw requestId !== undefined && this.#writeIds.isKnown(id) ? repeatable(error) : error;
    } finally {
      if (fullWait?.idInDoubt !== id) this.#writeIds.settle(id);
      this.#turns.end(write, hasSucceeded);
    }
  }

  /** Continues {@link #once} after its first attempt has failed. */
  #resend<T>(
    attempt: (options: CallOptions) => Promise<T>,
    error: unknown,
    { write, id, maybeDone, waitMs, relocate }: FailedWrite,
  ): Promise<T> {
    const { signal, endMs } = write;
    let lacksQuorum = false;
    const mayTry = (last: unknown): last is TrubaError => {
      maybeDone ||= last instanceof TrubaError && last.code === "UNKNOWNOUTCOME";
      lacksQuorum = last instanceof TrubaError && last.code === "NOQUORUM";
      // The first refusal makes the channel ask whether its node is ready.
      if (lacksQuorum && last !== error && this.#turns.crowdsOutOthers) return false;
      return isTriedAgain(last) && !(maybeDone && !this.#writeIds.isKnown(id));
    };
    const again = (): Promise<T> => {
      // Over HTTP, a browser or proxy may have sent the write more than once.
      const hadNoEffect = lacksQuorum && !maybeDone && this.channel.isUnreliable !== true;
      if (relocate !== undefined && id.number > 0 && hadNoEffect) {
        this.#writeIds.renew(id);
        relocate();
      }
      const sentId = this.#writeIds.beginAttempt(id, write.lined);
      return attempt({ requestId: sentId, signal, untilMs: this.#attemptEndMs(write, waitMs) });
    };
    return this.#again(again, error, { signal, endMs, write, mayTry, maybeDone });
  }

  /** The targets of the requests, or none if they need no line. */
  #targetsOf(requests: readonly AnyRequest[], { requestId }: WriteOptions): readonly Target[] {
    const { isLossless, isUnreliable } = this.channel;
    // Such a node applies writes as they come, and has only one reason to refuse some for a moment.
    if (isLossless === true && this.#turns.isIdle && !this.#writeIds.cannotOrder(requestId))
      return noTargets;
    return targetsOfAll(requests, isUnreliable);
  }

  /** With `isAlone`, the write waits for the earlier ones to end, and later ones wait for it. */
  #begin(
    targets: readonly Target[],
    isAlone: boolean,
    { signal, extraMs = 0, writesCount = 1 }: OwnCallOptions,
    waitMs = 0,
  ): PendingWrite {
    const lined = this.#turns.lines.join(targets, isAlone ? 0 : limits.earlierWritesMaxCount);
    const maxMs = this.#timeoutMs + waitMs + extraMs;
    const endMs = this.clock.monotonicMs() + maxMs;
    return { lined, signal, writesCount, maxMs, endMs, isCounted: false };
  }

  #attemptEndMs({ endMs }: PendingWrite, waitMs: number): number {
    return Math.min(endMs, this.#endMs(waitMs));
  }

  /**
   * As {@link #once}, for a document change, whose id is stored in the history. So the library adds
   * one only where responses get lost in ordinary use.
   *
   * A node does not check the order of changes. So a change with an id, which is resent after a
   * lost response, is sent alone. Others are retried only if no later change has been accepted.
   */
  async #change({ verb, request }: Change, limited: CallLimits): Promise<Accepted> {
    const { channel, clock } = this;
    const { signal } = limited;
    if (request.requestId !== undefined) checkRequestId(request.requestId);
    let attempt = (options: CallOptions) => channel.call(verb, request, options);
    if (request.dryRun === true) return this.#readDocument(request.document, attempt, limited);
    signal?.throwIfAborted();
    const needsId = channel.expectsRestarts ?? (verb === "doc.patch" && channel.isUnreliable);
    const hasId = request.requestId !== undefined || needsId === true;
    const isAlone = hasId || channel.isUnreliable === true;
    const write = this.#begin([documentTarget(request.document)], isAlone, limited);
    let number = 0;
    let hasSucceeded = false;
    try {
      if (!this.#turns.maybeAdmit(write)) await this.#turns.wait(write);
      if (hasId) {
        const requestId = request.requestId ?? this.#ids.next();
        if (request.requestId === undefined) number = this.#ids.last;
        const change = { ...request, requestId };
        attempt = changeAttempts({ channel, clock, verb, change, isRefusal });
      }
      const send = (): Promise<Accepted> => {
        write.lined.sent();
        return attempt({ signal, untilMs: write.endMs });
      };
      const mayTry = (error: unknown): error is TrubaError =>
        hasId ? isTriedAgain(error) : isRefusal(error) && !write.lined.isOvertaken;
      const accepted = await send().catch((error: unknown) =>
        this.#again(send, error, { signal, endMs: write.endMs, write, mayTry }),
      );
      hasSucceeded = true;
      return accepted;
    } finally {
      if (number > 0) this.#ids.settle(number);
      this.#turns.end(write, hasSucceeded);
    }
  }

  /** The deadline of a call that begins now and may block for `waitMs`. */
  #endMs(waitMs: number): number {
    return this.clock.monotonicMs() + this.#timeoutMs + waitMs;
  }

  /**
   * Repeats the write of finished work for as long as the node is full. `onFull` is called at each
   * refusal, and may throw to give up. `write` must pass `fullWait` to its call, unless it is safe
   * to apply twice.
   */
  async whileFull<T>(
    write: (fullWait: FullNodeWait) => Promise<T>,
    onFull: (error: unknown, tries: number) => void,
    limited?: CallLimits,
  ): Promise<T> {
    const fullWait: FullNodeWait = { idInDoubt: undefined };
    let refusal: unknown;
    try {
      for (let tries = 1; ; tries++) {
        try {
          return await write(fullWait);
        } catch (error) {
          if (!isNodeFull(error)) throw error;
          refusal = error;
        }
        onFull(lastRejection(refusal), tries);
        await this.pause(limits.fullNodeRetryMs, limited?.signal);
      }
    } catch (error) {
      if (fullWait.idInDoubt !== undefined) this.#writeIds.settle(fullWait.idInDoubt);
      if (error === lastRejection(refusal)) throw refusal;
      throw fullWait.idInDoubt && error instanceof TrubaError ? unknownOutcome(error) : error;
    }
  }

  /** Resolves when the writes of finished work that are now in flight have ended. */
  resultsWritten(): Promise<unknown> {
    return Promise.allSettled(this.#resultWrites);
  }

  /** Marks a write of finished work, for which closing the database waits. Returns `write`. */
  trackResult<T>(write: Promise<T>): Promise<T> {
    const forget = (): void => void this.#resultWrites.delete(write);
    this.#resultWrites.add(write);
    write.then(forget, forget);
    return write;
  }

  /** The delay after `attempts` failures, the last of which was `error`. */
  waitMs(attempts: number, error: TrubaError | undefined): number {
    return Math.max(this.#backoff.delayMs(attempts), error?.retryAfterMs ?? 0);
  }

  /** Waits before another attempt, and keeps the process alive meanwhile. */
  async pause(ms: number, signal: AbortSignal | undefined): Promise<void> {
    this.#hold?.acquire();
    await pause(this.clock, ms, signal, this.#wakers).finally(() => this.#hold?.release());
  }

  async #again<T>(
    attempt: () => Promise<T>,
    first: unknown,
    { signal, endMs, write, mayTry, maybeDone = false }: RetryBounds,
  ): Promise<T> {
    let last = first;
    for (let attempts = 1; ; attempts++) {
      maybeDone ||= last instanceof TrubaError && last.code === "UNKNOWNOUTCOME";
      // The errors of a node in this process have passed no decoder.
      if (last instanceof TrubaError) last.message = withLibraryAdvice(last.code, last.message);
      if (write && (isTriedAgain(last) || mayTry(last))) write.lined.failed(last, write.endMs);
      if (!mayTry(last))
        throw withCallerStack(
          maybeDone && leavesOutcomeUnknown(last) ? unknownOutcome(last) : last,
        );
      // Only the first write of a line backs off. The others wait for it.
      const backsOff = write?.lined.hasFollowed !== true;
      const waitMs = backsOff ? this.waitMs(attempts, last) : 0;
      if (this.clock.monotonicMs() + waitMs >= (write?.endMs ?? endMs))
        throw withCallerStack(maybeDone ? unknownOutcome(last) : last);
      this.#hold?.acquire();
      try {
        if (backsOff && !this.#isClosed) await pause(this.clock, waitMs, signal, this.#wakers);
        if (write && !this.#turns.maybeAdmit(write)) await this.#turns.wait(write);
        if (this.#isClosed) throw channelClosed();
        // The machine may have slept meanwhile.
        if (mayTry(last)) return await attempt();
      } catch (error) {
        last = error;
      } finally {
        this.#hold?.release();
      }
    }
  }
}

/**
 * The error was made where its response was read, so its stack shows only a socket or the node's
 * loop. A stack that is taken here has the functions that await the call. Some browsers lack
 * `captureStackTrace`.
 */
function withCallerStack(error: unknown): unknown {
  if (error instanceof TrubaError) Error.captureStackTrace?.(error, withCallerStack);
  return error;
}

function throwWithCallerStack(error: unknown): never {
  throw withCallerStack(error);
}

/** Whether a plain retry may succeed. A write must keep its request id. */
export function isTriedAgain(error: unknown): error is TrubaError {
  if (!(error instanceof TrubaError) || isFinalStop(error.cause)) return false;
  return error.code === "UNKNOWNOUTCOME" || (error.retryable && !leftToTheCaller.has(error.code));
}

/** Whether a write failed because its value can never be stored. */
export function isUnstorable(error: unknown): boolean {
  if (!(error instanceof TrubaError)) return true;
  return invalid.has(refusedCode(error));
}

/**
 * Whether a write was refused for lack of disk, memory, or capacity for request ids. If the error
 * is UNKNOWNOUTCOME, an earlier attempt may have taken effect.
 */
export function isNodeFull(error: unknown): boolean {
  const last = lastRejection(error);
  const code = last instanceof TrubaError ? refusedCode(last) : undefined;
  return code === "DISKFULL" || code === "MEMORYFULL" || code === "OVERLOADED";
}

/** As {@link isNodeFull}, for the disk alone. */
export function isDiskFull(error: unknown): error is TrubaError {
  return hasCode(lastRejection(error), "DISKFULL");
}

/** The error's code; for an atomic group, the code of the operation that failed. */
export function refusedCode(error: TrubaError): string | undefined {
  return error.code === "EXECABORT" ? (error.cause as GroupRefusal | undefined)?.code : error.code;
}

const invalid: ReadonlySet<unknown> = new Set(["BADVALUE", "TOOLARGE", "SESSIONTOOLONG"]);

/** The change may have been applied: a node may stop while the change waits to become final. */
const openOutcomes: ReadonlySet<ErrorCode> = new Set(["UNKNOWNOUTCOME", "STOPPED"]);

/** Whether this attempt had no effect and a retry may succeed. */
function isRefusal(error: unknown): error is TrubaError {
  return isTriedAgain(error) && !openOutcomes.has(error.code);
}

function isWrite(verb: Verb): boolean {
  return takesRequestId(verb) || verb === "doc.put" || verb === "doc.patch";
}

/** Whether a verb is a write that needs a request id. A check is safe to repeat without one. */
export function takesRequestId(verb: Verb): boolean {
  const { kind, traits } = verbs[verb];
  return (kind === "write" || kind === "admin") && traits.effect !== "none";
}
