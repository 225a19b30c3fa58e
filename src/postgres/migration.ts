/** Creates the schema. */
import { TrubaError, errorText, systemErrorCode } from "../base/errors.ts";
import { type Primary, readFacts } from "./primary.ts";
import { quoted, schemaFormat, schemaSql } from "./schema.ts";

/**
 * Makes the tables unless they are there, and says whether it did. Rejects with TrubaError
 * BADCONFIG or DATAVERSION.
 */
export async function ensureSchema({ session, facts }: Primary, schema: string): Promise<boolean> {
  try {
    const isMade = !facts.hasTables && (await maybeCreate({ session, facts }, schema));
    const [[format] = []] = await session.query(`SELECT ${quoted(schema)}.log_format()`);
    if (Number(format) === schemaFormat) return isMade;
    const text = `schema ${schema} has format ${format}; this version of Truba reads format ${schemaFormat}`;
    throw new TrubaError("DATAVERSION", text);
  } catch (cause) {
    // Class 42: a missing right, or a name that is taken.
    if (systemErrorCode(cause)?.startsWith("42") !== true) throw cause;
    const text = `role ${facts.role} cannot use schema ${schema} in ${facts.database}: ${errorText(cause)}`;
    throw new TrubaError("BADCONFIG", text, { cause });
  }
}

/** Of several nodes that start together one succeeds; the others find its tables. */
async function maybeCreate({ session, facts }: Primary, schema: string): Promise<boolean> {
  const create = facts.hasSchema ? "" : `CREATE SCHEMA ${quoted(schema)};`;
  try {
    await session.query(create + schemaSql(schema));
    return true;
  } catch (error) {
    if (session.isBroken || !(await readFacts(session, schema)).hasTables) throw error;
    return false;
  }
}
