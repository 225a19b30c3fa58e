/** Implements pushes with `tx` as statements in the caller's transaction. It needs no node. */
import { must } from "../../base/assert.ts";
import { TrubaError } from "../../base/errors.ts";
import { type AdaptedTransaction, type Insertion, noInbox } from "../../protocol/insertion.ts";
import { partsOf } from "../../protocol/push-parts.ts";
import type { InboxPush } from "../../log/database/inbox.ts";
import { inboxAddCall, inboxAddEachCall } from "../../postgres/inbox-schema.ts";
import { inboxPushOf } from "./inbox-row.ts";

/** The client's information about its cluster. */
interface InboxAddress {
  readonly schema?: string | undefined;
  readonly clusterId?: string;
  readonly level: number;
  /** Version 0.8.0 does not report it. Its level admits no row for which the number matters. */
  readonly partitions?: number | undefined;
}

/**
 * The SQLSTATEs for a missing schema, a missing function, or a different cluster in the database.
 */
const wrongDatabase = /^(3F000|42883|3D000)$/;

/**
 * A pool, or a transaction that has ended, would commit the row at once. So one statement sets a
 * mark that lasts until the end of its transaction, and the insert fails without that mark. A check
 * before the insert would miss a rollback between the two. The failure is an invalid cast, because
 * the libraries return rows in different shapes, and an adapter need not return any.
 */
const setMark = "SELECT set_config('truba.in_transaction', '0', true)";
const mark = "current_setting('truba.in_transaction', true)";
const unmarked = "tx is not an open transaction";
/** With the mark this is `OFFSET 0`, which can end any SELECT. */
const ifMarked = ` OFFSET CAST(coalesce(nullif(${mark}, ''), '${unmarked}') AS int)`;
const invalidCast = "22P02";

/**
 * Rejects with TrubaError NOTSUPPORTED or a validation error before `tx` is used, or with BADCONFIG
 * or BADVALUE afterwards. Other driver errors are propagated unchanged, so that the caller's retry
 * loop recognizes them.
 */
export async function insertIntoInbox(
  { schema, clusterId, level, partitions: partitionsCount = 1 }: InboxAddress,
  { tx, rows }: Insertion,
): Promise<void> {
  if (schema === undefined) throw noInbox();
  const pushes = rows.map(({ asked, id }) => inboxPushOf(asked, id, { partitionsCount, level }));
  try {
    for (const part of partsOf(pushes)) await run(tx, ...statementOf(part, { schema, clusterId }));
  } catch (cause) {
    const { code = "", message } = databaseErrorOf(cause);
    if (code === invalidCast && message?.includes(unmarked) === true) {
      const text = `${unmarked}, so the push would commit outside your transaction; pass the argument of the transaction's callback, or a connection that has run BEGIN, and await the push before the transaction ends`;
      throw new TrubaError("BADVALUE", text, { cause });
    }
    if (!wrongDatabase.test(code)) throw cause;
    const text = `tx cannot reach the inbox of this log: ${message}; begin the transaction in the log's database, or have the database owner run "truba log init" there`;
    throw new TrubaError("BADCONFIG", text, { cause });
  }
}

async function run(tx: AdaptedTransaction, text: string, values: unknown[]): Promise<void> {
  const isOpen = tx.isKnownOpen?.() === true;
  if (!isOpen) await tx.query(setMark, []);
  await tx.query(isOpen ? text : text + ifMarked, values);
}

function statementOf(
  pushes: readonly InboxPush[],
  { schema, clusterId }: { schema: string; clusterId: string | undefined },
): [text: string, values: unknown[]] {
  if (pushes.length > 1) {
    const rows = pushes.map((push) => ({ ...push, payload: push.payload?.toString("base64") }));
    return [inboxAddEachCall(schema), [clusterId, JSON.stringify(rows)]];
  }
  const { id, verb, target, options, payload = null } = must(pushes[0]);
  return [inboxAddCall(schema), [id, clusterId, verb, target, options, payload]];
}

interface DatabaseError {
  readonly code?: string | undefined;
  readonly message?: string | undefined;
}

/** Drizzle keeps the database's error in `cause`, Prisma in `meta`, and Sequelize in `original`. */
interface WrappingError extends DatabaseError {
  readonly original?: DatabaseError;
  readonly cause?: DatabaseError;
  readonly meta?: DatabaseError & {
    readonly driverAdapterError?: { cause?: { originalCode?: string; originalMessage?: string } };
  };
}

function databaseErrorOf(thrown: unknown): DatabaseError {
  const error = Object(thrown) as WrappingError;
  const adapted = error.meta?.driverAdapterError?.cause;
  if (adapted !== undefined)
    return { code: adapted.originalCode, message: adapted.originalMessage };
  return (
    [error.meta, error, error.cause, error.original].find((each) => each?.code !== undefined) ??
    error
  );
}
