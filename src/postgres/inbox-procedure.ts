/**
 * The exchange procedure of a migrated schema. It settles and claims inbox rows in the same commit
 * as the plain exchange, and then reads the next rows (log/database/inbox.ts). exchange-call.ts
 * builds its arguments. It never waits for a row lock, so an operator's open transaction cannot
 * block the log.
 */
import { limits } from "../base/limits.ts";
import { byIndex, quoted, unsynced, wallMsSql } from "./schema.ts";

/** Evaluated in each statement, so that a transaction's end and its rows are seen together. */
const above = `(SELECT least(above, min(o.start)) FROM unnest(open_ids, open_above) o(id, start)
      WHERE pg_visible_in_snapshot(o.id, pg_current_snapshot()))`;

/** The procedure tracks open transactions: see `InboxRead.open`. */
export function exchangeProcedure(schema: string): string {
  const s = quoted(schema);
  return `-- As exchange, with entries in base64, and with the inbox's part unless above is NULL.
CREATE PROCEDURE ${s}.exchange_3(
  node bigint, new_mark bigint, floor_ms bigint, is_barrier boolean, logs int[], seen bigint[],
  seen_marks bigint[], max_bytes int[], counts int[], lengths int[], sent bytea,
  invalid json, steps json, appending int[], inbox_sent bytea, above bigint, wanted int, retries json,
  open_ids xid8[], open_above bigint[],
  INOUT answer json, INOUT fetched text, INOUT inbox_answer json
) LANGUAGE plpgsql AS $$
DECLARE
  step record; r record; a record; at int; batches bytea[]; positions bigint[] := '{}';
  lowest bigint; listed json; is_quiet boolean := false; snap pg_snapshot; still_open bigint[]; highest bigint;
BEGIN
  IF steps IS NOT NULL OR invalid IS NOT NULL THEN
    -- All locks first, in the order in which exchange takes them.
    PERFORM ${byIndex},
      set_config('lock_timeout', '5s', true),
      pg_advisory_xact_lock('${s}.nodes'::regclass::int, (node % 2147483647)::int);
    -- A restore locks inbox before entries; the other order could make it a deadlock's victim.
    LOCK TABLE ${s}.inbox IN ROW EXCLUSIVE MODE;
    FOR i IN 1..cardinality(logs) LOOP
      CONTINUE WHEN counts[i] = 0 AND logs[i] <> ALL(appending);
      PERFORM pg_advisory_xact_lock('${s}.entries'::regclass::int, logs[i]);
    END LOOP;
${steps(s)}
  END IF;
  CALL ${s}.exchange(node, new_mark, floor_ms, is_barrier, logs, seen, seen_marks, max_bytes,
    counts, lengths, sent, answer, fetched);
  fetched := encode(decode(fetched, 'hex'), 'base64');
  IF above IS NULL THEN RETURN; END IF;
  IF cardinality(appending) > 0 THEN PERFORM ${unsynced}, pg_notify('${schema}', node::text); END IF;
  -- Releases entries before inbox is locked again.
  COMMIT;
  PERFORM ${byIndex},
    set_config('lock_timeout', '5s', true), ${unsynced};
${read(s)}
  IF is_quiet THEN PERFORM setval('${s}.inbox_quiet', ${wallMsSql}::bigint + ${limits.inboxQuietMs}); END IF;
  inbox_answer := json_build_array(positions, lowest, listed, is_quiet, still_open, highest);
END $$;`;
}

/** A step with a position is a settlement, and a step with ids is a claim. */
function steps(s: string): string {
  const append = (batches: string): string =>
    `${s}.append(step.log, seen[at], seen_marks[at], ${batches}, new_mark, floor_ms)`;
  const refuse = (which: string): string => `UPDATE ${s}.inbox SET log = NULL, position = NULL,
          error = r.error, retry_order = CASE WHEN r.error ~ '^NO(QUEUE|KIND) ' THEN 0 ELSE ${wallMsSql} END
        WHERE number = (SELECT number FROM ${s}.inbox
          WHERE number = r.number AND ${which} FOR UPDATE SKIP LOCKED)`;
  const isClaimed = "(log, position) = (step.log, step.position)";
  return `    FOR r IN SELECT * FROM json_to_recordset(invalid) x(number bigint, id uuid, error text) LOOP
      ${refuse("id = r.id AND position IS NULL")};
    END LOOP;
    FOR step IN SELECT * FROM json_to_recordset(steps)
      x(log int, position bigint, numbers bigint[], ids uuid[], errors json, start int, length int)
    LOOP
      at := array_position(logs, step.log);
      batches := ARRAY[substring(inbox_sent FROM step.start FOR step.length)];
      IF step.position IS NULL THEN
        positions := array_append(positions, 0::bigint);
        CONTINUE WHEN at IS NULL OR step.ids <> ARRAY(SELECT id FROM ${s}.inbox
          WHERE number = ANY(step.numbers) AND position IS NULL ORDER BY number
          FOR NO KEY UPDATE SKIP LOCKED);
        a := ${append("batches")};
        CONTINUE WHEN a.state <> 'found';
        UPDATE ${s}.inbox SET log = step.log, position = a.new_end WHERE number = ANY(step.numbers);
        positions[cardinality(positions)] := a.new_end;
        CONTINUE;
      END IF;
      -- The node's verdicts hold only if its state comes from this very log.
      CONTINUE WHEN at IS NULL;
      a := ${append("'{}'")};
      CONTINUE WHEN a.state <> 'found';
      DELETE FROM ${s}.inbox WHERE number = ANY(ARRAY(SELECT number FROM ${s}.inbox
        WHERE number = ANY(step.numbers) AND ${isClaimed} FOR UPDATE SKIP LOCKED));
      CONTINUE WHEN step.length = 0;
      FOR r IN SELECT * FROM json_to_recordset(step.errors) x(number bigint, error text) LOOP
        ${refuse(isClaimed)};
        IF EXISTS (SELECT FROM ${s}.inbox WHERE number = r.number AND ${isClaimed}) THEN
          batches := '{}';
        END IF;
      END LOOP;
      a := ${append("batches")};
    END LOOP;`;
}

/**
 * SQL that reads the next inbox rows. After a failed claim it skips rows that an operator is
 * deleting. Its lock does not conflict with those of other nodes, because skipping their rows would
 * reorder the pushes. Finding several waiting rows indicates concurrent transactions.
 */
function read(s: string): string {
  const waiting = `${s}.inbox w WHERE number > ${above} AND error IS NULL AND position IS NULL`;
  return `  ${findLowestAndOpen(waiting)}
  IF lowest IS NOT NULL OR retries IS NOT NULL THEN
    SELECT json_agg(json_build_array(
        number, id, verb, target, options::text, encode(payload, 'base64'), error IS NOT NULL) ORDER BY number),
        count(*) FILTER (WHERE error IS NULL) > 1
      INTO listed, is_quiet
      FROM (
        SELECT *, sum(length(payload)) OVER (
          ORDER BY number ROWS BETWEEN UNBOUNDED PRECEDING AND 1 PRECEDING) AS before
        FROM (
          (SELECT * FROM ${waiting}
            AND (0 <> ALL(positions) OR (
              SELECT true FROM ${s}.inbox WHERE number = w.number FOR KEY SHARE SKIP LOCKED))
            ORDER BY number LIMIT wanted)
          UNION ALL
          SELECT again.* FROM json_to_recordset(retries) x(name text, count int), LATERAL (
            SELECT * FROM ${s}.inbox WHERE target = x.name AND error IS NOT NULL AND position IS NULL
            ORDER BY retry_order, number LIMIT x.count FOR UPDATE SKIP LOCKED) again
        ) due ORDER BY number LIMIT ${limits.inboxReadMaxCount}
      ) sized WHERE coalesce(before, 0) < ${limits.inboxReadBytes};
  END IF;`;
}

/**
 * A snapshot lists only the open transactions below its xmax. Any other that has numbered a row by
 * now has an id between xmax and the one that is assigned here.
 */
function findLowestAndOpen(waiting: string): string {
  return `SELECT (SELECT number FROM ${waiting} ORDER BY number LIMIT 1), pg_current_snapshot()
    INTO lowest, snap;
  IF lowest IS NOT NULL THEN
    SELECT number INTO highest FROM ${waiting} ORDER BY number DESC LIMIT 1;
    SELECT array_agg(id) INTO still_open FROM (
      SELECT pg_snapshot_xip(snap)::text::bigint UNION ALL
      SELECT generate_series(pg_snapshot_xmax(snap)::text::bigint, pg_current_xact_id()::text::bigint - 1)) o(id);
  ELSIF cardinality(open_ids) > 0 THEN
    SELECT array_agg(id::text::bigint) INTO still_open FROM unnest(open_ids) id
      WHERE NOT pg_visible_in_snapshot(id, snap);
  END IF;`;
}
