/**
 * What the schema needs for values that stay in the log (log/database/stored-values.ts).
 *
 * A log that keeps entries has a row at position -1. Its `mark` is the trim position, and its
 * `stamp` the kept bytes. Every role calls `append`, which reads that row: another table would need
 * privileges that a role may lack, and another column a migration that waits for every dump.
 */
import { keptEntryMinRatio } from "../log/database/stored-values.ts";
import { sumBytes } from "./exchange-call.ts";
import { append, byIndex, commitCheckpoint, quoted, unsynced } from "./schema.ts";

/** One step of compaction handles this many rows of each table, and fewer if they are large. */
const stepMaxRows = 4_096;
const stepMaxBytes = 16_777_216;

export function valueSql(schema: string): string {
  const s = quoted(schema);
  const commit = { name: "commit_checkpoint_2", parameters: "keeps boolean, ", trim: trim(s) };
  return [
    `CREATE TABLE ${s}.pieces (
  log int, position bigint, start int, piece bytea NOT NULL, PRIMARY KEY (log, position, start));
ALTER TABLE ${s}.pieces ALTER piece SET STORAGE EXTERNAL, SET (toast_tuple_target = 8160);`,
    append(s, trimPosition(s)),
    commitCheckpoint(s, commit),
    compact(s),
  ].join("\n\n");
}

export function valueGrantsSql({ schema, role }: { schema: string; role: string }): string {
  const s = quoted(schema);
  return `GRANT SELECT, INSERT, UPDATE, DELETE ON ${s}.pieces TO ${quoted(role)};
GRANT EXECUTE ON ROUTINE ${s}.commit_checkpoint_2, ${s}.reclaim TO ${quoted(role)};`;
}

/** Whether schema $1 has these objects, and the role may use them. */
export const valuesUsableSql = `SELECT count(*) = 2 FROM pg_proc p, pg_class t
  WHERE (p.pronamespace, t.relnamespace, t.relname) = (to_regnamespace($1), to_regnamespace($1), 'pieces')
  AND p.proname IN ('commit_checkpoint_2', 'reclaim') AND has_function_privilege(p.oid, 'EXECUTE')
  AND (SELECT bool_and(has_table_privilege(t.oid, r)) FROM unnest('{SELECT,INSERT,UPDATE,DELETE}'::text[]) r)`;

/** The value with `w.start` and `w.bytes` in the entry `e`. */
export const valueInEntrySql = `substring(e.batch FROM w.start + ${sumBytes + 1} FOR w.bytes)`;

function trimPosition(s: string): string {
  return `coalesce((SELECT mark FROM ${s}.entries WHERE log = l AND position = -1), 0)`;
}

function trim(s: string): string {
  return `IF keeps OR ${trimPosition(s)} > 0 THEN
      PERFORM ${byIndex};
      INSERT INTO ${s}.entries AS kept
        SELECT l, -1, greatest(replaced, 1), coalesce(sum(length(batch)), 0), '' FROM ${s}.entries
        WHERE log = l AND position >= greatest(${trimPosition(s)}, 1) AND position < replaced
        ON CONFLICT (log, position) DO UPDATE SET mark = excluded.mark, stamp = kept.stamp + excluded.stamp;
    ELSE
      DELETE FROM ${s}.entries WHERE log = l AND position < replaced;
    END IF;`;
}

/** Existing schemas and their grants have this procedure under the name `reclaim`. */
function compact(s: string): string {
  const inRange = "log = l AND position > above AND position <= reached";
  const live = "unnest(positions, starts, lengths) w(at, start, bytes)";
  const stepEnd = (table: string, column: string): string => `(SELECT min(position) FROM (
      SELECT position, sum(length(${column}) + ${stepMaxBytes / stepMaxRows}) OVER (ORDER BY position) total
      FROM ${s}.${table} WHERE ${inRange} ORDER BY position LIMIT ${stepMaxRows}) t
      WHERE total >= ${stepMaxBytes})`;
  return `-- Deletes the values of some kept entries, except those that a checkpoint refers to.
CREATE PROCEDURE ${s}.reclaim(
  l int, seen bigint, seen_mark bigint, above bigint, up_to bigint,
  positions bigint[], starts int[], lengths int[], INOUT reached bigint
) LANGUAGE plpgsql AS $$
DECLARE stored bigint; dense bigint[]; of_pieces bigint; copied bigint; of_entries bigint;
BEGIN
  PERFORM ${byIndex},
    ${unsynced}, set_config('lock_timeout', '5s', true);
  -- In the order of a restore, which could otherwise be the victim of a deadlock.
  LOCK TABLE ${s}.pieces, ${s}.entries IN ROW EXCLUSIVE MODE;
  SELECT position INTO STRICT stored FROM ${s}.checkpoints WHERE log = l FOR UPDATE;
  reached := least(up_to, seen - 1, ${trimPosition(s)} - 1);
  -- After a failover or restore, the caller's checkpoint may describe another log.
  IF reached <= above OR stored < seen OR NOT EXISTS (
    SELECT FROM ${s}.entries WHERE log = l AND position = seen AND mark = seen_mark)
  THEN
    reached := NULL;
    COMMIT;
    RETURN;
  END IF;
  reached := least(reached,
    ${stepEnd("entries", "batch")},
    ${stepEnd("pieces", "piece")});
  WITH gone AS (
    DELETE FROM ${s}.pieces WHERE ${inRange}
    AND (position, start) NOT IN (SELECT at, w.start FROM ${live}) RETURNING length(piece))
  SELECT coalesce(sum(length), 0) INTO of_pieces FROM gone;
  dense := ARRAY(
    SELECT at FROM ${live} WHERE at <= reached GROUP BY at
    HAVING sum(bytes) >= ${keptEntryMinRatio} * (SELECT length(batch) FROM ${s}.entries WHERE log = l AND position = at));
  WITH added AS (
    INSERT INTO ${s}.pieces SELECT l, at, w.start, v.piece FROM ${live}, LATERAL (
      SELECT ${valueInEntrySql} piece FROM ${s}.entries e WHERE log = l AND position = at LIMIT 1) v
    WHERE at > above AND at <= reached AND at NOT IN (SELECT unnest(dense))
    ON CONFLICT (log, position, start) DO UPDATE SET piece = excluded.piece RETURNING length(piece))
  SELECT coalesce(sum(length), 0) INTO copied FROM added;
  WITH gone AS (
    DELETE FROM ${s}.entries WHERE ${inRange}
    AND position NOT IN (SELECT unnest(dense)) RETURNING length(batch))
  SELECT coalesce(sum(length), 0) INTO of_entries FROM gone;
  UPDATE ${s}.entries SET stamp = greatest(0, stamp + copied - of_pieces - of_entries)
    WHERE log = l AND position = -1 AND of_pieces + of_entries > 0;
  COMMIT;
END $$;`;
}
