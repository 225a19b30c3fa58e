/**
 * The tables and routines of a PostgreSQL log.
 *
 * - An append updates no row. An old snapshot elsewhere in the database would retain every version
 *   of that row, and each append would be slower than the last. An advisory lock orders the
 *   writers.
 * - The procedures commit their own transactions, so a stalled client never holds a lock.
 * - Settings are local to a transaction, as a pooler in transaction mode requires.
 */

/** The format version of the objects defined here. Migrations only add to them (migration.ts). */
export const schemaFormat = 1;

/** The remedy in every message about a missing schema object or a missing privilege. */
export const ownerRemedy = 'have the schema owner run the SQL from "truba log init --print"';

export function quoted(name: string): string {
  return `"${name.replaceAll('"', '""')}"`;
}

/** The SQL that populates an empty schema. `schema` must have passed `readSchemaName`. */
export function schemaSql(schema: string): string {
  const s = quoted(schema);
  const trim = `DELETE FROM ${s}.entries WHERE log = l AND position < replaced;`;
  const commit = commitCheckpoint(s, { name: "commit_checkpoint", parameters: "", trim });
  return [tables(s), append(s), exchange(s, schema), commit].join("\n\n");
}

/** The GRANT statements for a role that does not own the schema. */
export function grantsSql({ schema, role }: { schema: string; role: string }): string {
  const s = quoted(schema);
  const to = `TO ${quoted(role)};`;
  return `GRANT USAGE ON SCHEMA ${s} ${to}
GRANT SELECT, INSERT, UPDATE, DELETE
  ON ${s}.cluster, ${s}.entries, ${s}.checkpoints, ${s}.runs, ${s}.nodes ${to}
GRANT SELECT, UPDATE ON SEQUENCE ${s}.fence ${to}
GRANT EXECUTE
  ON ROUTINE ${s}.log_format, ${s}.append, ${s}.exchange, ${s}.commit_checkpoint ${to}`;
}

/** Turns off synchronous commit, for writes that are safe to lose and must not await a standby. */
export const unsynced = "set_config('synchronous_commit', 'off', true)";

export const wallMsSql = "floor(date_part('epoch', clock_timestamp()) * 1000)";

/** Forces index scans. A plan cached while a table is nearly empty would always scan all of it. */
export const byIndex = `set_config('enable_seqscan', 'off', true), set_config('enable_bitmapscan', 'off', true),
    set_config('plan_cache_mode', 'force_generic_plan', true), set_config('jit', 'off', true)`;

function tables(s: string): string {
  return `CREATE FUNCTION ${s}.log_format() RETURNS int LANGUAGE sql AS 'SELECT ${schemaFormat}';
CREATE TABLE ${s}.cluster (
  sole boolean PRIMARY KEY DEFAULT true CHECK (sole),
  id text NOT NULL, name text NOT NULL, partitions int NOT NULL);
CREATE TABLE ${s}.entries (
  log int, position bigint, mark bigint NOT NULL, stamp bigint NOT NULL, batch bytea NOT NULL,
  PRIMARY KEY (log, position));
CREATE TABLE ${s}.checkpoints (
  log int PRIMARY KEY, position bigint NOT NULL, mark bigint, manifest bytea, files json);
CREATE TABLE ${s}.runs (
  log int, key text, start bigint, piece bytea NOT NULL, PRIMARY KEY (log, key, start));
CREATE TABLE ${s}.nodes (node bigint PRIMARY KEY, beat bigint NOT NULL, facts text NOT NULL);
CREATE SEQUENCE ${s}.fence;
ALTER TABLE ${s}.entries ALTER batch SET STORAGE EXTERNAL, SET (toast_tuple_target = 8160);
ALTER TABLE ${s}.runs ALTER piece SET STORAGE EXTERNAL;`;
}

/** With `trimPosition`, an SQL expression, it replaces the function and keeps its privileges. */
export function append(s: string, trimPosition?: string): string {
  const [replace, isUntrimmed] =
    trimPosition === undefined ? ["", ""] : ["OR REPLACE ", `\n      AND seen >= ${trimPosition}`];
  return `-- Appends to one log if it holds the caller's last entry. The state is found, trimmed or lost.
CREATE ${replace}FUNCTION ${s}.append(
  l int, seen bigint, seen_mark bigint, batches bytea[], new_mark bigint, floor_ms bigint,
  OUT state text, OUT old_end bigint, OUT new_end bigint, OUT new_stamp bigint
) LANGUAGE plpgsql AS $$
DECLARE found_mark bigint; b bytea;
BEGIN
  IF cardinality(batches) > 0 THEN
    PERFORM pg_advisory_xact_lock('${s}.entries'::regclass::int, l);
  END IF;
  -- A new snapshot, taken behind the lock.
  SELECT position, mark, stamp INTO STRICT old_end, found_mark, new_stamp
    FROM ${s}.entries WHERE log = l ORDER BY position DESC LIMIT 1;
  new_end := old_end;
  IF seen <> old_end THEN
    SELECT mark INTO found_mark FROM ${s}.entries WHERE log = l AND position = seen${isUntrimmed};
  END IF;
  state := CASE WHEN found_mark = coalesce(seen_mark, found_mark) THEN 'found'
    WHEN found_mark IS NULL AND seen < old_end THEN 'trimmed' ELSE 'lost' END;
  IF state <> 'found' THEN RETURN; END IF;
  new_stamp := greatest(new_stamp, floor_ms, ${wallMsSql});
  FOREACH b IN ARRAY batches LOOP
    new_end := new_end + 1;
    INSERT INTO ${s}.entries VALUES (l, new_end, new_mark, new_stamp, b);
  END LOOP;
END $$;`;
}

function exchange(s: string, channel: string): string {
  return `-- One round trip of a node: appends, commits, then reads the entries of other nodes.
CREATE PROCEDURE ${s}.exchange(
  node bigint, new_mark bigint, floor_ms bigint, is_barrier boolean, logs int[], seen bigint[],
  seen_marks bigint[], max_bytes int[], counts int[], lengths int[], sent bytea,
  INOUT answer json, INOUT fetched text
) LANGUAGE plpgsql AS $$
DECLARE
  a record; e record; batches bytea[]; taken int := 0; start int := 1; room int;
  heads json[] := '{}'; ends bigint[]; has_news boolean := false;
  listed bigint[] := '{}'; pieces bytea[] := '{}';
BEGIN
  -- With the node's lock its retries cannot pile up behind a standby that is away.
  PERFORM ${byIndex},
    set_config('synchronous_commit', 'on', true), set_config('lock_timeout', '5s', true),
    set_config('client_min_messages', 'warning', true),
    pg_advisory_xact_lock('${s}.nodes'::regclass::int, (node % 2147483647)::int);
  FOR i IN 1..cardinality(logs) LOOP
    batches := '{}';
    FOR n IN 1..counts[i] LOOP
      taken := taken + 1;
      batches[n] := substring(sent FROM start FOR lengths[taken]);
      start := start + lengths[taken];
    END LOOP;
    a := ${s}.append(logs[i], seen[i], seen_marks[i], batches, new_mark, floor_ms);
    heads[i] := json_build_array(a.state, a.old_end, a.new_end, a.new_stamp);
    ends[i] := CASE WHEN a.state = 'found' THEN a.old_end ELSE 0 END;
    has_news := has_news OR ends[i] > seen[i];
  END LOOP;
  -- An entry can be visible before a standby has it. A commit that writes waits for the standby.
  IF (is_barrier OR has_news) AND current_setting('synchronous_standby_names') <> '' THEN
    PERFORM setval('${s}.fence', 1);
  END IF;
  COMMIT;
  -- Not before the commit: a notifying transaction holds a lock of the whole server as it commits.
  IF taken > 0 THEN
    PERFORM set_config('synchronous_commit', 'off', true), pg_notify('${channel}', node::text);
  END IF;
  IF has_news THEN
    PERFORM ${byIndex};
  END IF;
  FOR i IN 1..cardinality(logs) LOOP
    room := max_bytes[i];
    CONTINUE WHEN ends[i] <= seen[i] OR room = 0;
    FOR e IN SELECT * FROM ${s}.entries
      WHERE log = logs[i] AND position > seen[i] AND position <= least(ends[i], seen[i] + 4096)
      ORDER BY position
    LOOP
      pieces := array_append(pieces, e.batch);
      listed := array_append(listed, i - 1::bigint);
      listed := array_append(listed, e.position);
      listed := array_append(listed, e.mark);
      listed := array_append(listed, e.stamp);
      listed := array_append(listed, length(e.batch)::bigint);
      room := room - length(e.batch);
      EXIT WHEN room <= 0;
    END LOOP;
  END LOOP;
  IF has_news THEN
    SELECT encode(string_agg(p, ''), 'hex') INTO fetched FROM unnest(pieces) p;
  END IF;
  answer := json_build_array(
    date_part('epoch', pg_postmaster_start_time()), pg_is_in_recovery(), ${wallMsSql},
    heads, listed);
END $$;`;
}

export function commitCheckpoint(
  s: string,
  { name, parameters, trim }: Record<"name" | "parameters" | "trim", string>,
): string {
  return `-- Entries stay from the replaced checkpoint on, so that nodes a little behind can read on.
CREATE PROCEDURE ${s}.${name}(
  l int, new_position bigint, new_mark bigint, new_manifest bytea, new_files json,
  ${parameters}INOUT stored boolean
) LANGUAGE plpgsql AS $$
DECLARE replaced bigint;
BEGIN
  PERFORM set_config('synchronous_commit', 'local', true), set_config('lock_timeout', '5s', true);
  SELECT position INTO STRICT replaced FROM ${s}.checkpoints WHERE log = l FOR UPDATE;
  stored := new_position > replaced
    AND EXISTS (SELECT FROM ${s}.entries WHERE log = l AND position = new_position AND mark = new_mark)
    AND NOT EXISTS (
      SELECT FROM json_to_recordset(new_files) f(key text, bytes bigint) WHERE bytes IS DISTINCT FROM
        (SELECT sum(length(piece)) FROM ${s}.runs r WHERE log = l AND r.key = f.key));
  IF stored THEN
    UPDATE ${s}.checkpoints
      SET position = new_position, mark = new_mark, manifest = new_manifest, files = new_files
      WHERE log = l;
    DELETE FROM ${s}.runs
      WHERE log = l AND key NOT IN (SELECT f.key FROM json_to_recordset(new_files) f(key text));
    ${trim}
  END IF;
  COMMIT;
END $$;`;
}
