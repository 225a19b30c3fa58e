/**
 * One connection of the client port, for any protocol. Requests are taken while there is room, and
 * answers leave in one write per turn. A client that sends faster than it reads is paused.
 *
 *     reading ──► paused    too much is pending, a request is held, or a write finds no room
 *     paused  ──► reading   the backlog is down to half its limit, and a held request is ready
 *     reading ──► ending    QUIT, end of input, or a protocol error
 *     ending  ──► ended     everything is answered
 */
import { limits } from "../base/limits.ts";
import type { Address, Connection } from "../base/network/network.ts";
import { type ErrorOutcome, type Outcome, done, outcomeOf } from "../machines/outcome.ts";
import { Admission } from "./admission.ts";
import { ForwardedReads } from "./forwarded-reads.ts";
import { ReplyQueue, type TurnRead } from "./reply-queue.ts";
import { type ReadScope, RequestOrder } from "./request-order.ts";
import type { ListedClient, ServerContext } from "./server-context.ts";
import type { Reader } from "./unread-answers.ts";

/** Answers that are written and not sent. */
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
  /** Answers wait for {@link ClientConnection.flush} at the end of the turn. Told once a turn. */
  readonly answered: (client: ClientConnection) => void;
}

/** A request that cannot be taken yet. */
interface HeldRequest {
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
  libraryName = "";
  libraryVersion = "";
  lastCommand = "";
  abstract readonly respVersion: 0 | 2 | 3;
  abstract readonly reply: ReplyBuffer;
  protected abstract readonly decoder: RequestDecoder;
  readonly order: RequestOrder;
  /** The answers, in their order. */
  readonly queue: ReplyQueue;
  /** When a partial request or the wait for the client's close began (monotonic), if any. */
  arrivingSinceMs: number | undefined;
  readonly #answered: ConnectionParts["answered"];
  readonly #connection: Connection;
  #held: HeldRequest | undefined;
  #forwardedReads: ForwardedReads | undefined;
  #marked = false;
  #flushingSoon = false;
  #paused = false;
  #inputEnded = false;
  #ending = false;
  #ended = false;
  #closed = false;
  /** The client has taken an answer. */
  #takes = false;
  readonly #goOn = (): void => this.flush();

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

  /** Takes the next request that has arrived; says whether there was one. */
  protected abstract takeNext(): boolean;

  /** Writes an error now. */
  abstract writeError(failed: ErrorOutcome): void;

  /** Called after a flush that leaves the connection open, even if some output is unread. */
  protected flushed(): void {}

  /** Memory of incomplete requests. */
  get heldBytes(): number {
    return this.decoder.heldBytes;
  }

  get forwardedReads(): ForwardedReads {
    this.#forwardedReads ??= new ForwardedReads(this);
    return this.#forwardedReads;
  }

  /** Whether a read of records may use this node's replicas, and not {@link forwardedReads}. */
  readsRecordsHere(scope: ReadScope): boolean {
    return this.context.node.requests.isLocal(scope) && this.#forwardedReads?.isBusy !== true;
  }

  get isPaused(): boolean {
    return this.#paused;
  }

  /** Whether it holds an incomplete request. A paused connection's input is exempt. */
  get holds(): boolean {
    return this.arrivingSinceMs !== undefined;
  }

  get closed(): boolean {
    return this.#closed;
  }

  /** Whether so much output is unread that pushes should wait. */
  get full(): boolean {
    return this.unreadBytes > limits.connectionOutputPauseBytes || !this.admitsAnswer();
  }

  /** The caller reuses the chunk's memory, so each protocol copies what it keeps. */
  data(chunk: Uint8Array): void {
    // Behind QUIT or an error of the protocol nothing is taken, and nothing is kept.
    if (this.#ending) return;
    this.decoder.push(chunk);
    this.#read();
  }

  /** Takes the requests that have arrived. */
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

  /** Whether the node has room for a write. If not, it tries again when it has. */
  admits(): boolean {
    return this.context.node.requests.room.admits(this.#goOn);
  }

  /** Whether the node has room for an answer of any size. If not, it tries again when it has. */
  admitsAnswer(): boolean {
    const { unread } = this.context;
    return !unread.isTight || unread.admits(this.#takes && this.unreadBytes === 0, this.#goOn);
  }

  destroy(): void {
    this.#connection.destroy();
  }

  /** Takes this request when it is ready, and until then no other. */
  hold(held: HeldRequest): void {
    this.#held = held;
    this.#pause();
  }

  /** As {@link hold}, until the promise resolves. */
  holdUntil(ready: Promise<void>, take: () => void): void {
    let isReady = false;
    this.hold({ ready: () => isReady, take });
    void ready.then(() => {
      isReady = true;
      this.flush();
    });
  }

  /** Whether a held write may go on: the node has room, and no earlier read waits. */
  mayWrite(): boolean {
    return !this.order.holds("all") && this.admits();
  }

  /** As {@link hold}, until {@link mayWrite}. */
  holdWrite(take: () => void): void {
    this.hold({ ready: () => this.mayWrite(), take });
  }

  /** Answers an error in its turn. */
  refuse(failed: ErrorOutcome): void {
    this.queue.inTurn(() => this.writeError(failed));
  }

  /** Whether the token is accepted. Failures get ever later answers, then close the connection. */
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
   * Answers a read in its turn and behind the barrier, if any. A function in place of the barrier
   * is called when the turn has come. Later writes to `scope` stay unseen.
   */
  readInTurn(
    scope: ReadScope,
    barrier: Promise<void> | (() => Promise<void> | undefined) | undefined,
    ways: TurnRead,
  ): void {
    const { requests, routing } = this.context.node;
    const holdsWrites = this.order.readWaits(scope, barrier !== undefined);
    let queried: (() => void) | undefined;
    const answer = (outcome: Outcome = done): void => {
      if (holdsWrites) this.order.readDone(scope);
      // A subscription that began now would never be closed.
      if (this.#closed) return;
      if (outcome.kind === "error") this.writeError(outcome);
      else if (queried === undefined) ways.read();
      else queried();
    };
    if (barrier === undefined) return this.queue.inTurn(answer);
    const early = typeof barrier === "function" ? barrier : outcomeOfBarrier(barrier);
    // A replica that has left may have failed the barrier. One that has come back may be behind it.
    const { switches } = routing.counters;
    const isHere = (): boolean => requests.isLocal(scope) && routing.counters.switches === switches;
    const begin = async (tag: number): Promise<void> => {
      let outcome: Outcome | undefined;
      if (isHere())
        outcome = await (typeof early === "function" ? outcomeOfBarrier(early()) : early);
      if (outcome === undefined || !isHere()) {
        try {
          if (!this.#closed) queried = await ways.query();
          outcome = done;
        } catch (error) {
          outcome = outcomeOf(error);
        }
      }
      if (outcome.kind === "error" || this.keepsTurn(() => void begin(tag)))
        this.settleRead(tag, outcome);
      else queried = undefined;
    };
    this.queue.expectInTurn((tag) => void begin(tag), answer);
  }

  /**
   * Whether there is still room for the answer of a read that has waited in its turn. If not, the
   * read must drop what it has fetched, which no limit counts, and `begin` is called later.
   */
  keepsTurn(begin: () => void): boolean {
    if (!this.full) return true;
    this.queue.beginAgain(begin);
    this.flushSoon();
    return false;
  }

  /** As {@link settleLate}. The answer counts at once, for the reads of other connections. */
  settleRead(tag: number, outcome: Outcome): void {
    this.settleLate(tag, outcome);
    if (!this.#closed) this.context.unread.count(this);
  }

  /** Settles a place of the queue outside a turn of the node. */
  settleLate(tag: number, outcome: Outcome): void {
    this.queue.settle(tag, outcome);
    this.flushSoon();
  }

  /** For answers written outside a turn of the node. Those of one moment leave in one write. */
  flushSoon(): void {
    if (this.#flushingSoon) return;
    this.#flushingSoon = true;
    this.context.clock.soon(() => {
      this.#flushingSoon = false;
      this.flush();
    });
  }

  /** Answers were written: they leave at the end of the turn. */
  mark(): void {
    if (this.#marked) return;
    this.#marked = true;
    this.#answered(this);
  }

  /** The drained node is about to close this connection, and does none of its further requests. */
  announceClose(): void {}

  /** Sends the buffered answers. */
  flush(): void {
    this.#marked = false;
    if (this.#closed) return;
    for (;;) {
      const sends = this.reply.bufferedBytes > 0;
      this.reply.flushTo(this.#connection);
      this.context.unread.count(this);
      this.#takes ||= sends && this.#connection.bufferedBytes === 0;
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
        "closed: the client does not take its answers",
      );
      this.#connection.destroy();
    } else if (this.#ending && this.queue.length === 0) this.#end();
    else {
      if (this.#paused) this.#maybeResume();
      this.flushed();
    }
  }

  /** Takes no more requests, and closes once all buffered and pending answers are sent. */
  closeAfterAnswers(): void {
    this.#ending = true;
    this.mark();
  }

  /** The client will send no more: its requests are answered, then the connection is closed. */
  inputEnded(): void {
    this.#inputEnded = true;
    // Requests that have arrived behind a held one are still to be taken.
    if (this.#paused) return;
    this.#ending = true;
    if (this.queue.length === 0) this.flush();
  }

  connectionClosed(): void {
    this.#closed = true;
    this.#held = undefined;
    this.context.unread.forget(this);
  }

  get unreadBytes(): number {
    return this.reply.bufferedBytes + this.#connection.bufferedBytes;
  }

  #end(): void {
    if (this.#ended) return;
    this.#ended = true;
    this.#connection.end();
    this.arrivingSinceMs = this.context.clock.monotonicMs();
  }

  #pause(): void {
    this.#paused = true;
    this.#connection.pause();
  }

  #maybeResume(): void {
    if (this.#held?.ready() === false) return;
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

function outcomeOfBarrier(barrier = Promise.resolve()): Promise<Outcome> {
  return barrier.then(() => done, outcomeOf);
}
