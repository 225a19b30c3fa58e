/**
 * One connection's asynchronous log requests: takes, which may block, and queue administration.
 * Each has an entry in the reply queue.
 *
 * A blocking take starts after all earlier replies, so only one runs at a time. Later writes run
 * meanwhile; later reads wait. Non-blocking takes are limited by the maximum size of their replies.
 */
import { limits } from "../../base/limits.ts";
import { type Outcome, errorOutcome, itemsCount, outcomeOf } from "../../machines/outcome.ts";
import type { OutcomeSink } from "../../partition/answer.ts";
import type { ClientConnection } from "./client-connection.ts";
import type { PreparedRequest } from "./command.ts";
import { unconfirmedWrite } from "./reply-deadline.ts";
import type { Render } from "./reply-queue.ts";

export class LogRequests {
  readonly #client: ClientConnection;
  /** The maximum total size of the pending replies. */
  #answersBytes = 0;
  /** The blocking request in progress. */
  #waiting:
    | {
        readonly tag: number;
        readonly request: PreparedRequest;
        readonly giveUp: (() => void) | undefined;
      }
    | undefined;
  /** After end of input the client cannot acknowledge work, so blocking takes are rejected. */
  #inputEnded = false;
  /** By tag: the sources of the pops and takes that were given up, until their items are back. */
  readonly #givenUp = new Map<number, object>();
  #onGivenBack: (() => void) | undefined;
  readonly #takeSink: OutcomeSink = {
    settle: (tag, outcome) => {
      const source = this.#givenUp.get(tag);
      if (source === undefined) return this.#client.queue.settle(tag, outcome);
      this.#client.context.node.requests.takes.giveBack(source, outcome, () => {
        this.#givenUp.delete(tag);
        if (this.#givenUp.size === 0) this.#onGivenBack?.();
      });
    },
  };
  readonly #waitingSink: OutcomeSink = {
    settle: (tag, outcome) => {
      this.#takeSink.settle(tag, outcome);
      // Nothing was delivered, so the node may not run a turn that flushes the reply.
      if (itemsCount(outcome) === 0) this.#client.flush();
    },
  };
  /** Administration may take several operations, and so end after the node's last turn. */
  readonly #adminSink: OutcomeSink = {
    settle: (tag, outcome) => {
      this.#client.queue.settle(tag, outcome);
      this.#client.flushSoon();
    },
  };

  constructor(client: ClientConnection) {
    this.#client = client;
  }

  /** Starts a request as soon as it is allowed to run. `render` writes its reply. */
  take(request: PreparedRequest, requestId: string | undefined, render: Render): void {
    const needsDeadline = requestId === undefined && request.overdue === unconfirmedWrite;
    if (this.#client.maybeRefuseWrite(needsDeadline)) return;
    if (this.#client.order.blocksWrite(request.scope) || !this.#hasRoom(request)) {
      this.#client.hold({
        isWrite: true,
        ready: () => !this.#client.order.blocksWrite("all") && this.#hasRoom(request),
        take: () => this.take(request, requestId, render),
      });
      return;
    }
    const { queue } = this.#client;
    this.#answersBytes += request.answerMaxBytes;
    const answer = (outcome: Outcome): void => {
      this.#answersBytes -= request.answerMaxBytes;
      if (request.waits) this.#waiting = undefined;
      if (request.holdsWrites === true) this.#client.order.readDone(request.scope);
      if (outcome === unconfirmedWrite && request.source !== undefined)
        this.#givenUp.set(tag, request.source);
      render(outcome);
    };
    let tag = 0;
    if (request.waits) tag = this.#waitInTurn(request, requestId, answer);
    else {
      if (request.holdsWrites === true) this.#client.order.blockWrites(request.scope);
      tag = queue.expect(answer, request.overdue);
      this.#begin(request, requestId, tag);
    }
    if (request.onlyReads !== true || request.overdue === unconfirmedWrite)
      this.#client.order.noteWritten(request.scope);
    this.#client.order.writeAnywhere();
  }

  /** Cancels the blocking request because the client has disconnected. */
  giveUp(): void {
    this.#waiting?.giveUp?.();
    this.#waiting = undefined;
  }

  /**
   * Calls `release` once no pop or take that was given up can hold work. Releasing a closed
   * connection's work any earlier would count an attempt for items that its client never got.
   */
  afterGiveBacks(release: () => void): void {
    if (this.#givenUp.size === 0) release();
    else this.#onGivenBack = release;
  }

  /** Rejects the blocking take and later ones, since the client cannot acknowledge tasks. */
  inputEnded(): void {
    this.#inputEnded = true;
    const waiting = this.#waiting;
    if (waiting === undefined || waiting.request.onlyReads === true) return;
    this.giveUp();
    this.#client.queue.settle(waiting.tag, clientEnded);
    // The node may not run another turn that flushes the reply.
    this.#client.flush();
  }

  #hasRoom({ answerMaxBytes }: PreparedRequest): boolean {
    if (answerMaxBytes === 0) return true;
    if (!this.#client.admitsAnswer()) return false;
    if (this.#answersBytes === 0) return true;
    return this.#answersBytes + answerMaxBytes <= limits.answerMaxBytes;
  }

  #waitInTurn(request: PreparedRequest, requestId: string | undefined, answer: Render): number {
    this.#client.order.blockWrites(request.scope);
    return this.#client.queue.expectInTurn(
      (tag) => {
        if (request.holdsWrites !== true) this.#client.order.readDone(request.scope);
        // Do not take work for a closed connection.
        if (!this.#client.closed) this.#begin(request, requestId, tag);
      },
      answer,
      request.overdue,
    );
  }

  #begin(request: PreparedRequest, requestId: string | undefined, tag: number): void {
    const { queue } = this.#client;
    if (request.waits && this.#inputEnded && request.onlyReads !== true) {
      queue.settle(tag, clientEnded);
      return;
    }
    try {
      const sink = request.answerMaxBytes === 0 ? this.#adminSink : this.#takeSink;
      const giveUp = request.begin(requestId, request.waits ? this.#waitingSink : sink, tag);
      if (request.waits) this.#waiting = { tag, request, giveUp };
    } catch (error) {
      queue.settle(tag, outcomeOf(error));
    }
  }
}

const clientEnded = errorOutcome(
  "CLOSED",
  "cannot deliver work because the client has half-closed the connection",
);
