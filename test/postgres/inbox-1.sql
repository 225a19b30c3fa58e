-- A schema with an inbox, by pg_dump --inserts. Every later version must open it.
SET statement_timeout = 0;
SET lock_timeout = 0;
SET idle_in_transaction_session_timeout = 0;
SET client_encoding = 'UTF8';
SET standard_conforming_strings = on;
SELECT pg_catalog.set_config('search_path', '', false);
SET check_function_bodies = false;
SET xmloption = content;
SET client_min_messages = warning;
SET row_security = off;
CREATE SCHEMA inbox_1;
CREATE FUNCTION inbox_1.append(l integer, seen bigint, seen_mark bigint, batches bytea[], new_mark bigint, floor_ms bigint, OUT state text, OUT old_end bigint, OUT new_end bigint, OUT new_stamp bigint) RETURNS record
    LANGUAGE plpgsql
    AS $$
DECLARE found_mark bigint; b bytea;
BEGIN
  IF cardinality(batches) > 0 THEN
    PERFORM pg_advisory_xact_lock('"inbox_1".entries'::regclass::int, l);
  END IF;
  -- A new snapshot, taken behind the lock.
  SELECT position, mark, stamp INTO STRICT old_end, found_mark, new_stamp
    FROM "inbox_1".entries WHERE log = l ORDER BY position DESC LIMIT 1;
  new_end := old_end;
  IF seen <> old_end THEN
    SELECT mark INTO found_mark FROM "inbox_1".entries WHERE log = l AND position = seen;
  END IF;
  state := CASE WHEN found_mark = coalesce(seen_mark, found_mark) THEN 'found'
    WHEN found_mark IS NULL AND seen < old_end THEN 'trimmed' ELSE 'lost' END;
  IF state <> 'found' THEN RETURN; END IF;
  new_stamp := greatest(new_stamp, floor_ms, floor(date_part('epoch', clock_timestamp()) * 1000));
  FOREACH b IN ARRAY batches LOOP
    new_end := new_end + 1;
    INSERT INTO "inbox_1".entries VALUES (l, new_end, new_mark, new_stamp, b);
  END LOOP;
END $$;
CREATE PROCEDURE inbox_1.commit_checkpoint(IN l integer, IN new_position bigint, IN new_mark bigint, IN new_manifest bytea, IN new_files json, INOUT stored boolean)
    LANGUAGE plpgsql
    AS $$
DECLARE replaced bigint;
BEGIN
  PERFORM set_config('synchronous_commit', 'local', true), set_config('lock_timeout', '5s', true);
  SELECT position INTO STRICT replaced FROM "inbox_1".checkpoints WHERE log = l FOR UPDATE;
  stored := new_position > replaced
    AND EXISTS (SELECT FROM "inbox_1".entries WHERE log = l AND position = new_position AND mark = new_mark)
    AND NOT EXISTS (
      SELECT FROM json_to_recordset(new_files) f(key text, bytes bigint) WHERE bytes IS DISTINCT FROM
        (SELECT sum(length(piece)) FROM "inbox_1".runs r WHERE log = l AND r.key = f.key));
  IF stored THEN
    UPDATE "inbox_1".checkpoints
      SET position = new_position, mark = new_mark, manifest = new_manifest, files = new_files
      WHERE log = l;
    DELETE FROM "inbox_1".runs
      WHERE log = l AND key NOT IN (SELECT f.key FROM json_to_recordset(new_files) f(key text));
    DELETE FROM "inbox_1".entries WHERE log = l AND position < replaced;
  END IF;
  COMMIT;
END $$;
CREATE PROCEDURE inbox_1.exchange(IN node bigint, IN new_mark bigint, IN floor_ms bigint, IN is_barrier boolean, IN logs integer[], IN seen bigint[], IN seen_marks bigint[], IN max_bytes integer[], IN counts integer[], IN lengths integer[], IN sent bytea, INOUT answer json, INOUT fetched text)
    LANGUAGE plpgsql
    AS $$
DECLARE
  a record; e record; batches bytea[]; taken int := 0; start int := 1; room int;
  heads json[] := '{}'; ends bigint[]; has_news boolean := false;
  listed bigint[] := '{}'; pieces bytea[] := '{}';
BEGIN
  -- With the node's lock its retries cannot pile up behind a standby that is away.
  PERFORM set_config('enable_seqscan', 'off', true), set_config('enable_bitmapscan', 'off', true),
    set_config('plan_cache_mode', 'force_generic_plan', true), set_config('jit', 'off', true),
    set_config('synchronous_commit', 'on', true), set_config('lock_timeout', '5s', true),
    set_config('client_min_messages', 'warning', true),
    pg_advisory_xact_lock('"inbox_1".nodes'::regclass::int, (node % 2147483647)::int);
  FOR i IN 1..cardinality(logs) LOOP
    batches := '{}';
    FOR n IN 1..counts[i] LOOP
      taken := taken + 1;
      batches[n] := substring(sent FROM start FOR lengths[taken]);
      start := start + lengths[taken];
    END LOOP;
    a := "inbox_1".append(logs[i], seen[i], seen_marks[i], batches, new_mark, floor_ms);
    heads[i] := json_build_array(a.state, a.old_end, a.new_end, a.new_stamp);
    ends[i] := CASE WHEN a.state = 'found' THEN a.old_end ELSE 0 END;
    has_news := has_news OR ends[i] > seen[i];
  END LOOP;
  -- An entry can be visible before a standby has it. A commit that writes waits for the standby.
  IF (is_barrier OR has_news) AND current_setting('synchronous_standby_names') <> '' THEN
    PERFORM setval('"inbox_1".fence', 1);
  END IF;
  COMMIT;
  -- Not before the commit: a notifying transaction holds a lock of the whole server as it commits.
  IF taken > 0 THEN
    PERFORM set_config('synchronous_commit', 'off', true), pg_notify('inbox_1', node::text);
  END IF;
  IF has_news THEN
    PERFORM set_config('enable_seqscan', 'off', true), set_config('enable_bitmapscan', 'off', true),
    set_config('plan_cache_mode', 'force_generic_plan', true), set_config('jit', 'off', true);
  END IF;
  FOR i IN 1..cardinality(logs) LOOP
    room := max_bytes[i];
    CONTINUE WHEN ends[i] <= seen[i] OR room = 0;
    FOR e IN SELECT * FROM "inbox_1".entries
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
    date_part('epoch', pg_postmaster_start_time()), pg_is_in_recovery(), floor(date_part('epoch', clock_timestamp()) * 1000),
    heads, listed);
END $$;
CREATE PROCEDURE inbox_1.exchange_2(IN node bigint, IN new_mark bigint, IN floor_ms bigint, IN is_barrier boolean, IN logs integer[], IN seen bigint[], IN seen_marks bigint[], IN max_bytes integer[], IN counts integer[], IN lengths integer[], IN sent bytea, IN invalid json, IN steps json, IN appending integer[], IN inbox_sent bytea, IN above bigint, IN wanted integer, IN retries json, INOUT answer json, INOUT fetched text, INOUT inbox_answer json)
    LANGUAGE plpgsql
    AS $$
DECLARE
  step record; r record; a record; at int; batches bytea[]; positions bigint[] := '{}';
  lowest bigint; listed json; is_quiet boolean := false;
BEGIN
  IF steps IS NOT NULL OR invalid IS NOT NULL THEN
    -- All locks first, in the order in which exchange takes them.
    PERFORM set_config('enable_seqscan', 'off', true), set_config('enable_bitmapscan', 'off', true),
    set_config('plan_cache_mode', 'force_generic_plan', true), set_config('jit', 'off', true),
      set_config('lock_timeout', '5s', true),
      pg_advisory_xact_lock('"inbox_1".nodes'::regclass::int, (node % 2147483647)::int);
    -- A restore locks inbox before entries; the other order could make it a deadlock's victim.
    LOCK TABLE "inbox_1".inbox IN ROW EXCLUSIVE MODE;
    FOR i IN 1..cardinality(logs) LOOP
      CONTINUE WHEN counts[i] = 0 AND logs[i] <> ALL(appending);
      PERFORM pg_advisory_xact_lock('"inbox_1".entries'::regclass::int, logs[i]);
    END LOOP;
    FOR r IN SELECT * FROM json_to_recordset(invalid) x(number bigint, id uuid, error text) LOOP
      UPDATE "inbox_1".inbox SET log = NULL, position = NULL,
          error = r.error, retry_order = CASE WHEN r.error ~ '^NO(QUEUE|KIND) ' THEN 0 ELSE floor(date_part('epoch', clock_timestamp()) * 1000) END
        WHERE number = (SELECT number FROM "inbox_1".inbox
          WHERE number = r.number AND id = r.id AND position IS NULL FOR UPDATE SKIP LOCKED);
    END LOOP;
    FOR step IN SELECT * FROM json_to_recordset(steps)
      x(log int, position bigint, numbers bigint[], ids uuid[], errors json, start int, length int)
    LOOP
      at := array_position(logs, step.log);
      batches := ARRAY[substring(inbox_sent FROM step.start FOR step.length)];
      IF step.position IS NULL THEN
        positions := array_append(positions, 0::bigint);
        CONTINUE WHEN at IS NULL OR step.ids <> ARRAY(SELECT id FROM "inbox_1".inbox
          WHERE number = ANY(step.numbers) AND position IS NULL ORDER BY number
          FOR NO KEY UPDATE SKIP LOCKED);
        a := "inbox_1".append(step.log, seen[at], seen_marks[at], batches, new_mark, floor_ms);
        CONTINUE WHEN a.state <> 'found';
        UPDATE "inbox_1".inbox SET log = step.log, position = a.new_end WHERE number = ANY(step.numbers);
        positions[cardinality(positions)] := a.new_end;
        CONTINUE;
      END IF;
      -- The node's verdicts hold only if its state comes from this very log.
      CONTINUE WHEN at IS NULL;
      a := "inbox_1".append(step.log, seen[at], seen_marks[at], '{}', new_mark, floor_ms);
      CONTINUE WHEN a.state <> 'found';
      DELETE FROM "inbox_1".inbox WHERE number = ANY(ARRAY(SELECT number FROM "inbox_1".inbox
        WHERE number = ANY(step.numbers) AND (log, position) = (step.log, step.position) FOR UPDATE SKIP LOCKED));
      CONTINUE WHEN step.length = 0;
      FOR r IN SELECT * FROM json_to_recordset(step.errors) x(number bigint, error text) LOOP
        UPDATE "inbox_1".inbox SET log = NULL, position = NULL,
          error = r.error, retry_order = CASE WHEN r.error ~ '^NO(QUEUE|KIND) ' THEN 0 ELSE floor(date_part('epoch', clock_timestamp()) * 1000) END
        WHERE number = (SELECT number FROM "inbox_1".inbox
          WHERE number = r.number AND (log, position) = (step.log, step.position) FOR UPDATE SKIP LOCKED);
        IF EXISTS (SELECT FROM "inbox_1".inbox WHERE number = r.number AND (log, position) = (step.log, step.position)) THEN
          batches := '{}';
        END IF;
      END LOOP;
      a := "inbox_1".append(step.log, seen[at], seen_marks[at], batches, new_mark, floor_ms);
    END LOOP;
  END IF;
  CALL "inbox_1".exchange(node, new_mark, floor_ms, is_barrier, logs, seen, seen_marks, max_bytes,
    counts, lengths, sent, answer, fetched);
  fetched := encode(decode(fetched, 'hex'), 'base64');
  IF above IS NULL THEN RETURN; END IF;
  IF cardinality(appending) > 0 THEN PERFORM set_config('synchronous_commit', 'off', true), pg_notify('inbox_1', node::text); END IF;
  -- Releases entries before inbox is locked again.
  COMMIT;
  PERFORM set_config('enable_seqscan', 'off', true), set_config('enable_bitmapscan', 'off', true),
    set_config('plan_cache_mode', 'force_generic_plan', true), set_config('jit', 'off', true),
    set_config('lock_timeout', '5s', true), set_config('synchronous_commit', 'off', true);
  SELECT number INTO lowest FROM "inbox_1".inbox w WHERE number > above AND error IS NULL AND position IS NULL ORDER BY number LIMIT 1;
  IF lowest IS NOT NULL OR retries IS NOT NULL THEN
    SELECT json_agg(json_build_array(
        number, id, verb, target, options::text, encode(payload, 'base64'), error IS NOT NULL) ORDER BY number),
        count(*) FILTER (WHERE error IS NULL) > 1
      INTO listed, is_quiet
      FROM (
        SELECT *, sum(length(payload)) OVER (
          ORDER BY number ROWS BETWEEN UNBOUNDED PRECEDING AND 1 PRECEDING) AS before
        FROM (
          (SELECT * FROM "inbox_1".inbox w WHERE number > above AND error IS NULL AND position IS NULL
            AND (0 <> ALL(positions) OR (
              SELECT true FROM "inbox_1".inbox WHERE number = w.number FOR KEY SHARE SKIP LOCKED))
            ORDER BY number LIMIT wanted)
          UNION ALL
          SELECT again.* FROM json_to_recordset(retries) x(name text, count int), LATERAL (
            SELECT * FROM "inbox_1".inbox WHERE target = x.name AND error IS NOT NULL AND position IS NULL
            ORDER BY retry_order, number LIMIT x.count FOR UPDATE SKIP LOCKED) again
        ) due ORDER BY number LIMIT 500
      ) sized WHERE coalesce(before, 0) < 1048576;
  END IF;
  IF is_quiet THEN PERFORM setval('"inbox_1".inbox_quiet', floor(date_part('epoch', clock_timestamp()) * 1000)::bigint + 25); END IF;
  inbox_answer := json_build_array(positions, lowest, listed, is_quiet);
END $$;
CREATE FUNCTION inbox_1.inbox_add(new_id text, cluster_id text, new_verb text, new_target text, new_options text, new_payload bytea) RETURNS uuid
    LANGUAGE plpgsql
    AS $$
BEGIN
  INSERT INTO "inbox_1".inbox (id, verb, target, options, payload)
    SELECT new_id::uuid, new_verb, new_target, new_options::json, new_payload
    WHERE cluster_id IS NULL OR cluster_id = (SELECT id FROM "inbox_1".cluster);
  IF NOT FOUND THEN
    RAISE invalid_catalog_name
      USING MESSAGE = format('the schema in database %s holds another log', current_database());
  END IF;
  PERFORM pg_notify('inbox_1', 'inbox') FROM "inbox_1".inbox_quiet
    WHERE last_value - floor(date_part('epoch', clock_timestamp()) * 1000) NOT BETWEEN 0 AND 1000;
  RETURN new_id::uuid;
END $$;
CREATE FUNCTION inbox_1.log_format() RETURNS integer
    LANGUAGE sql
    AS $$SELECT 1$$;
CREATE FUNCTION inbox_1.push(queue text, payload bytea, priority bigint DEFAULT NULL::bigint, delay interval DEFAULT NULL::interval, run_at timestamp with time zone DEFAULT NULL::timestamp with time zone, expiry interval DEFAULT NULL::interval, dedup text DEFAULT NULL::text, task_group text DEFAULT NULL::text) RETURNS uuid
    LANGUAGE plpgsql
    AS $$
DECLARE problem text := CASE
    WHEN queue IS NULL OR length(queue) NOT BETWEEN 1 AND 255 OR queue ~ '[^!-~]'
      THEN format('queue is %L; it must be 1 to 255 printable ASCII characters without spaces', left(queue, 300))
    WHEN payload IS NULL THEN 'payload is NULL; it must be text, json, jsonb or bytea'
    WHEN length(payload) > 1048576
      THEN format('payload is %s bytes; the limit is 1048576', length(payload))
    WHEN delay IS NOT NULL AND run_at IS NOT NULL THEN 'delay and run_at are given; use one of them'
    WHEN run_at < '1974-01-01Z' OR run_at >= '10000-01-01Z'
      THEN format('run_at is %s; it must be in the years 1974 to 9999', run_at)
    WHEN round(date_part('epoch', delay) * 1000) NOT BETWEEN 0 AND 315576000000
      THEN format('delay is %s; it must be from 0 ms to 10 years', delay)
    WHEN round(date_part('epoch', expiry) * 1000) NOT BETWEEN 1 AND 315576000000
      THEN format('expiry is %s; it must be from 1 ms to 10 years', expiry)
    WHEN length(convert_to(dedup, 'UTF8')) NOT BETWEEN 1 AND 128
      THEN format('dedup is %L; it must be 1 to 128 bytes', left(dedup, 200))
    WHEN length(convert_to(task_group, 'UTF8')) NOT BETWEEN 1 AND 128
      THEN format('task_group is %L; it must be 1 to 128 bytes', left(task_group, 200))
  END;
BEGIN
  IF problem IS NOT NULL THEN RAISE invalid_parameter_value USING MESSAGE = problem; END IF;
  RETURN "inbox_1".inbox_add(gen_random_uuid()::text, NULL, 'queue.push', queue, json_strip_nulls(json_build_object(
    'priority', priority::text, 'delayMs', round(date_part('epoch', delay) * 1000),
    'atMs', round(date_part('epoch', run_at) * 1000), 'expiryMs', round(date_part('epoch', expiry) * 1000),
    'dedup', dedup, 'group', task_group))::text, payload);
END $$;
CREATE FUNCTION inbox_1.push(queue text, payload json, priority bigint DEFAULT NULL::bigint, delay interval DEFAULT NULL::interval, run_at timestamp with time zone DEFAULT NULL::timestamp with time zone, expiry interval DEFAULT NULL::interval, dedup text DEFAULT NULL::text, task_group text DEFAULT NULL::text) RETURNS uuid
    LANGUAGE plpgsql
    AS $$
BEGIN RETURN "inbox_1".push(queue, convert_to(payload::text, 'UTF8'), priority, delay, run_at, expiry, dedup, task_group); END $$;
CREATE FUNCTION inbox_1.push(queue text, payload jsonb, priority bigint DEFAULT NULL::bigint, delay interval DEFAULT NULL::interval, run_at timestamp with time zone DEFAULT NULL::timestamp with time zone, expiry interval DEFAULT NULL::interval, dedup text DEFAULT NULL::text, task_group text DEFAULT NULL::text) RETURNS uuid
    LANGUAGE plpgsql
    AS $$
BEGIN RETURN "inbox_1".push(queue, convert_to(payload::text, 'UTF8'), priority, delay, run_at, expiry, dedup, task_group); END $$;
CREATE FUNCTION inbox_1.push(queue text, payload text, priority bigint DEFAULT NULL::bigint, delay interval DEFAULT NULL::interval, run_at timestamp with time zone DEFAULT NULL::timestamp with time zone, expiry interval DEFAULT NULL::interval, dedup text DEFAULT NULL::text, task_group text DEFAULT NULL::text) RETURNS uuid
    LANGUAGE plpgsql
    AS $$
BEGIN RETURN "inbox_1".push(queue, convert_to(payload, 'UTF8'), priority, delay, run_at, expiry, dedup, task_group); END $$;
SET default_tablespace = '';
SET default_table_access_method = heap;
CREATE TABLE inbox_1.checkpoints (
    log integer NOT NULL,
    "position" bigint NOT NULL,
    mark bigint,
    manifest bytea,
    files json
);
CREATE TABLE inbox_1.cluster (
    sole boolean DEFAULT true NOT NULL,
    id text NOT NULL,
    name text NOT NULL,
    partitions integer NOT NULL,
    CONSTRAINT cluster_sole_check CHECK (sole)
);
CREATE TABLE inbox_1.entries (
    log integer NOT NULL,
    "position" bigint NOT NULL,
    mark bigint NOT NULL,
    stamp bigint NOT NULL,
    batch bytea NOT NULL
)
WITH (toast_tuple_target='8160');
ALTER TABLE ONLY inbox_1.entries ALTER COLUMN batch SET STORAGE EXTERNAL;
CREATE SEQUENCE inbox_1.fence
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1;
CREATE TABLE inbox_1.inbox (
    number bigint NOT NULL,
    id uuid NOT NULL,
    created timestamp with time zone DEFAULT clock_timestamp() NOT NULL,
    verb text NOT NULL,
    target text NOT NULL,
    options json NOT NULL,
    payload bytea,
    log integer,
    "position" bigint,
    error text,
    retry_order bigint
)
WITH (fillfactor='50', autovacuum_vacuum_scale_factor='0.05');
ALTER TABLE ONLY inbox_1.inbox ALTER COLUMN payload SET STORAGE EXTERNAL;
ALTER TABLE inbox_1.inbox ALTER COLUMN number ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME inbox_1.inbox_number_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);
CREATE SEQUENCE inbox_1.inbox_quiet
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1;
CREATE TABLE inbox_1.nodes (
    node bigint NOT NULL,
    beat bigint NOT NULL,
    facts text NOT NULL
);
CREATE TABLE inbox_1.runs (
    log integer NOT NULL,
    key text NOT NULL,
    start bigint NOT NULL,
    piece bytea NOT NULL
);
ALTER TABLE ONLY inbox_1.runs ALTER COLUMN piece SET STORAGE EXTERNAL;
INSERT INTO inbox_1.checkpoints VALUES (0, 5, 2183381097775330, '\x7b22666f726d6174223a312c226e65787452756e223a322c22706172746974696f6e223a302c2272756e73223a5b7b226279746573223a3331372c22636865636b73756d223a313232313737313234392c226964223a312c226b696e64223a2262617365222c22726f7773223a357d5d2c227374617465223a7b22646967657374223a393834303338363834382c22686f72697a6f6e223a2d312c22696e7374616c6c6564223a302c226e6f746564446967657374223a302c226e6f7465644e756d626572223a302c226e756d626572223a362c22706f736974696f6e223a352c227465726d223a312c2274696d657374616d70223a313739383237383739373733392c22746f6b656e223a22383065323030626530366336633130373030222c2277726974657273223a2231203232313734303031323433343130393020353638373933303734333231333734392031227d7d0a30366138353563610a', '[{"key":"2217400124341090-1-317-1221771249","bytes":317}]');
INSERT INTO inbox_1.cluster VALUES (true, '9018c21b104c2f7b2636b9f279f098b2', 'Truba', 1);
INSERT INTO inbox_1.entries VALUES (0, 1, 4435276027548386, 1798278797622, '\x26949b3103000000010000000000000000000000000000000000000032d9c4b1a2010000000000000000000012000000070088edf1cada821f43b5ce749324353443');
INSERT INTO inbox_1.entries VALUES (0, 2, 7604792502305189, 1798278797632, '\xd79ce5e00300000001000000010000000000000001000000000000003cd9c4b1a20100004daad22401000000030000000a0002');
INSERT INTO inbox_1.entries VALUES (0, 3, 325500414255006, 1798278797678, '\x464b8e920300000001000000000000000000000000000000000000000000000000000000dd9d7b9e000000002000000088000100000000000000f03f100000002800056c617465720072656675736564');
INSERT INTO inbox_1.entries VALUES (0, 4, 5937028909592303, 1798278797701, '\x5ce80c91030000000100000000000000000000000000000000000000000000000000000000000000000000000a00000089000000000000000840');
INSERT INTO inbox_1.entries VALUES (0, 5, 2183381097775330, 1798278797739, '\x7e78232c0300000001000000000000000000000000000000000000000000000000000000c8d3ede9000000004b0000008800020000000000000000401d0000002800056c61746572007265667573656420696e2074686520737461746500000000000008401200000028000764656661756c7400636c61696d6564');
INSERT INTO inbox_1.inbox OVERRIDING SYSTEM VALUE VALUES (1, '2d0a8ca8-3e24-4ca5-82c3-bc75fecbd190', '2026-12-26 09:53:17.661392+00', 'queue.push', 'later', '{}', '\x72656675736564', NULL, NULL, 'NOQUEUE there is no queue "later"', 0);
INSERT INTO inbox_1.inbox OVERRIDING SYSTEM VALUE VALUES (2, 'a30c8de5-26d9-4303-8dfd-c7d9b1855863', '2026-12-26 09:53:17.727002+00', 'queue.push', 'later', '{}', '\x7265667573656420696e20746865207374617465', 0, 5, NULL, NULL);
INSERT INTO inbox_1.inbox OVERRIDING SYSTEM VALUE VALUES (3, '02f72764-7d19-471d-8b78-4e783de0b722', '2026-12-26 09:53:17.730259+00', 'queue.push', 'default', '{}', '\x636c61696d6564', 0, 5, NULL, NULL);
INSERT INTO inbox_1.inbox OVERRIDING SYSTEM VALUE VALUES (4, 'a965479f-2d81-47ad-89f5-10ce7ff5d49d', '2026-12-26 09:53:17.843849+00', 'queue.push', 'default', '{"expiryMs":315360000000}', '\x77616974696e67', NULL, NULL, NULL, NULL);
INSERT INTO inbox_1.inbox OVERRIDING SYSTEM VALUE VALUES (5, '96b37c08-a553-464b-8787-684455218ba2', '2026-12-26 09:53:17.847934+00', 'queue.pushmany', 'default', '{}', '\x060000006d616e792031060000006d616e792032', NULL, NULL, NULL, NULL);
INSERT INTO inbox_1.runs VALUES (0, '2217400124341090-1-317-1221771249', 0, '\x545255424152554e010000000000000001000000000000000000000012bc5bb254424c4bd50000000500000000000000e128281f34a1c649080000001f5d0c05030100000000000000f03f40000000de5b3b93030764656661756c74000000000000f03f00b09a4d1c2b7a4200010000000000000000000000000000000000000000000000000000000000004cdd401400000000000000804f12410016000000cd92a5cb04080000000000001840000000000000f03fabd9c4b1a20100636c61696d6564010000001f5d0c051f0100022b000000f145b0e3200800000000000014405b5b322c224e4f5155455545207468657265206973206e6f207175657565205c226c617465725c22225d5d464f4f540100000005000000000000003d0100000000000001000000000000000418defd0000000000000000f1bfd248');
SELECT pg_catalog.setval('inbox_1.fence', 1, false);
SELECT pg_catalog.setval('inbox_1.inbox_number_seq', 5, true);
SELECT pg_catalog.setval('inbox_1.inbox_quiet', 1798278797760, true);
ALTER TABLE ONLY inbox_1.checkpoints
    ADD CONSTRAINT checkpoints_pkey PRIMARY KEY (log);
ALTER TABLE ONLY inbox_1.cluster
    ADD CONSTRAINT cluster_pkey PRIMARY KEY (sole);
ALTER TABLE ONLY inbox_1.entries
    ADD CONSTRAINT entries_pkey PRIMARY KEY (log, "position");
ALTER TABLE ONLY inbox_1.inbox
    ADD CONSTRAINT inbox_pkey PRIMARY KEY (number);
ALTER TABLE ONLY inbox_1.nodes
    ADD CONSTRAINT nodes_pkey PRIMARY KEY (node);
ALTER TABLE ONLY inbox_1.runs
    ADD CONSTRAINT runs_pkey PRIMARY KEY (log, key, start);
CREATE INDEX inbox_refused ON inbox_1.inbox USING btree (target, retry_order, number) WHERE (error IS NOT NULL);
