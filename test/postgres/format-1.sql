-- A log of schema format 1, by pg_dump --inserts. Every later version must open it.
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
CREATE SCHEMA format_1;
CREATE FUNCTION format_1.append(l integer, seen bigint, seen_mark bigint, batches bytea[], new_mark bigint, floor_ms bigint, OUT state text, OUT old_end bigint, OUT new_end bigint, OUT new_stamp bigint) RETURNS record
    LANGUAGE plpgsql
    AS $$
DECLARE found_mark bigint; b bytea;
BEGIN
  IF cardinality(batches) > 0 THEN
    PERFORM pg_advisory_xact_lock('"format_1".entries'::regclass::int, l);
  END IF;
  -- A new snapshot, taken behind the lock.
  SELECT position, mark, stamp INTO STRICT old_end, found_mark, new_stamp
    FROM "format_1".entries WHERE log = l ORDER BY position DESC LIMIT 1;
  new_end := old_end;
  IF seen <> old_end THEN
    SELECT mark INTO found_mark FROM "format_1".entries WHERE log = l AND position = seen;
  END IF;
  state := CASE WHEN found_mark = coalesce(seen_mark, found_mark) THEN 'found'
    WHEN found_mark IS NULL AND seen < old_end THEN 'trimmed' ELSE 'lost' END;
  IF state <> 'found' THEN RETURN; END IF;
  new_stamp := greatest(new_stamp, floor_ms, floor(date_part('epoch', clock_timestamp()) * 1000));
  FOREACH b IN ARRAY batches LOOP
    new_end := new_end + 1;
    INSERT INTO "format_1".entries VALUES (l, new_end, new_mark, new_stamp, b);
  END LOOP;
END $$;
CREATE PROCEDURE format_1.commit_checkpoint(IN l integer, IN new_position bigint, IN new_mark bigint, IN new_manifest bytea, IN new_files json, INOUT stored boolean)
    LANGUAGE plpgsql
    AS $$
DECLARE replaced bigint;
BEGIN
  PERFORM set_config('synchronous_commit', 'local', true), set_config('lock_timeout', '5s', true);
  SELECT position INTO STRICT replaced FROM "format_1".checkpoints WHERE log = l FOR UPDATE;
  stored := new_position > replaced
    AND EXISTS (SELECT FROM "format_1".entries WHERE log = l AND position = new_position AND mark = new_mark)
    AND NOT EXISTS (
      SELECT FROM json_to_recordset(new_files) f(key text, bytes bigint) WHERE bytes IS DISTINCT FROM
        (SELECT sum(length(piece)) FROM "format_1".runs r WHERE log = l AND r.key = f.key));
  IF stored THEN
    UPDATE "format_1".checkpoints
      SET position = new_position, mark = new_mark, manifest = new_manifest, files = new_files
      WHERE log = l;
    DELETE FROM "format_1".runs
      WHERE log = l AND key NOT IN (SELECT f.key FROM json_to_recordset(new_files) f(key text));
    DELETE FROM "format_1".entries WHERE log = l AND position < replaced;
  END IF;
  COMMIT;
END $$;
CREATE PROCEDURE format_1.exchange(IN node bigint, IN new_mark bigint, IN floor_ms bigint, IN is_barrier boolean, IN logs integer[], IN seen bigint[], IN seen_marks bigint[], IN max_bytes integer[], IN counts integer[], IN lengths integer[], IN sent bytea, INOUT answer json, INOUT fetched text)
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
    pg_advisory_xact_lock('"format_1".nodes'::regclass::int, (node % 2147483647)::int);
  FOR i IN 1..cardinality(logs) LOOP
    batches := '{}';
    FOR n IN 1..counts[i] LOOP
      taken := taken + 1;
      batches[n] := substring(sent FROM start FOR lengths[taken]);
      start := start + lengths[taken];
    END LOOP;
    a := "format_1".append(logs[i], seen[i], seen_marks[i], batches, new_mark, floor_ms);
    heads[i] := json_build_array(a.state, a.old_end, a.new_end, a.new_stamp);
    ends[i] := CASE WHEN a.state = 'found' THEN a.old_end ELSE 0 END;
    has_news := has_news OR ends[i] > seen[i];
  END LOOP;
  -- An entry can be visible before a standby has it. A commit that writes waits for the standby.
  IF (is_barrier OR has_news) AND current_setting('synchronous_standby_names') <> '' THEN
    PERFORM setval('"format_1".fence', 1);
  END IF;
  COMMIT;
  -- Not before the commit: a notifying transaction holds a lock of the whole server as it commits.
  IF taken > 0 THEN
    PERFORM set_config('synchronous_commit', 'off', true), pg_notify('format_1', node::text);
  END IF;
  IF has_news THEN
    PERFORM set_config('enable_seqscan', 'off', true), set_config('enable_bitmapscan', 'off', true),
    set_config('plan_cache_mode', 'force_generic_plan', true), set_config('jit', 'off', true);
  END IF;
  FOR i IN 1..cardinality(logs) LOOP
    room := max_bytes[i];
    CONTINUE WHEN ends[i] <= seen[i] OR room = 0;
    FOR e IN SELECT * FROM "format_1".entries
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
CREATE FUNCTION format_1.log_format() RETURNS integer
    LANGUAGE sql
    AS $$SELECT 1$$;
SET default_tablespace = '';
SET default_table_access_method = heap;
CREATE TABLE format_1.checkpoints (
    log integer NOT NULL,
    "position" bigint NOT NULL,
    mark bigint,
    manifest bytea,
    files json
);
CREATE TABLE format_1.cluster (
    sole boolean DEFAULT true NOT NULL,
    id text NOT NULL,
    name text NOT NULL,
    partitions integer NOT NULL,
    CONSTRAINT cluster_sole_check CHECK (sole)
);
CREATE TABLE format_1.entries (
    log integer NOT NULL,
    "position" bigint NOT NULL,
    mark bigint NOT NULL,
    stamp bigint NOT NULL,
    batch bytea NOT NULL
)
WITH (toast_tuple_target='8160');
ALTER TABLE ONLY format_1.entries ALTER COLUMN batch SET STORAGE EXTERNAL;
CREATE SEQUENCE format_1.fence
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1;
CREATE TABLE format_1.nodes (
    node bigint NOT NULL,
    beat bigint NOT NULL,
    facts text NOT NULL
);
CREATE TABLE format_1.runs (
    log integer NOT NULL,
    key text NOT NULL,
    start bigint NOT NULL,
    piece bytea NOT NULL
);
ALTER TABLE ONLY format_1.runs ALTER COLUMN piece SET STORAGE EXTERNAL;
INSERT INTO format_1.checkpoints VALUES (0, 3, 4398607223166657, '\x7b22666f726d6174223a312c226e65787452756e223a332c22706172746974696f6e223a302c2272756e73223a5b7b226279746573223a3333312c22636865636b73756d223a323731303736353838372c226964223a312c226b696e64223a2262617365222c22726f7773223a357d2c7b226279746573223a3138362c22636865636b73756d223a313633383434313439362c226964223a322c226b696e64223a2264656c7461222c22726f7773223a327d5d2c227374617465223a7b22646967657374223a31373136373232323436332c22686f72697a6f6e223a2d312c22696e7374616c6c6564223a302c226e6f746564446967657374223a302c226e6f7465644e756d626572223a302c226e756d626572223a322c22706f736974696f6e223a332c227465726d223a312c2274696d657374616d70223a313739383136353939383032392c22746f6b656e223a22383063313136306238643832613030663030222c2277726974657273223a2231203136373136363732363838343236303720343030353836333838353336313132362032227d7d0a32353465643831650a', '[{"key":"1671667268842607-1-331-2710765887","bytes":331},{"key":"1671667268842607-2-186-1638441496","bytes":186}]');
INSERT INTO format_1.cluster VALUES (true, '26d9f1ac4803790e19f5613127e58f5d', 'Truba', 1);
INSERT INTO format_1.entries VALUES (0, 2, 1726387409907813, 1798165997941, '\x6848c83103000000010000000100000000000000010000000000000073a90baba2010000fd96437c010000002d00000028157e375a3646706a394932796b56433046557e317e300764656661756c7400696e206120626173652072756e');
INSERT INTO format_1.entries VALUES (0, 3, 4398607223166657, 1798165998029, '\x5a123f8f030000000100000001000000000000000200000000000000c8a90baba2010000af520792010000002a00000028157e375a3646706a394932796b56433046557e327e300764656661756c7400696e20612064656c7461');
INSERT INTO format_1.entries VALUES (0, 4, 7643261547658526, 1798165998070, '\x2014f9e1030000000100000001000000000000000300000000000000f3a90baba2010000d5bac80a010000002b00000028157e375a3646706a394932796b56433046557e337e300764656661756c7400696e20616e20656e747279');
INSERT INTO format_1.runs VALUES (0, '1671667268842607-1-331-2710765887', 0, '\x545255424152554e010000000000000001000000000000000000000012bc5bb254424c4be300000005000000000000005b6f51673983764c080000001f5d0c05030100000000000000f03f40000000de5b3b93030764656661756c74000000000000f03f005097bab02a7a4200010000000000000000000000000000000000000000000000000000000000004cdd401400000000000000804f1241001c00000078986a8c0408000000000000f03f000000000000f03f75a90baba20100696e206120626173652072756e10000000de7406d10b10375a3646706a394932796b5643304655000000000000f03f000000000000f03f0d00000025b9b4730c10000000000000f03f000000000000f03f8801e436000000000000f03f30464f4f540100000005000000000000004b0100000000000001000000000000000e16e75a00000000000000003f0193a1');
INSERT INTO format_1.runs VALUES (0, '1671667268842607-2-186-1638441496', 0, '\x545255424152554e0100000000000000020000000000000000000000e26ec5c554424c4b52000000020000000000000069fdc5baf3ee99721900000025d6e1db04080000000000000040000000000000f03fcda90baba20100696e20612064656c74610d0000003894ca450c10000000000000f03f00000000000000400d921261000000000000004030464f4f54010000000200000000000000ba000000000000000200000000000000cdab1d13000000000000000018a2a861');
SELECT pg_catalog.setval('format_1.fence', 1, false);
ALTER TABLE ONLY format_1.checkpoints
    ADD CONSTRAINT checkpoints_pkey PRIMARY KEY (log);
ALTER TABLE ONLY format_1.cluster
    ADD CONSTRAINT cluster_pkey PRIMARY KEY (sole);
ALTER TABLE ONLY format_1.entries
    ADD CONSTRAINT entries_pkey PRIMARY KEY (log, "position");
ALTER TABLE ONLY format_1.nodes
    ADD CONSTRAINT nodes_pkey PRIMARY KEY (node);
ALTER TABLE ONLY format_1.runs
    ADD CONSTRAINT runs_pkey PRIMARY KEY (log, key, start);
