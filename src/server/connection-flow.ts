/**
 * Flow control of one connection, for any protocol. Requests are taken while there is room, and
 * answers leave in one write per turn. A client that sends faster than it reads is paused.
 *
 *     reading ──► paused    too much is pending, a request is held, or a write finds no room
 *     paused  ──► reading   the backlog is down to half its limit, and a held request is ready
 *     reading ──► ending    QUIT, end of input, or a protocol error
 *     ending  ──► ended     everything is answered
 */
import type { Clock } from "../base/clock.ts";
import { limits } from "../base/limits.ts";
import type { Logger } from "../base/logger.ts";
import type { Connection } from "../base/network.ts";
import { type ErrorOutcome, type Outcome, done, outcomeOf } from "../machines/outcome.ts";
import type { Room } from "../node/room.ts";
import { ReplyQueue } from "./reply-queue.ts";
import type { Reader, UnreadAnswers } from "./unread-answers.ts";

/** Answers that are written and not sent. */
export interface Output {
  readonly bufferedBytes: number;
  flushTo(connection: Connection): void;
}

interface FlowParts {
  /** For the log. */
  readonly id: number;
  readonly connection: Connection;
  readonly clock: Clock;
  readonly room: Room;
  readonly unread: UnreadAnswers;
  readonly logger: Logger;
  readonly output: Output;
  readonly decoder: { readonly partial: boolean };
  /** Takes the next request that has arrived; says whether there was one. */
  takeNext(): boolean;
  /** Answers wait for {@link ConnectionFlow.flush} at the end of the turn. Told once until then. */
  answered(): void;
  /** Called after a flush that leaves the connection open, even if some output is unread. */
  flushed?(): void;
}

/** A request that cannot be taken yet. */
interface Held {
  ready(): boolean;
  take(): void;
}

export class ConnectionFlow implements Reader {
  /** The answers, in their order. */
  readonly queue: ReplyQueue;
  /** When a partial request or the wait for the client's close began (monotonic), if any. */
  arrivingSinceMs: number | undefined;
  readonly #parts: FlowParts;
  readonly #connection: Connection;
  readonly #output: Output;
  #held: Held | undefined;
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

  constructor(parts: FlowParts) {
    this.#parts = parts;
    this.#connection = parts.connection;
    this.#output = parts.output;
    this.queue = new ReplyQueue(
      () => this.mark(),
      () => this.unreadBytes <= limits.connectionOutputPauseBytes && this.admitsAnswer(),
    );
  }

  /** Whether no more requests are taken: those behind QUIT or an error of the protocol. */
  get ending(): boolean {
    return this.#ending;
  }

  get closed(): boolean {
    return this.#closed;
  }

  /** Whether so much output is unread that pushes should wait. */
  get full(): boolean {
    return this.unreadBytes > limits.connectionOutputPauseBytes || !this.admitsAnswer();
  }

  /** Takes the requests that have arrived. */
  read(): void {
    while (!this.#paused && !this.#closed && !this.#ending) {
      if (!this.#parts.takeNext()) break;
      if (
        this.queue.length >= limits.connectionPendingMaxCount ||
        this.#output.bufferedBytes > limits.connectionOutputPauseBytes
      ) {
        this.#parts.unread.count(this);
        this.#pause();
      }
    }
    if (this.#inputEnded && !this.#paused) this.#ending = true;
    this.#trackArrival();
    if (this.queue.length === 0 || this.#ending) this.flush();
    else if (this.#output.bufferedBytes > 0) this.mark();
  }

  /** Whether {@link admits} and {@link admitsAnswer} have to be asked. */
  get isTight(): boolean {
    return this.#parts.room.isTight || this.#parts.unread.isTight;
  }

  /** Whether the node has room for a write. If not, the flow retries when it has. */
  admits(): boolean {
    return this.#parts.room.admits(this.#goOn);
  }

  /** Whether the node has room for an answer of any size. If not, the flow retries when it has. */
  admitsAnswer(): boolean {
    const { unread } = this.#parts;
    return !unread.isTight || unread.admits(this.#takes && this.unreadBytes === 0, this.#goOn);
  }

  destroy(): void {
    this.#connection.destroy();
  }

  /** Takes this request when it is ready, and until then no other. */
  hold(held: Held): void {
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

  /**
   * Runs `read`, which writes an answer, in its turn and behind a barrier; `why` is the barrier's
   * failure. A function in place of the barrier is called when the turn has come.
   */
  readBehind(
    barrier: Promise<void> | (() => Promise<void> | undefined),
    read: (why: ErrorOutcome | undefined) => void,
  ): void {
    let passed = typeof barrier === "function" ? barrier : outcomeOfBarrier(barrier);
    this.queue.expectInTurn(
      (tag) => {
        if (typeof passed === "function") passed = outcomeOfBarrier(passed());
        void passed.then((outcome) => {
          this.queue.settle(tag, outcome);
          this.flushSoon();
        });
      },
      (outcome) => read(outcome.kind === "error" ? outcome : undefined),
    );
  }

  /** For answers written outside a turn of the node. Those of one moment leave in one write. */
  flushSoon(): void {
    if (this.#flushingSoon) return;
    this.#flushingSoon = true;
    this.#parts.clock.soon(() => {
      this.#flushingSoon = false;
      this.flush();
    });
  }

  /** Answers were written: they leave at the end of the turn. */
  mark(): void {
    if (this.#marked) return;
    this.#marked = true;
    this.#parts.answered();
  }

  /** Sends the buffered answers. */
  flush(): void {
    this.#marked = false;
    if (this.#closed) return;
    for (;;) {
      const sends = this.#output.bufferedBytes > 0;
      this.#output.flushTo(this.#connection);
      this.#parts.unread.count(this);
      this.#takes ||= sends && this.#connection.bufferedBytes === 0;
      const isFull = this.#connection.bufferedBytes > limits.connectionOutputPauseBytes;
      if (isFull || !this.queue.runnable) break;
      this.queue.advance();
    }
    if (this.#connection.bufferedBytes > limits.connectionOutputMaxBytes) {
      this.#parts.logger.warn(
        { session: this.#parts.id, bytes: this.#connection.bufferedBytes },
        "closed: the client does not take its answers",
      );
      this.#connection.destroy();
    } else if (this.#ending && this.queue.length === 0) this.#end();
    else {
      this.#maybeResume();
      this.#parts.flushed?.();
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
    this.#parts.unread.forget(this);
  }

  get unreadBytes(): number {
    return this.#output.bufferedBytes + this.#connection.bufferedBytes;
  }

  #end(): void {
    if (this.#ended) return;
    this.#ended = true;
    this.#connection.end();
    this.arrivingSinceMs = this.#parts.clock.monotonicMs();
  }

  #trackArrival(): void {
    if (this.#ended) return;
    if (!this.#parts.decoder.partial || this.#paused) this.arrivingSinceMs = undefined;
    else this.arrivingSinceMs ??= this.#parts.clock.monotonicMs();
  }

  #pause(): void {
    this.#paused = true;
    this.#connection.pause();
  }

  #maybeResume(): void {
    if (!this.#paused) return;
    if (this.#held?.ready() === false) return;
    if (this.queue.length > limits.connectionPendingMaxCount / 2) return;
    if (this.#connection.bufferedBytes > limits.connectionOutputPauseBytes) return;
    this.#paused = false;
    this.#connection.resume();
    const held = this.#held;
    this.#held = undefined;
    held?.take();
    this.read();
  }
}

function outcomeOfBarrier(barrier = Promise.resolve()): Promise<Outcome> {
  return barrier.then(() => done, outcomeOf);
}
