/** How a client hands a push in an SQL transaction to its channel. */
import { TrubaError } from "../base/errors.ts";
import type { AnyRequest } from "./verbs/requests.ts";

/**
 * A connection to the log's PostgreSQL database, inside a transaction: a `pg` client, or an adapter
 * for another library.
 */
export interface SqlTransaction {
  /** Runs a statement with the parameters `$1`, `$2`, …, and rejects if it fails. */
  query(text: string, values: unknown[]): PromiseLike<unknown>;
}

/** The caller's `tx`, whichever library it is from. */
export interface AdaptedTransaction extends SqlTransaction {
  /** True if the library guarantees that a statement sent now runs in a transaction, or fails. */
  isKnownOpen?(): boolean;
}

/** Pushes to insert into the inbox table. */
export interface Insertion {
  readonly tx: AdaptedTransaction;
  /** In order, each with the UUID of its new row. */
  readonly rows: readonly { readonly asked: AnyRequest; readonly id: string }[];
}

export function noInbox(): TrubaError {
  const text =
    "tx needs a log in PostgreSQL, reached by open or connect in Node; on the built-in log, use db.atomic to commit a push together with records";
  return new TrubaError("NOTSUPPORTED", text);
}
