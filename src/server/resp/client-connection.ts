/**
 * One connection of the client port, for any protocol. Requests are read while there is capacity;
 * replies are sent in one write per turn. A client that sends faster than it reads is paused.
 *
 *     reading ──► paused    too much is pending, a request is held, or the node is at capacity
 *     paused  ──► reading   the backlog is down to half its limit, and a held request is ready
 *     reading ──► ending    QUIT, end of input, or a protocol error
 *     ending  ──► ended     all replies are sent
 */
import { limits } from "../../base/limits.ts";
import type { Address, Connection } from "../../base/network/network.ts";
import { type ErrorOutcome, type Outcome, done, outcomeOf } from "../../machines/outcome.ts";
import { cacheMiss } from "../../values/answer-values.ts";
import { Admission } from "./admission.ts";
import { ForwardedReads } from "./forwarded-reads.ts";
import { ReplyDeadline, unfinishedRead, unstartedWrite } from "./reply-deadline.ts";
import { ReplyQueue, type TurnRead } from "./reply-queue.ts";
import { type ReadScope, RequestOrder } from "./request-order.ts";
import type { ListedClient, ServerContext } from "../server-context.ts";
import type { Reader } from "../unread-answers.ts";

/** Replies that are encoded but not yet sent. */
interface ReplyBuffer {
  readonly bufferedBytes: number;
  flushTo(connection: Connection): void;
}

interface RequestDecoder {
  /** Whether a request has begun to arrive. */
  readonly partial: boolean;
  readonly heldBytes: number;
  push(chunk: Uint8Array): void;
}

export interface ConnectionParts {
  readonly id: number;
  readonly context: ServerContext;
  readonly connection: Connection;
  /** Called once per turn if replies are waiting for {@link ClientConnection.flush}. */
  readonly answered: (client: ClientConnection) => void;
}

/** A request that cannot be processed yet. */
interface HeldRequest {
  /** If set, `take` calls {@link ClientConnection.maybeRefuseWrite} first. */
  readonly isWrite?: boolean;
  ready(): boolean;
  take(): void;
}

export abstract class ClientConnection implements Reader, ListedClient {
  readonly id: number;
  readonly context: ServerContext;
  readonly remote: Address;
  readonly local: Address;
  readonly connectedMs: number;
  readonly admission: Admission;
  name = "";
  process = "";
  libraryName = "";
  libraryVersion = "";
  hasAskedHeartbeat = false;
  lastCommand = "";
  abstract readonly respVersion: 0 | 2 | 3;
  abstract readonly reply: ReplyBuffer;
  protected abstract readonly decoder: RequestDecoder;
  readonly order: RequestOrder;
  /** Pending replies, in request order. */
  readonly queue: ReplyQueue;
  /** When a partial request or the wait for the client's close began (monotonic), if any. */
  arrivingSinceMs: number | undefined;
  readonly #answered: ConnectionParts["answered"];
  readonly #connection: Connection;
  readonly #deadline: ReplyDeadline = new ReplyDeadline(this);
  #held: HeldRequest | undefined;
  #forwardedReads: ForwardedReads | undefined;
  #marked = false;
  #flushingSoon = false;
  #paused = false;
  #inputEnded = false;
  #ending = false;
  #ended = false;
  #closed = false;
  /** Whether the client has read at least one reply. */
  #hasReadReply = false;
  readonly #retry = (): void => this.flush();

  constructor({ id, context, connection, answered }: ConnectionParts) {
    this.id = id;
    this.context = context;
    this.#connection = connection;
    this.#answered = answered;
    this.remote = connection.remote;
    this.local = context.addressAt(connection.localHost);
    this.connectedMs = context.clock.wallMs();
    this.admission = new Admission(context.access, context.logger, this.remote);
    this.order = new RequestOrder(context.node.routes.length);
    this.queue = new ReplyQueue(
      () => this.mark(),
      () => !this.full,
    );
  }

  /** Processes the next buffered request. Returns false if there is none. */
  protected abstract takeNext(): boolean;

  /** Writes an error now. */
  abstract writeError(failed: ErrorOutcome): void;

  /** Called after a flush that leaves the connection open, even if some output is unread. */
  protected flushed(): void {}

  /** May write the last output of a drained node. Every request that was executed has its reply. */
  protected announceClose(): void {}

  /** Bytes held by incomplete requests. */
  get heldBytes(): number {
    return this.decoder.heldBytes;
  }

  get forwardedReads(): ForwardedReads {
    this.#forwardedReads ??= new ForwardedReads(this);
    return this.#forwardedReads;
  }

  /** Whether a record read may use this node's replicas instead of {@link forwardedReads}. */
  readsRecordsHere(scope: ReadScope): boolean {
    return this.context.node.requests.isLocal(scope) && this.#forwardedReads?.isBusy !== true;
  }

  get isPaused(): boolean {
    return this.#paused;
  }

  /** Whether an incomplete request is buffered. A paused connection's input does not count. */
  get hasPartialRequest(): boolean {
    return this.arrivingSinceMs !== undefined;
  }

  /** Whether it has executed all that it has received, and would execute a further request now. */
  get isCaughtUp(): boolean {
    const isReading = !this.#paused && !this.#ending && !this.#closed && !this.hasPartialRequest;
    return isReading && this.queue.length < limits.connectionPendingMaxCount;
  }

  get closed(): boolean {
    return this.#closed;
  }

  /** Whether the next reply waits for the node, and neither on purpose nor for the client. */
  get waitsForNode(): boolean {
    return this.queue.length > 0 ? this.queue.mayGiveUp : this.#held?.isWrite === true;
  }

  /** Whether so much output is unread that pushes should wait. */
  get full(): boolean {
    return this.unreadBytes > limits.connectionOutputPauseBytes || !this.admitsAnswer();
  }

  /** The caller reuses the chunk's memory, so each protocol copies what it keeps. */
  data(chunk: Uint8Array): void {
    // Input after QUIT or a protocol error is discarded.
    if (this.#ending) return;
    this.#deadline.received();
    this.decoder.push(chunk);
    this.#read();
  }

  /** Processes buffered requests. */
  #read(): void {
    while (!this.#paused && !this.#closed && !this.#ending) {
      if (!this.takeNext()) break;
      if (
        this.queue.length >= limits.connectionPendingMaxCount ||
        this.reply.bufferedBytes > limits.connectionOutputPauseBytes
      ) {
        this.context.unread.count(this);
        this.#pause();
      }
    }
    if (this.#inputEnded && !this.#paused) this.#ending = true;
    if (!this.#ended) {
      if (!this.decoder.partial || this.#paused) this.arrivingSinceMs = undefined;
      else this.arrivingSinceMs ??= this.context.clock.monotonicMs();
    }
    if (this.queue.length === 0 || this.#ending) this.flush();
    else if (this.reply.bufferedBytes > 0) this.mark();
  }

  /** Whether the node has capacity for a write. If not, the connection retries when it does. */
  admits(slot?: number): boolean {
    const { requests } = this.context.node;
    return requests.capacity.admits(
      this.#retry,
      slot === undefined ? slot : requests.routeOf(slot),
    );
  }

  /** Whether the node can buffer a reply of any size. If not, the connection retries later. */
  admitsAnswer(): boolean {
    const { unread } = this.context;
    return (
      !unread.isTight || unread.admits(this.#hasReadReply && this.unreadBytes === 0, this.#retry)
    );
  }

  destroy(): void {
    this.#connection.destroy();
  }

  /** Pauses the connection until `held` is ready, then processes that request first. */
  hold(held: HeldRequest): void {
    this.#held = held;
    this.#pause();
  }

  /** Like {@link hold}, until the promise resolves. */
  holdUntil(ready: Promise<void>, take: () => void): void {
    let isReady = false;
    this.hold({ ready: () => isReady, take });
    void ready.then(() => {
      isReady = true;
      this.flush();
    });
  }

  /** Whether a held write may proceed: the node has capacity and no earlier read is waiting. */
  mayWrite(slot?: number): boolean {
    return !this.order.blocksWrite("all") && this.admits(slot);
  }

  /** Like {@link hold}, until {@link mayWrite} is true. */
  holdWrite(take: () => void, slot?: number): void {
    this.hold({ isWrite: true, ready: () => this.mayWrite(slot), take });
  }

  /**
   * Call it before a write is held or submitted. Refuses the write if it has waited too long, and
   * otherwise starts the deadline if it needs one; see reply-deadline.ts.
   */
  maybeRefuseWrite(needsDeadline: boolean): boolean {
    if (this.#deadline.isMissed) this.refuse(unstartedWrite);
    else if (needsDeadline) this.#deadline.start();
    return this.#deadline.isMissed;
  }

  /** Queues an error reply in request order. */
  refuse(failed: ErrorOutcome): void {
    this.queue.inTurn(() => this.writeError(failed));
  }

  /** Returns whether the token is valid. Failures are delayed more each time, then disconnect. */
  authenticate(secret: Uint8Array, name?: string): boolean {
    const { failure, afterMs } = this.admission.attempt(secret, name);
    if (failure === undefined) return true;
    if (afterMs === 0) this.refuse(failure);
    else {
      this.order.writeAnywhere();
      const tag = this.queue.expect(() => this.writeError(failure));
      this.context.clock.after(afterMs, () => this.settleLate(tag, failure));
      if (this.admission.exhausted) this.closeAfterAnswers();
    }
    return false;
  }

  /**
   * Runs a read after all earlier replies and after the barrier, if any. If `barrier` is a
   * function, it is called when the read is next in line. The read does not see later writes to
   * `scope`.
   */
  readInTurn(
    scope: ReadScope,
    barrier: Promise<void> | (() => Promise<void> | undefined) | undefined,
    ways: TurnRead,
  ): void {
    const { requests, routing, database } = this.context.node;
    const holdsWrites = this.order.readWaits(
      scope,
      barrier !== undefined || this.context.node.hasReferences,
    );
    let queried: (() => void) | undefined;
    let needsDisk = false;
    const answer = (outcome: Outcome = done): void => {
      // A subscription opened on a closed connection would never be cleaned up.
      if (this.#closed) return;
      if (outcome.kind === "error") this.writeError(outcome);
      else if (queried !== undefined) queried();
      else if (!maybeRead(ways)) {
        needsDisk = true;
        return void begin(this.queue.expectAgain(answer, unfinishedRead));
      }
      if (holdsWrites) this.order.readDone(scope);
    };
    const early = typeof barrier === "object" ? outcomeOfBarrier(barrier) : barrier;
    // A local replica that was removed may have failed the barrier, and a re-added one may lag it.
    const { switches } = routing.counters;
    const isHere = (): boolean =>
      !needsDisk && requests.isLocal(scope) && routing.counters.switches === switches;
    const begin = async (tag: number): Promise<void> => {
      let outcome: Outcome | undefined;
      if (isHere())
        outcome = await (typeof early === "function" ? outcomeOfBarrier(early()) : early);
      // A read without a single key may not need the partition that failed the barrier.
      if (scope === "all" && outcome?.kind === "error" && database === undefined)
        outcome = undefined;
      if (outcome === undefined || !isHere()) {
        try {
          if (!this.#closed) queried = await ways.query();
          outcome = done;
        } catch (error) {
          outcome = outcomeOf(error);
        }
      }
      if (this.queue.isAnswered(tag)) return;
      if (outcome.kind === "error" || this.keepsTurn(() => void begin(tag)))
        this.settleRead(tag, outcome);
      else queried = undefined;
    };
    if (barrier === undefined) this.queue.inTurn(answer);
    else this.queue.expectInTurn((tag) => void begin(tag), answer, unfinishedRead);
  }

  /**
   * Whether the reply to the read at the head of the queue can still be buffered. If not, the read
   * must drop the data it fetched, which no limit covers, and `begin` is called later.
   */
  keepsTurn(begin: () => void): boolean {
    if (!this.full) return true;
    this.queue.beginAgain(begin);
    this.flushSoon();
    return false;
  }

  /** Like {@link settleLate}, but counts the reply toward the unread limit immediately. */
  settleRead(tag: number, outcome: Outcome): void {
    this.settleLate(tag, outcome);
    if (!this.#closed) this.context.unread.count(this);
  }

  /** Settles a reply queue entry outside a turn of the node. */
  settleLate(tag: number, outcome: Outcome): void {
    this.queue.settle(tag, outcome);
    this.flushSoon();
  }

  /** Schedules one flush for all replies written outside a turn of the node. */
  flushSoon(): void {
    if (this.#flushingSoon) return;
    this.#flushingSoon = true;
    this.context.clock.soon(() => {
      this.#flushingSoon = false;
      this.flush();
    });
  }

  /** Marks the connection to be flushed at the end of the turn. */
  mark(): void {
    if (this.#marked) return;
    this.#marked = true;
    this.#answered(this);
  }

  /** Sends the buffered replies. */
  flush(): void {
    this.#marked = false;
    if (this.#closed) return;
    for (;;) {
      const sends = this.reply.bufferedBytes > 0;
      this.reply.flushTo(this.#connection);
      this.context.unread.count(this);
      this.#hasReadReply ||= sends && this.#connection.bufferedBytes === 0;
      if (!this.queue.runnable) break;
      if (this.full) {
        if (!this.#ending && this.unreadBytes > limits.connectionOutputPauseBytes) this.#pause();
        break;
      }
      this.queue.advance();
    }
    if (this.#connection.bufferedBytes > limits.connectionOutputMaxBytes) {
      this.context.logger.warn(
        { session: this.id, bytes: this.#connection.bufferedBytes },
        "closed connection: client is not reading its replies",
      );
      this.#connection.destroy();
    } else if (this.#ending && this.queue.length === 0) this.#end();
    else {
      if (this.#paused) this.#maybeResume();
      this.flushed();
    }
  }

  /** Stops reading requests, and closes once all buffered and pending replies are sent. */
  closeAfterAnswers(): void {
    this.#ending = true;
    this.mark();
  }

  /** Handles end of input: replies to the remaining requests, then closes the connection. */
  inputEnded(): void {
    this.#inputEnded = true;
    // Requests buffered after a held request must still be processed.
    if (this.#paused) return;
    this.#ending = true;
    if (this.queue.length === 0) this.flush();
  }

  connectionClosed(): void {
    this.#closed = true;
    this.#held = undefined;
    this.#deadline.stop();
    this.context.unread.forget(this);
  }

  get unreadBytes(): number {
    return this.reply.bufferedBytes + this.#connection.bufferedBytes;
  }

  #end(): void {
    if (this.#ended) return;
    this.#ended = true;
    if (this.context.isStopping && this.context.node.condition === "draining") {
      this.announceClose();
      this.reply.flushTo(this.#connection);
    }
    this.#connection.end();
    this.arrivingSinceMs = this.context.clock.monotonicMs();
  }

  #pause(): void {
    this.#paused = true;
    this.#connection.pause();
  }

  #maybeResume(): void {
    const isRefused = this.#deadline.isMissed && this.#held?.isWrite === true;
    if (!isRefused && this.#held?.ready() === false) return;
    if (this.queue.length > limits.connectionPendingMaxCount / 2) return;
    if (this.#connection.bufferedBytes > limits.connectionOutputPauseBytes) return;
    this.#paused = false;
    this.#connection.resume();
    const held = this.#held;
    this.#held = undefined;
    held?.take();
    this.#read();
  }
}

/** Returns false if the read needs a value from disk. */
function maybeRead(ways: TurnRead): boolean {
  try {
    ways.read();
    return true;
  } catch (error) {
    if (error !== cacheMiss) throw error;
    return false;
  }
}

function outcomeOfBarrier(barrier = Promise.resolve()): Promise<Outcome> {
  return barrier.then(() => done, outcomeOf);
}
