/**
 * The engine that the library's suites run on: the built-in log, or the PostgreSQL that
 * TRUBA_TEST_LOG names. A test with its own clock always runs on the built-in log.
 */
import type { EmbeddedTruba } from "../../src/embedded/embedded-truba.ts";
import { silentLogger } from "../../src/base/logger.ts";
import type { MemoryOptions, OpenOptions } from "../../src/embedded/open-options.ts";
import { open as openOwn } from "../../src/embedded/open.ts";
import type { DatabaseOptions } from "../../src/node/database/database-start.ts";
import { schemaSql } from "../../src/postgres/schema.ts";
import { freshLog, databaseOf } from "./postgres/instances.ts";
import { sql } from "./postgres/postgres-server.ts";

const url = process.env["TRUBA_TEST_LOG"];
const schemas = new Map<string, string>();

/** Copies of data directories, with their originals. A copy is opened on a copy of the schema. */
export const copiedFrom = new Map<string, string>();

/** The option `log` of a new node. */
export function engineLog(): DatabaseOptions | undefined {
  return url === undefined
    ? undefined
    : { database: databaseOf(freshLog({ url })), keepsDocuments: true };
}

export async function open(
  where: string | MemoryOptions,
  options?: OpenOptions,
): Promise<EmbeddedTruba> {
  if (typeof where === "string" && options?.log !== undefined) return openOwn(where, options);
  if (typeof where === "string")
    return openOwn(where, { ...(await logOptions(where)), ...options });
  return openOwn(where.clock === undefined ? { ...(await logOptions()), ...where } : where);
}

async function logOptions(directory?: string): Promise<OpenOptions> {
  if (url === undefined) return {};
  const schema = schemas.get(directory ?? "") ?? freshLog({ url }).schema;
  if (directory !== undefined && !schemas.has(directory)) {
    schemas.set(directory, schema);
    const original = schemas.get(copiedFrom.get(directory) ?? "");
    const copies = ["cluster", "entries", "checkpoints", "runs"].map(
      (table) => `INSERT INTO ${schema}.${table} TABLE ${original}.${table};`,
    );
    if (original !== undefined)
      await sql(url, `CREATE SCHEMA ${schema}; ${schemaSql(schema)} ${copies.join("")}`);
  }
  return { log: url, logSchema: schema, documents: { keep: "disk" }, logger: silentLogger };
}
