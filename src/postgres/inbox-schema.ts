/**
 * The inbox (log/database/inbox.ts), the functions that fill it, and the exchange that empties it,
 * in the parts that migration.ts adds to a schema.
 *
 * A push only inserts a row. It holds no lock that another push or a node needs.
 */
import { exchangeProcedure } from "./inbox-procedure.ts";
import {
  keyedPush,
  namedPush,
  optionType,
  plainPush,
  pushFunctions,
  pushSignatures,
} from "./push-function.ts";
import { quoted, wallMsSql } from "./schema.ts";

/** The NOTIFY payload that announces a push. */
export const inboxNotification = "inbox";

/**
 * `schema` must have passed `readSchemaName`. The empty `exchange_2` marks this part as present:
 * without it, version 0.8.0 would try to create the table again. Nodes call `exchange_3` instead.
 */
export function inboxSql(schema: string): string {
  const s = quoted(schema);
  return `${table(s)}\n\nCREATE PROCEDURE ${s}.exchange_2() LANGUAGE sql AS '';`;
}

/** A schema of version 0.5.0 already has `inbox_add`. Replacing it keeps its privileges. */
export function inboxRoutinesSql(schema: string): string {
  const s = quoted(schema);
  return [
    add(s, schema),
    `CREATE DOMAIN ${keyedPush.queueType(s)} AS text;`,
    exchangeProcedure(schema),
  ].join("\n\n");
}

/** Replaces the overloads of `push` that an older schema has. `push_level` only marks this part. */
export function pushSql(schema: string): string {
  const s = quoted(schema);
  return [
    `CREATE DOMAIN ${optionType(s)} AS text;`,
    ...[plainPush, keyedPush, namedPush].flatMap((form) => pushFunctions(s, form)),
    `CREATE FUNCTION ${s}.push_level() RETURNS int LANGUAGE sql IMMUTABLE AS 'SELECT 4';`,
  ].join("\n\n");
}

export function pushGrantsSql({ schema, role }: { schema: string; role: string }): string {
  const signatures = pushSignatures(quoted(schema), namedPush).join(",\n  ");
  return `GRANT EXECUTE ON ROUTINE ${signatures} TO ${quoted(role)};`;
}

export function inboxRoutinesGrantsSql({ schema, role }: { schema: string; role: string }): string {
  const s = quoted(schema);
  return `GRANT EXECUTE ON ROUTINE ${s}.exchange_3,
  ${pushSignatures(s, keyedPush).join(",\n  ")} TO ${quoted(role)};`;
}

export function inboxGrantsSql({ schema, role }: { schema: string; role: string }): string {
  const s = quoted(schema);
  const to = `TO ${quoted(role)};`;
  return `GRANT SELECT, INSERT, UPDATE, DELETE ON ${s}.inbox ${to}
GRANT SELECT, UPDATE ON SEQUENCE ${s}.inbox_quiet ${to}
GRANT SELECT ON SEQUENCE ${s}.inbox_number_seq ${to}
GRANT EXECUTE ON ROUTINE ${s}.inbox_add, ${s}.exchange_2,
  ${pushSignatures(s, plainPush).join(",\n  ")} ${to}`;
}

/** Parameters: id, cluster id, verb, target, options, payload. Text and bytea suit any driver. */
export function inboxAddCall(schema: string): string {
  return `SELECT ${quoted(schema)}.inbox_add($1, $2, $3, $4, $5, $6)`;
}

/** Parameters: cluster id, and the rows as the text of a JSON array, with payloads in base64. */
export function inboxAddEachCall(schema: string): string {
  return `SELECT ${quoted(schema)}.inbox_add(id, $1, verb, target, options, decode(payload, 'base64'))
FROM ROWS FROM (json_to_recordset(CAST(CAST($2 AS text) AS json))
  AS (id text, verb text, target text, options text, payload text)) WITH ORDINALITY
ORDER BY ordinality`;
}

/** Half of each page stays free, so that a claim is a HOT update and touches no index. */
function table(s: string): string {
  return `CREATE TABLE ${s}.inbox (
  number bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, id uuid NOT NULL,
  created timestamptz NOT NULL DEFAULT clock_timestamp(),
  verb text NOT NULL, target text NOT NULL, options json NOT NULL, payload bytea,
  log int, position bigint, error text, retry_order bigint
) WITH (fillfactor = 50, autovacuum_vacuum_scale_factor = 0.05);
ALTER TABLE ${s}.inbox ALTER payload SET STORAGE EXTERNAL;
CREATE INDEX inbox_refused ON ${s}.inbox (target, retry_order, number) WHERE error IS NOT NULL;
CREATE SEQUENCE ${s}.inbox_quiet;`;
}

function add(s: string, channel: string): string {
  return `-- Transactions that notify commit one at a time. So they do not notify while a busy node polls,
-- which it does until the time in inbox_quiet.
CREATE OR REPLACE FUNCTION ${s}.inbox_add(
  new_id text, cluster_id text, new_verb text, new_target text, new_options text, new_payload bytea
) RETURNS uuid LANGUAGE plpgsql AS $$
-- The transaction gets its id before the row gets its number, so that exchange_3 can track it.
DECLARE own_id xid8 := pg_current_xact_id();
BEGIN
  INSERT INTO ${s}.inbox (id, verb, target, options, payload)
    SELECT new_id::uuid, new_verb, new_target, new_options::json, new_payload
    WHERE cluster_id IS NULL OR cluster_id = (SELECT id FROM ${s}.cluster);
  IF NOT FOUND THEN
    RAISE invalid_catalog_name
      USING MESSAGE = format('the schema in database %s holds another log', current_database());
  END IF;
  PERFORM pg_notify('${channel}', '${inboxNotification}') FROM ${s}.inbox_quiet
    WHERE last_value - ${wallMsSql} NOT BETWEEN 0 AND 1000;
  RETURN new_id::uuid;
END $$;`;
}
