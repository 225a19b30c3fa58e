/**
 * Retries transient failures with back-off, for a limited time (P8). A write keeps one request id
 * over all attempts, so it takes effect once (P3). An unknown outcome is reported as unknown, even
 * if the last attempt failed with another error (P7).
 */
import { offAbort, onAbort } from "../base/abort.ts";
import { type Feature, supports } from "../base/feature-level.ts";
import { present } from "../base/present.ts";
import type { Clock } from "../base/time/clock.ts";
import { consoleLogger } from "../base/console-logger.ts";
import { type ErrorCode, hasCode, TrubaError } from "../base/errors.ts";
import { Fifo } from "../base/fifo.ts";
import { limits } from "../base/limits.ts";
import { type Logger, unfailingLogger } from "../base/logger.ts";
import type { ProcessHold } from "../base/time/process-hold.ts";
import { type Random, randomUuid } from "../base/random.ts";
import type { Accepted } from "../protocol/documents.ts";
import { reasonOf } from "../protocol/reason.ts";
import type { QueueSettings } from "../protocol/results/queue-results.ts";
import type { AnyRequest, RequestOf, ResponseOf, Verb } from "../protocol/verbs/requests.ts";
import { stackOf } from "../protocol/stack.ts";
import { verbs } from "../protocol/verbs/verbs.ts";
import { pause } from "../base/time/pause.ts";
import { Backoff } from "./backoff.ts";
import {
  type CallOptions,
  type Channel,
  channelClosed,
  type GroupRefusal,
} from "../protocol/channel.ts";
import type { ConsoleOptions, MountedConsole } from "./console-options.ts";
import { type Change, changeAttempts } from "./documents/retried-change.ts";
import { givenPair, givenRequest } from "./given-request.ts";
import { Isolation } from "./isolation.ts";
import { withLibraryAdvice } from "./library-advice.ts";
import { withUpgradeAdvice } from "./older-server.ts";
import type { NamesOf } from "./options.ts";
import { checkRequestId, repeatMaxMs, RequestIds } from "./request-ids.ts";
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
import { RunIds } from "./workflows/run-ids.ts";

/** Options that limit one call. */
export interface CallLimits {
  /** Rejects the call with the signal's reason. A sent request may still take effect. */
  readonly signal?: AbortSignal | undefined;
}

/** Options of a call that writes. */
export interface WriteOptions extends CallLimits {
  /**
   * Makes the write take effect once across calls and processes: a repeat within ten minutes
   * returns the first response. 1 to 64 printable characters without spaces, ideally a UUID.
   * Without it, each call takes effect once, however often the library resends it.
   */
  readonly requestId?: string | undefined;
}

/** Options of the library's own calls. */
interface OwnCallOptions extends WriteOptions {
  readonly fullWait?: FullNodeWait | undefined;
  readonly hasRandomId?: boolean;
  /** How long a write is retried beyond the client's `timeout`. */
  readonly extraMs?: number;
  /** How many writes of the program the request holds. Default 1. */
  readonly writesCount?: number;
}

/** The request id of a write, and when its first attempt was sent. */
interface WriteId {
  requestId: string | undefined;
  /** Its number in {@link RequestIds}, or 0. */
  number: number;
  readonly sentMs: number;
  readonly sentLogMs: number;
}

/** Links the calls that repeat one write while the node is full. */
export interface FullNodeWait {
  /** Set if an attempt got no response. The next call keeps this id, so it takes effect once. */
  idInDoubt?: WriteId | undefined;
}

/** Options of `queues`, `schedules` and `documents`. */
export interface ListOptions extends CallLimits {
  /** List only names after this one. */
  readonly after?: string;
  /** The maximum number of names, 1 to 1,000. Default 100. */
  readonly count?: number;
}

export const limitNames: NamesOf<CallLimits> = { signal: true };
export const writeNames: NamesOf<WriteOptions> = { ...limitNames, requestId: true };
export const listNames: NamesOf<ListOptions> = { after: true, count: true, ...limitNames };

const noLimits: CallLimits = {};
const noId: WriteId = { requestId: undefined, number: 0, sentMs: 0, sentLogMs: 0 };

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
  /** By the monotonic clock. */
  readonly endMs: number;
  readonly mayTry: (error: unknown) => error is TrubaError;
  /** Whether an attempt of an earlier call may have taken effect. */
  readonly maybeDone?: boolean;
}

/** A write that waits for its turn. */
interface WaitingWrite {
  readonly sinceMs: number;
  readonly writesCount: number;
  /**
   * Starts the write. Returns false if it was aborted, so that the next write can start instead.
   */
  begin(): boolean;
  refuse(error: Error): void;
}

/** The clock, randomness and other dependencies of a client. */
export interface ClientWorld {
  readonly clock: Clock;
  readonly random: Random;
  readonly hold?: ProcessHold | undefined;
  /** Default: the console. */
  readonly logger?: Logger | undefined;
  /** Implements `Truba.console`. Absent in browsers. */
  readonly mountConsole?: (options?: ConsoleOptions) => MountedConsole;
}

export class Caller {
  readonly channel: Channel;
  readonly clock: Clock;
  readonly random: Random;
  /** Receives errors that belong to no call. */
  readonly logger: Logger;
  readonly stalls: Stalls;
  readonly stopWait: StopWait;
  readonly isolation: Isolation;
  readonly runIds: RunIds;
  readonly #timeoutMs: number;
  readonly #pushLimits: PushLimits;
  readonly #pushBatches = new PushBatches({
    supportsBatches: () => this.supports("pushBatches"),
    sendOne: (push) => this.#send("queue.push", push, noLimits),
    sendBatch: (batch) =>
      this.#send("queue.pushbatch", batch, { writesCount: batch.payloads.length }),
  });
  /** The queues to which this client has pushed a key in an SQL transaction. */
  readonly #keyedInInbox = new Set<string>();
  readonly #ids: RequestIds;
  readonly #backoff: Backoff;
  /** Writes in flight. Further writes queue up, so a bulk load runs completely and in order. */
  #writes = 0;
  readonly #waiting = new Fifo<WaitingWrite>();
  /** Keeps the process alive between attempts, when no connection does. */
  readonly #hold: ProcessHold | undefined;
  /** The writes of {@link trackResult} that are in flight. */
  readonly #resultWrites = new Set<Promise<unknown>>();
  /** Each ends the pause of one call between two attempts. */
  readonly #wakers = new Set<() => void>();
  readonly #warnings = new Set<string>();
  #isClosed = false;

  constructor(parts: ClientWorld & { channel: Channel; timeoutMs: number }) {
    this.channel = parts.channel;
    this.clock = parts.clock;
    this.random = parts.random;
    this.logger = unfailingLogger(parts.logger ?? consoleLogger);
    this.stalls = new Stalls(parts.clock);
    this.stopWait = new StopWait(parts.clock, parts.channel, () => this.retryNow());
    this.isolation = new Isolation(parts.clock, this.logger);
    this.runIds = new RunIds(parts.random);
    this.#timeoutMs = parts.timeoutMs;
    this.#hold = parts.hold;
    this.#pushLimits = new PushLimits(parts);
    this.#ids = new RequestIds(parts.random);
    this.#backoff = new Backoff(parts.random, limits.clientRetryMinMs, limits.clientRetryMaxMs);
  }

  /** Where the cluster lacks a feature, the library behaves like the release before it. */
  supports(feature: Feature): boolean {
    return supports(this.channel.level, feature);
  }

  warnOnce(text: string): void {
    if (!this.#warnings.has(text)) this.logger.warn({}, text);
    this.#warnings.add(text);
  }

  /** The fields of a request that describe a thrown value. */
  failureOf(thrown: unknown): { readonly reason: string; readonly stack?: string } {
    const stack = this.supports("errorStacks") ? stackOf(thrown) : undefined;
    return { reason: reasonOf(thrown), ...present({ stack }) };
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
    const attempt = (options: CallOptions) => {
      const answer = this.channel.call(verb, sent, options);
      return withUpgradeAdvice(answer, this.channel, [{ verb, request } as AnyRequest]);
    };
    // A run's id chooses its partition. For a session without a tag, the request id does.
    if (limited.hasRandomId === true || (row.traits.partition === "tag" && !("tag" in request)))
      return this.#once(attempt, limited, waitMs, () => {
        if ("id" in request) sent = { ...request, id: randomUuid(this.random) };
      });
    if (takesRequestId(verb)) return this.#once(attempt, limited, waitMs);
    if (row.kind === "read") return this.read(attempt, limited, waitMs);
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
    this.#pushBatches.flush();
    const answer = this.#once((options) => this.channel.atomic(requests, options), limited);
    return await withUpgradeAdvice(answer, this.channel, requests);
  }

  /** As {@link atomic}, for one part of a `pushEach`, which has a span of its own kind. */
  pushPart(pushes: readonly AnyRequest[], limited: WriteOptions): Promise<readonly unknown[]> {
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
      this.#keyedInInbox.add(asked.request.queue);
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
    for (const { queue, key } of requests) if (key !== undefined) this.#keyedInInbox.add(queue);
    return rows.map(({ id }) => ({ inboxId: id }));
  }

  /** As {@link call}, for a task that may still be in the inbox. A lookup by key waits for that. */
  async callOnTask<V extends "queue.cancel" | "queue.move">(
    verb: V,
    request: RequestOf<V>,
    limited: WriteOptions,
  ): Promise<ResponseOf<V>> {
    const { queue, key } = request;
    if (key !== undefined && this.#keyedInInbox.has(queue))
      await this.call("queue.task", { queue, key }, { signal: limited.signal }).catch(
        (error: unknown) => {
          // The write itself reports a missing task or queue.
          if (isTriedAgain(error)) throw error;
        },
      );
    return this.call(verb, request, limited);
  }

  /** Closes the channel. Calls that wait for their next attempt fail at once. */
  close(): Promise<void> {
    this.#pushBatches.flush();
    this.#isClosed = true;
    this.stopWait.close();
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
    { requestId, signal, extraMs = 0, writesCount = 1, fullWait }: OwnCallOptions,
    waitMs = 0,
    relocate?: () => void,
  ): Promise<T> {
    if (requestId !== undefined) checkRequestId(requestId);
    signal?.throwIfAborted();
    if (this.#writes < limits.clientWritesMaxCount) this.#writes += writesCount;
    else await this.#turn(signal, writesCount);
    let maybeDone = fullWait?.idInDoubt !== undefined;
    const id = fullWait?.idInDoubt ?? this.#newId(requestId);
    if (fullWait !== undefined) fullWait.idInDoubt = undefined;
    const endMs = this.#endMs(waitMs) + extraMs;
    try {
      if (maybeDone && !this.#isKnown(id)) throw idTooOld();
      return this.#answered(await attempt({ requestId: id.requestId, signal }));
    } catch (error) {
      let lacksQuorum = false;
      const mayTry = (last: unknown): last is TrubaError => {
        maybeDone ||= last instanceof TrubaError && last.code === "UNKNOWNOUTCOME";
        lacksQuorum = last instanceof TrubaError && last.code === "NOQUORUM";
        // The first refusal makes the channel ask whether its node is ready.
        if (lacksQuorum && last !== error && this.#crowdsOutOthers) return false;
        return isTriedAgain(last) && !(maybeDone && !this.#isKnown(id));
      };
      const again = (): Promise<T> => {
        // Over HTTP, a browser or proxy may have sent the write more than once.
        const hadNoEffect = lacksQuorum && !maybeDone && this.channel.isUnreliable !== true;
        if (relocate !== undefined && id.number > 0 && hadNoEffect) {
          this.#settle(id);
          id.requestId = this.#ids.next();
          id.number = this.#ids.last;
          relocate();
        }
        const untilMs = Math.min(endMs, this.#endMs(waitMs));
        return attempt({ requestId: id.requestId, signal, untilMs });
      };
      try {
        const bounds = { signal, endMs, mayTry, maybeDone };
        return this.#answered(await this.#again(again, error, bounds));
      } catch (last) {
        if (this.clock.monotonicMs() >= endMs) this.#refuseOverdue();
        if (fullWait && hasCode(last, "UNKNOWNOUTCOME") && isNodeFull(last))
          fullWait.idInDoubt = id;
        throw requestId !== undefined && this.#isKnown(id) ? repeatable(last) : last;
      }
    } finally {
      if (fullWait?.idInDoubt !== id) this.#settle(id);
      this.#leave(writesCount);
    }
  }

  #newId(given: string | undefined): WriteId {
    if (given === undefined && this.channel.isLossless === true) return noId;
    return {
      requestId: given ?? this.#ids.next(),
      number: given === undefined ? this.#ids.last : 0,
      sentMs: this.clock.wallMs(),
      sentLogMs: this.channel.serverNowMs(),
    };
  }

  /** Whether the node would recognize a repeat of this write. */
  #isKnown({ requestId, sentMs, sentLogMs }: WriteId): boolean {
    // A node of version 0.3.0 expires ids by log time, which jumps if its clock is set forward.
    return (
      requestId !== undefined &&
      this.clock.wallMs() - sentMs <= repeatMaxMs &&
      this.channel.serverNowMs() - sentLogMs <= repeatMaxMs
    );
  }

  #settle({ number }: WriteId): void {
    if (number > 0) this.#ids.settle(number);
  }

  #answered<T>(response: T): T {
    this.stopWait.answered();
    return response;
  }

  /**
   * As {@link #once}, for a document change, whose id is stored in the history. So the library adds
   * one only where responses get lost in ordinary use.
   */
  async #change({ verb, request }: Change, limited: CallLimits): Promise<Accepted> {
    const { channel, clock } = this;
    if (request.requestId !== undefined) checkRequestId(request.requestId);
    const attempt = (options: CallOptions) => channel.call(verb, request, options);
    if (request.dryRun === true) return this.read(attempt, limited);
    limited.signal?.throwIfAborted();
    if (this.#writes < limits.clientWritesMaxCount) this.#writes++;
    else await this.#turn(limited.signal);
    const needsId = channel.expectsRestarts ?? (verb === "doc.patch" && channel.isUnreliable);
    const addsId = request.requestId === undefined && needsId === true;
    const requestId = addsId ? this.#ids.next() : request.requestId;
    const number = this.#ids.last;
    const endMs = this.#endMs(0);
    try {
      if (requestId === undefined) return await this.retried(attempt, limited, 0, isRefusal);
      const parts = { channel, clock, verb, change: { ...request, requestId }, isRefusal };
      return await this.retried(changeAttempts(parts), limited);
    } catch (error) {
      if (this.clock.monotonicMs() >= endMs) this.#refuseOverdue();
      throw error;
    } finally {
      if (addsId) this.#ids.settle(number);
      this.#leave();
    }
  }

  /** Retries for a partition without a majority must leave capacity for the other partitions. */
  get #crowdsOutOthers(): boolean {
    return this.channel.isNodeReady === true && this.#writes > limits.clientWritesMaxCount / 2;
  }

  /** Resolves when a write may begin. Rejects with the signal's reason as soon as it aborts. */
  #turn(signal: AbortSignal | undefined, writesCount = 1): Promise<void> {
    return new Promise((resolve, reject) => {
      const stop = (): void => reject(signal?.reason as Error);
      onAbort(signal, stop);
      this.#waiting.push({
        sinceMs: this.clock.monotonicMs(),
        writesCount,
        begin: () => {
          offAbort(signal, stop);
          resolve();
          return signal?.aborted !== true;
        },
        refuse: (error) => {
          offAbort(signal, stop);
          reject(error);
        },
      });
    });
  }

  /**
   * After a write timed out, rejects the writes that have been queued for over half the timeout,
   * since they would time out too.
   */
  #refuseOverdue(): void {
    const beforeMs = this.clock.monotonicMs() - this.#timeoutMs / 2;
    const text = `not sent: earlier writes got no response within ${this.#timeoutMs} ms`;
    let cause: string | undefined;
    for (;;) {
      const next = this.#waiting.first;
      if (next === undefined || next.sinceMs > beforeMs) return;
      this.#waiting.shift();
      cause ??= this.channel.explainSilence?.() ?? "";
      next.refuse(new TrubaError("NOCONNECTION", text + cause));
    }
  }

  /** The deadline of a call that begins now and may block for `waitMs`. */
  #endMs(waitMs: number): number {
    return this.clock.monotonicMs() + this.#timeoutMs + waitMs;
  }

  /** Lets the oldest queued writes start in place of finished ones. */
  #leave(writesCount = 1): void {
    this.#writes -= writesCount;
    while (this.#writes < limits.clientWritesMaxCount) {
      const next = this.#waiting.shift();
      if (next === undefined) return;
      if (next.begin()) this.#writes += next.writesCount;
    }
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
      if (fullWait.idInDoubt !== undefined) this.#settle(fullWait.idInDoubt);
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
    { signal, endMs, mayTry, maybeDone = false }: RetryBounds,
  ): Promise<T> {
    let last = first;
    for (let attempts = 1; ; attempts++) {
      maybeDone ||= last instanceof TrubaError && last.code === "UNKNOWNOUTCOME";
      // The errors of a node in this process have passed no decoder.
      if (last instanceof TrubaError) last.message = withLibraryAdvice(last.code, last.message);
      if (!mayTry(last))
        throw withCallerStack(
          maybeDone && leavesOutcomeUnknown(last) ? unknownOutcome(last) : last,
        );
      const waitMs = this.waitMs(attempts, last);
      if (this.clock.monotonicMs() + waitMs >= endMs)
        throw withCallerStack(maybeDone ? unknownOutcome(last) : last);
      this.#hold?.acquire();
      try {
        if (!this.#isClosed) await pause(this.clock, waitMs, signal, this.#wakers);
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

/** The change may have been applied: version 0.3.0 reports STOPPED if it is not final yet. */
const openOutcomes: ReadonlySet<ErrorCode> = new Set(["UNKNOWNOUTCOME", "STOPPED"]);

/** Whether this attempt had no effect and a retry may succeed. */
function isRefusal(error: unknown): error is TrubaError {
  return isTriedAgain(error) && !openOutcomes.has(error.code);
}

/** Whether a verb is a write that needs a request id. A check is safe to repeat without one. */
export function takesRequestId(verb: Verb): boolean {
  const { kind, traits } = verbs[verb];
  return (kind === "write" || kind === "admin") && traits.effect !== "none";
}
