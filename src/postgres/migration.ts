/**
 * Creates the schema, or extends a schema of an earlier version. Existing objects keep their
 * signatures and meaning. A schema has every routine that the previous release looks for or grants,
 * so that release can still run and start on it.
 */
import { TrubaError, errorText, systemErrorCode } from "../base/errors.ts";
import {
  inboxGrantsSql,
  inboxRoutinesGrantsSql,
  inboxRoutinesSql,
  inboxSql,
  pushGrantsSql,
  pushSql,
} from "./inbox-schema.ts";
import { type Primary, readFacts } from "./primary.ts";
import { grantsSql, quoted, schemaFormat, schemaSql } from "./schema.ts";
import { valueGrantsSql, valueSql } from "./value-schema.ts";

interface Part {
  readonly routine: string;
  /** A routine of an earlier part, which only its owner may replace. */
  readonly replaces?: string;
  readonly sql: (schema: string) => string;
  readonly grants: (names: { schema: string; role: string }) => string;
}

/** The parts of the schema. Each is created atomically, unless its `routine` already exists. */
const parts: readonly Part[] = [
  { routine: "log_format", sql: schemaSql, grants: grantsSql },
  { routine: "exchange_2", sql: inboxSql, grants: inboxGrantsSql },
  {
    routine: "exchange_3",
    replaces: "inbox_add",
    sql: inboxRoutinesSql,
    grants: inboxRoutinesGrantsSql,
  },
  { routine: "reclaim", replaces: "append", sql: valueSql, grants: valueGrantsSql },
  { routine: "push_level", replaces: "push", sql: pushSql, grants: pushGrantsSql },
];

/** A script for a schema owner to run. It works on an empty database and on any schema version. */
export function migrationScript({ schema, role }: { schema: string; role: string }): string {
  const s = quoted(schema);
  const blocks = parts.map(
    ({ routine, sql }) =>
      `DO $part$ BEGIN\nIF to_regproc('${s}.${routine}') IS NOT NULL THEN RETURN; END IF;\n${sql(schema)}\nEND $part$;`,
  );
  const grants =
    role === ""
      ? "-- With --log postgres://ROLE@HOST/DATABASE the rights of that role follow here."
      : parts.map((part) => part.grants({ schema, role })).join("\n");
  // CREATE SCHEMA IF NOT EXISTS needs a privilege on the database even if the schema exists.
  const create = `DO $$ BEGIN IF to_regnamespace('${s}') IS NULL THEN CREATE SCHEMA ${s}; END IF; END $$;`;
  return `BEGIN;\n${create}\n${blocks.join("\n\n")}\n\n${grants}\nCOMMIT;\n`;
}

/**
 * Creates or migrates the schema as needed. Resolves with `outdated` if the role lacks the
 * privilege to add the missing parts. Rejects with TrubaError BADCONFIG or DATAVERSION.
 */
export function ensureSchema(
  primary: Primary,
  schema: string,
): Promise<"created" | "migrated" | "current" | "outdated"> {
  const { facts } = primary;
  return withPrivilegeErrors(primary, schema, async () => {
    if (!facts.hasTables && (await maybeCreate(primary, schema))) return "created";
    await checkFormat(primary, schema);
    const missing = await missingParts(primary, schema);
    if (missing.length === 0) return "current";
    const allowed: Part[] = [];
    for (const part of facts.mayCreate ? missing : [])
      if (await mayAdd(primary, schema, part)) allowed.push(part);
    if (allowed.length === 0) return "outdated";
    const { session } = primary;
    await session.query(allowed.map(({ sql }) => sql(schema)).join("\n")).catch(async (error) => {
      const left = session.isBroken ? allowed : await missingParts(primary, schema);
      if (allowed.some((part) => left.includes(part))) throw error;
    });
    return allowed.length < missing.length ? "outdated" : "migrated";
  });
}

/** Rejects with TrubaError DATAVERSION if the schema has an unsupported format. */
export async function checkFormat({ session }: Primary, schema: string): Promise<void> {
  const [[format] = []] = await session.query(`SELECT ${quoted(schema)}.log_format()`);
  if (Number(format) === schemaFormat) return;
  const text = `schema ${schema} has format ${format}; this version of Truba reads format ${schemaFormat}`;
  throw new TrubaError("DATAVERSION", text);
}

/** Converts a missing privilege or a name conflict into TrubaError BADCONFIG. */
export function withPrivilegeErrors<T>(
  { facts }: Primary,
  schema: string,
  work: () => Promise<T>,
): Promise<T> {
  return work().catch((cause: unknown) => {
    if (systemErrorCode(cause)?.startsWith("42") !== true) throw cause;
    const text = `role ${facts.role} cannot use schema ${schema} in ${facts.database}: ${errorText(cause)}`;
    throw new TrubaError("BADCONFIG", text, { cause });
  });
}

/** If several nodes start together, one creates the schema and the others find its tables. */
async function maybeCreate({ session, facts }: Primary, schema: string): Promise<boolean> {
  const create = facts.hasSchema ? "" : `CREATE SCHEMA ${quoted(schema)};`;
  try {
    await session.query(create + parts.map(({ sql }) => sql(schema)).join("\n"));
    return true;
  } catch (error) {
    if (session.isBroken || !(await readFacts(session, schema)).hasTables) throw error;
    return false;
  }
}

async function missingParts({ session }: Primary, schema: string): Promise<Part[]> {
  const [found = []] = await session.query(
    `SELECT ${parts.map(({ routine }) => `to_regproc('${quoted(schema)}.${routine}')`).join()}`,
  );
  return parts.filter((_, index) => found[index] === null);
}

async function mayAdd({ session }: Primary, schema: string, { replaces }: Part): Promise<boolean> {
  if (replaces === undefined) return true;
  const [[isOwner] = []] = await session.query(
    `SELECT bool_and(pg_has_role(proowner, 'USAGE')) FROM pg_proc
     WHERE pronamespace = to_regnamespace($1) AND proname = $2`,
    [quoted(schema), replaces],
  );
  return isOwner !== "f";
}
