/** A RESP connection as commands see it. */
import type { RespWriter } from "../../protocol/resp-writer.ts";
import type { Owner } from "../../machines/owner.ts";
import type { ErrorOutcome } from "../../machines/outcome.ts";
import type { Call } from "../call.ts";
import type { ListedSession, ServerContext } from "../server-context.ts";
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

export interface CommandSession extends ListedSession {
  readonly context: ServerContext;
  /** Where commands that run in turn write their answer. */
  readonly reply: RespWriter;
  /** Owns the items that this connection takes. Created on first use; ends with the connection. */
  readonly owner: Owner;
  readonly subscriptions: Subscriptions;
  /** READONLY: reads take no barrier unless they find nothing. */
  readsLocally: boolean;
  readonly transactions: TransactionControl;
  /** Runs a call as if the client had sent it; used by FCALL. */
  dispatch(call: Call): void;
  /** Answers an error at its place. */
  refuse(failed: ErrorOutcome): void;
  /** As {@link refuse}; inside MULTI, EXEC will refuse too. */
  reject(failed: ErrorOutcome): void;
  /** Answers at its place. */
  answer(write: (reply: RespWriter) => void): void;
  /** Reserves a place for a later answer. Call the returned function once, with its writer. */
  answerLater(): (write: (reply: RespWriter) => void) => void;
  /** Whether a request given to {@link answerInTurn} is still unanswered. */
  readonly hasTurns: boolean;
  /** As {@link answerLater}, but begins when everything before it is answered. */
  answerInTurn(begin: (answer: (write: (reply: RespWriter) => void) => void) => void): void;
  /**
   * Begins `work` when everything before it is answered, and takes no request until it has ended.
   * It resolves with the writer of its answer, or rejects with a TrubaError.
   */
  answerAlone(work: () => Promise<(reply: RespWriter) => void>): void;
  /** Aborted when the connection is over. */
  readonly gone: AbortSignal;
  /** Answers +OK at its place, then closes. */
  quit(): void;
  /** Takes no more requests, and closes once all buffered and pending answers are sent. */
  closeAfterAnswers(): void;
  /** As a new connection, but for its id. */
  reset(): void;
}

/** Writes an error as RESP has it. */
export function writeError(reply: RespWriter, { code, text, retryAfterMs }: ErrorOutcome): void {
  const hint = code === "NOQUEUE" ? "; QUEUE.CREATE makes one" : "";
  const retry = retryAfterMs === undefined ? "" : `; retry after ${retryAfterMs} ms`;
  reply.error(code, text + hint + retry);
}
