/**
 * Detects a database restore in progress. `pg_restore` and SQL dumps drop the primary keys before
 * anything else, and add them after all rows. So a schema with all its primary keys is complete.
 */
import { TrubaError, systemErrorCode } from "../base/errors.ts";
import { MissingLogError } from "../log/database/log-database.ts";
import { quoted } from "./schema.ts";
import type { PostgresSession } from "./session.ts";

/** The tables, in the order in which a restore locks them. */
const tables = ["runs", "nodes", "entries", "cluster", "checkpoints"];

/**
 * An SQL expression: the tables that are missing or have no primary key, or NULL. A schema of an
 * earlier version has no `pieces`.
 */
export function incompleteTablesSql(schema: string): string {
  return `(SELECT string_agg(t, ', ') FROM unnest('{${tables.join(",")}}'::text[] || ARRAY(
      SELECT relname::text FROM pg_class WHERE relname = 'pieces' AND relnamespace = ${namespaceSql(schema)})) t
    WHERE NOT EXISTS (SELECT FROM pg_index WHERE indisprimary AND indrelid = (
      SELECT oid FROM pg_class WHERE relname = t AND relnamespace = ${namespaceSql(schema)})))`;
}

/** Throws TrubaError NOQUORUM unless the result of {@link incompleteTablesSql} is NULL. */
export function refuseIncomplete(schema: string, incomplete: string | null | undefined): void {
  if (typeof incomplete !== "string") return;
  const text = `schema ${schema} is incomplete (missing table or primary key: ${incomplete}); wait for its restore to finish, or restore it again`;
  throw new MissingLogError("NOQUORUM", text);
}

/**
 * Rejects with TrubaError NOQUORUM while the schema is being restored. With `mayBeNew`, a schema
 * that contains no Truba objects is accepted too.
 */
export async function checkSchemaComplete(
  session: PostgresSession,
  { schema, mayBeNew }: { readonly schema: string; readonly mayBeNew: boolean },
): Promise<void> {
  // A restore drops the routines after the tables, and creates them before the tables.
  const [[incomplete, isBegun] = []] = await session.query(
    `SELECT ${incompleteTablesSql(schema)}, EXISTS (
       SELECT FROM pg_proc WHERE pronamespace = ${namespaceSql(schema)}
       AND (proname = 'log_format' OR 'seen_mark' = ANY (proargnames)))`,
  );
  if (mayBeNew && isBegun === "f") return;
  refuseIncomplete(schema, incomplete);
  // A single-transaction restore is visible only through its locks. Connections that waited for
  // them would pile up in the server, and could make the restore the victim of a deadlock.
  const names = tables.map((table) => `${quoted(schema)}.${table}`).join(", ");
  await session
    .query(
      `DO $$ BEGIN SET LOCAL lock_timeout = '500ms'; LOCK ${names} IN ACCESS SHARE MODE; END $$`,
    )
    .catch((cause: unknown) => {
      // A missing privilege: the following statements report it with a better message.
      if (systemErrorCode(cause) === "42501") return;
      if (systemErrorCode(cause) !== "55P03") throw cause;
      const text = `another session, such as a restore, has locked the tables of schema ${schema}; wait for it to finish`;
      throw new TrubaError("NOQUORUM", text, { cause });
    });
}

/** `schema` must have passed `readSchemaName`. */
function namespaceSql(schema: string): string {
  return `(SELECT oid FROM pg_namespace WHERE nspname = '${schema}')`;
}
