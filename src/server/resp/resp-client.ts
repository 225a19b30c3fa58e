/** A RESP connection as commands see it. */
import type { ErrorOutcome } from "../../machines/outcome.ts";
import type { Owner } from "../../machines/owner.ts";
import type { RespWriter } from "../../protocol/resp/resp-writer.ts";
import type { Call } from "./call.ts";
import type { ClientConnection } from "./client-connection.ts";
import type { Subscriptions } from "./subscriptions.ts";

/** The transaction commands. All except `unwatch` queue their own reply. */
export interface TransactionControl {
  /** Whether MULTI is open. */
  readonly isOpen: boolean;
  watch(call: Call): void;
  unwatch(): void;
  begin(): void;
  queueRequestId(call: Call): void;
  execute(): void;
  discard(): void;
}

/** Writes a reply once all earlier replies are written. */
export type WriteReply = (reply: RespWriter) => void;

export interface RespClient extends ClientConnection {
  /** The output buffer for replies. */
  readonly reply: RespWriter;
  /** Owns the items that this connection takes. Created on first use; ends with the connection. */
  readonly owner: Owner;
  readonly subscriptions: Subscriptions;
  /** Set by READONLY: reads skip the barrier unless they find nothing. */
  readsLocally: boolean;
  /** Set by SUBSCRIPTION.NOTICES: push notifications about the work that this connection holds. */
  getsNotices: boolean;
  readonly transactions: TransactionControl;
  /** Runs a call as if the client had sent it; used by FCALL. */
  dispatch(call: Call): void;
  /** Queues a reply in request order. */
  answer(write: WriteReply): void;
  /**
   * Queues the reply of work that is already running. `work` may reject with a TrubaError.
   * `overdue` is the reply at the connection's deadline; without it, the work may take any time.
   */
  answerLater(work: Promise<WriteReply>, overdue?: ErrorOutcome): void;
  /** Like {@link answerLater}, but starts `work` after all earlier replies. */
  answerInTurn(work: () => Promise<WriteReply>, overdue?: ErrorOutcome): void;
  /** Whether a request given to {@link answerInTurn} is still unanswered. */
  readonly hasTurns: boolean;
  /** Like {@link answerInTurn}, but reads no further request until the work has finished. */
  answerExclusively(work: () => Promise<WriteReply>): void;
  /** Aborted when the connection closes. */
  readonly gone: AbortSignal;
  /** Also aborted at the end of input, which is all that a node sees of most closes. */
  readonly ended: AbortSignal;
  /** Replies OK and closes. Held work is released without counting as a delivery. */
  quit(): void;
  /** Announces that the client reclaims its work. Returns false if it has taken work already. */
  maybeEnableReclaims(): boolean;
  /** Resets the connection to its initial state, keeping its id. */
  reset(): void;
}
