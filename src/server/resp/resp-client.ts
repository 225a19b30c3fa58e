/** A RESP connection as commands see it. */
import type { Owner } from "../../machines/owner.ts";
import type { RespWriter } from "../../protocol/resp-writer.ts";
import type { Call } from "../call.ts";
import type { ClientConnection } from "../client-connection.ts";
import type { Subscriptions } from "./subscriptions.ts";

/** The commands of transactions. All but `unwatch` answer, at their place. */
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

/** Writes an answer when its turn has come. */
export type WriteReply = (reply: RespWriter) => void;

export interface RespClient extends ClientConnection {
  /** Where commands that run in turn write their answer. */
  readonly reply: RespWriter;
  /** Owns the items that this connection takes. Created on first use; ends with the connection. */
  readonly owner: Owner;
  readonly subscriptions: Subscriptions;
  /** READONLY: reads take no barrier unless they find nothing. */
  readsLocally: boolean;
  /** SUBSCRIPTION.NOTICES: news of the work that it holds is pushed. */
  getsNotices: boolean;
  readonly transactions: TransactionControl;
  /** Runs a call as if the client had sent it; used by FCALL. */
  dispatch(call: Call): void;
  /** Answers at its place. */
  answer(write: WriteReply): void;
  /** Holds a place for work that has begun. All such work may reject with a TrubaError. */
  answerLater(work: Promise<WriteReply>): void;
  /** Begins `work` when everything before it is answered. */
  answerInTurn(work: () => Promise<WriteReply>): void;
  /** Whether a request given to {@link answerInTurn} is still unanswered. */
  readonly hasTurns: boolean;
  /** As {@link answerInTurn}, and takes no request until the work has ended. */
  answerAlone(work: () => Promise<WriteReply>): void;
  /** Aborted when the connection is over. */
  readonly gone: AbortSignal;
  /** Answers OK and closes. The work that it holds goes back uncounted. */
  quit(): void;
  /** As a new connection, but for its id. */
  reset(): void;
}
