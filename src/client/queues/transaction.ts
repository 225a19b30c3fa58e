/** Pushes that commit or roll back with the caller's own SQL transaction. */
import { TrubaError } from "../../base/errors.ts";
import type { NamesOf } from "../options.ts";
import type { SqlTransaction } from "../../protocol/insertion.ts";
import { type AnyTransaction, adaptedTransaction } from "./transaction-libraries.ts";

/** The option of `push`, `pushMany` and `start` for a log in PostgreSQL. */
export interface InTransaction<Tx = SqlTransaction | undefined> {
  /**
   * The task, session or run is created if and only if this transaction commits.
   * @example
   * await client.query("BEGIN");
   * await client.query("INSERT INTO users (name) VALUES ($1)", ["ann"]);
   * await emails.push({ to: "ann" }, { tx: client });
   * await client.query("COMMIT");
   */
  readonly tx: Tx;
}

/** The result of a push with `tx`. Tasks and sessions get their numbers only after the commit. */
export interface InboxReceipt {
  /** The `id` of its row in the table `inbox`. */
  readonly inboxId: string;
}

/** {@link InboxReceipt} with a transaction; `Plain` with `tx: undefined`. */
export type ResultIn<Tx, Plain> = Tx extends undefined ? Plain : InboxReceipt;

/** `null` reaches {@link transactionOf}, which rejects it: the push would outlive a rollback. */
export const transactionNames: NamesOf<InTransaction> = { tx: "nullable" };

/** The options that {@link transactionOf} reads. */
interface Given extends Partial<InTransaction<AnyTransaction | undefined>> {
  readonly requestId?: string | undefined;
  readonly signal?: AbortSignal | undefined;
}

/** Returns `undefined` without `tx`. Throws TrubaError BADVALUE, or the signal's reason. */
export function transactionOf({ tx, requestId, signal }: Given): SqlTransaction | undefined {
  if (tx === undefined) return undefined;
  signal?.throwIfAborted();
  const adapted = adaptedTransaction(tx);
  if (requestId === undefined) return adapted;
  const text = "requestId cannot be used with tx: the push happens once per commit";
  throw new TrubaError("BADVALUE", text);
}
