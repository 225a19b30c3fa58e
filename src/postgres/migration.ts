/**
 * Creates the schema, or extends a schema of an earlier version. Existing objects keep their
 * signatures and meaning, so instances of the earlier version can still run and start.
 */
import { TrubaError, errorText, systemErrorCode } from "../base/errors.ts";
import { inboxGrantsSql, inboxSql, inboxUpdateGrantsSql, inboxUpdateSql } from "./inbox-schema.ts";
import { type Primary, readFacts } from "./primary.ts";
import { grantsSql, quoted, schemaFormat, schemaSql } from "./schema.ts";

/** The parts of the schema. Each is created atomically, unless its `routine` already exists. */
const parts = [
  { routine: "log_format", sql: schemaSql, grants: grantsSql },
  { routine: "exchange_2", sql: inboxSql, grants: inboxGrantsSql },
  { routine: "exchange_3", sql: inboxUpdateSql, grants: inboxUpdateGrantsSql },
] as const;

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
    const missing = await missingSql(primary, schema);
    if (missing === "") return "current";
    if (!facts.mayCreate || !(await mayReplace(primary, schema))) return "outdated";
    await primary.session.query(missing).catch(async (error: unknown) => {
      if (primary.session.isBroken || (await missingSql(primary, schema)) !== "") throw error;
    });
    return "migrated";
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

/** The SQL of the parts that the schema lacks. */
async function missingSql({ session }: Primary, schema: string): Promise<string> {
  const [found = []] = await session.query(
    `SELECT ${parts.map(({ routine }) => `to_regproc('${quoted(schema)}.${routine}')`).join()}`,
  );
  return parts.flatMap(({ sql }, index) => (found[index] === null ? sql(schema) : [])).join("\n");
}

/** The migration replaces `inbox_add`, which only its owner may do. */
async function mayReplace({ session }: Primary, schema: string): Promise<boolean> {
  const [[isOwner] = []] = await session.query(
    "SELECT pg_has_role(proowner, 'USAGE') FROM pg_proc WHERE oid = to_regproc($1)",
    [`${quoted(schema)}.inbox_add`],
  );
  return isOwner !== "f";
}
