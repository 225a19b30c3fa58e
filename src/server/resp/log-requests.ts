/**
 * One connection's asynchronous log requests: takes, which may wait, and queue administration. Each
 * holds its place among the answers.
 *
 * A waiting take begins when all earlier requests are answered, so there is one at a time. Later
 * writes run meanwhile; later reads wait for their turn. Takes that do not wait are bounded by the
 * possible size of their answers.
 */
import { limits } from "../../base/limits.ts";
import { type Outcome, errorOutcome, itemsCount, outcomeOf } from "../../machines/outcome.ts";
import type { OutcomeSink } from "../../partition/answer.ts";
import type { ClientConnection } from "../client-connection.ts";
import type { PreparedRequest } from "../command.ts";
import type { Render } from "../reply-queue.ts";

export class LogRequests {
  readonly #client: ClientConnection;
  /** The largest possible size of the pending answers. */
  #answersBytes = 0;
  /** The take that waits. */
  #waiting:
    | {
        readonly tag: number;
        readonly request: PreparedRequest;
        readonly giveUp: (() => void) | undefined;
      }
    | undefined;
  /** The client can settle nothing any more, so nothing is waited for on its behalf. */
  #inputEnded = false;
  readonly #waitingSink: OutcomeSink = {
    settle: (tag, outcome) => {
      this.#client.queue.settle(tag, outcome);
      // Nothing was delivered, so the node may have no turn to flush the answer.
      if (itemsCount(outcome) === 0) this.#client.flush();
    },
  };

  constructor(client: ClientConnection) {
    this.#client = client;
  }

  /** Begins a request, now or as soon as it may. `render` writes its answer. */
  take(request: PreparedRequest, requestId: string | undefined, render: Render): void {
    if (this.#client.order.holds(request.scope) || !this.#hasRoom(request)) {
      this.#client.hold({
        ready: () => !this.#client.order.holds("all") && this.#hasRoom(request),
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
      render(outcome);
    };
    if (request.waits) this.#waitInTurn(request, answer);
    else {
      const tag = queue.expect(answer);
      this.#begin(request, requestId, tag);
    }
    if (request.onlyReads !== true) this.#client.order.noteWritten(request.scope);
    this.#client.order.writeAnywhere();
  }

  /** Nobody waits for the answers any more. */
  giveUp(): void {
    this.#waiting?.giveUp?.();
    this.#waiting = undefined;
  }

  /** The client can no longer settle tasks, so the waiting take and later ones are refused. */
  inputEnded(): void {
    this.#inputEnded = true;
    const waiting = this.#waiting;
    if (waiting === undefined || waiting.request.onlyReads === true) return;
    this.giveUp();
    this.#client.queue.settle(waiting.tag, clientEnded);
    // The node may have no further turn to flush it.
    this.#client.flush();
  }

  #hasRoom({ answerMaxBytes }: PreparedRequest): boolean {
    if (answerMaxBytes === 0) return true;
    if (!this.#client.admitsAnswer()) return false;
    if (this.#answersBytes === 0) return true;
    return this.#answersBytes + answerMaxBytes <= limits.answerMaxBytes;
  }

  #waitInTurn(request: PreparedRequest, answer: Render): void {
    this.#client.order.beginWaits(request.scope);
    this.#client.queue.expectInTurn((tag) => {
      if (request.holdsWrites !== true) this.#client.order.readDone(request.scope);
      // For a connection that is gone nothing is taken.
      if (!this.#client.closed) this.#begin(request, undefined, tag);
    }, answer);
  }

  #begin(request: PreparedRequest, requestId: string | undefined, tag: number): void {
    const { queue } = this.#client;
    if (request.waits && this.#inputEnded && request.onlyReads !== true) {
      queue.settle(tag, clientEnded);
      return;
    }
    try {
      const giveUp = request.begin(requestId, request.waits ? this.#waitingSink : queue, tag);
      if (request.waits) this.#waiting = { tag, request, giveUp };
    } catch (error) {
      queue.settle(tag, outcomeOf(error));
    }
  }
}

const clientEnded = errorOutcome(
  "CLOSED",
  "the client has ended its side of the connection, so nothing is handed out to it",
);
