-- In a statement that removes entries, an INSERT in WITH that reads a stream runs first.
\pset format unaligned
\set VERBOSITY terse
CREATE ROLE regress_archivist;
CREATE SCHEMA copy_first AUTHORIZATION regress_archivist;
GRANT INSERT ON stream.streams TO regress_archivist;
SET ROLE regress_archivist;
SET search_path = copy_first, stream;

CREATE TABLE archive(id streamid, fields streamfields);
CREATE VIEW old AS SELECT * FROM xrange('cf') WHERE id < '601-0';
CREATE VIEW outcome AS
SELECT count(*) AS saved, count(DISTINCT id) AS distinct, xlen('cf') AS kept FROM archive;
SELECT count(xadd('cf', fields('n', n), n || '-0')) FROM generate_series(1, 1000) n;

-- Runs a statement to its end, and undoes it.
CREATE FUNCTION try(statement text, OUT result outcome) LANGUAGE plpgsql AS $$
BEGIN
	EXECUTE statement;
	SELECT * INTO result FROM outcome;
	RAISE SQLSTATE 'UNDO1';
EXCEPTION WHEN SQLSTATE 'UNDO1' THEN
END $$;
\set save 'WITH saved AS (INSERT INTO archive TABLE old RETURNING id) '
\set trim 'xtrim(''cf'', minid => ''601-0'')'

-- Each saves 600 entries, whatever removes them.
CREATE TABLE removed(n bigint);
SELECT xgroup_declare('cf', 'g');
SELECT try(:'save' || removal), removal FROM unnest(ARRAY[
	'SELECT ' || :'trim',
	'SELECT * FROM ' || :'trim',
	'INSERT INTO removed SELECT ' || :'trim',
	', logged AS (INSERT INTO removed SELECT ' || :'trim' || ') SELECT',
	$$SELECT xdel('cf', id) FROM old$$,
	$$SELECT xdel('cf', ARRAY(TABLE saved))$$,
	$$SELECT xdelex('cf', ARRAY(SELECT id FROM old))$$,
	$$SELECT xackdel('cf', 'g', ARRAY(SELECT id FROM xreadgroup('cf', 'g', 'c', count => 600)))$$,
	$$SELECT xdrop('cf')$$]) removal;

-- And however the INSERT reads them.  A user's functions are PARALLEL UNSAFE by default.
CREATE FUNCTION halve(n text, OUT half int, OUT rest int) LANGUAGE sql IMMUTABLE
	AS 'SELECT n::int / 2, n::int % 2';
CREATE FUNCTION repeated(n text) RETURNS SETOF text LANGUAGE plpgsql AS 'BEGIN RETURN NEXT n; END';
SELECT try('WITH ' || copy || ' SELECT ' || :'trim'), copy FROM unnest(ARRAY[
	$$a AS (INSERT INTO archive SELECT * FROM xrange('cf', count => 600))$$,
	$$a AS (INSERT INTO archive SELECT * FROM xrevrange('cf', '600') ORDER BY fields->>'n')$$,
	$$a AS (INSERT INTO archive SELECT id FROM xrange('cf', '-', '600') WITH ORDINALITY)$$,
	$$a AS (INSERT INTO archive SELECT unnest(ARRAY(SELECT id FROM old)))$$,
	$$a AS (INSERT INTO archive SELECT id FROM old, halve(fields->>'n'))$$,
	$$a AS (INSERT INTO archive SELECT id FROM old, repeated(fields->>'n'))$$,
	$$o AS MATERIALIZED (TABLE old), a AS (INSERT INTO archive TABLE o)$$,
	$$a AS (INSERT INTO archive TABLE old LIMIT 9), b AS (INSERT INTO archive TABLE old OFFSET 9)$$
	]) copy;

-- All readers of RETURNING get each row once, also another INSERT and from a temporary file.
BEGIN;
SET LOCAL work_mem = '64kB';
WITH saved AS (INSERT INTO archive TABLE old RETURNING id, repeat('x', 500)),
	logged AS (INSERT INTO removed SELECT 1 FROM (TABLE saved LIMIT 7) s RETURNING n)
SELECT :trim, (SELECT count(*) FROM saved) AS saved, (SELECT count(*) FROM logged) AS logged,
	(SELECT count(*) FROM saved a JOIN saved b USING (id)) AS joined;
TABLE outcome;
ROLLBACK;

-- So does a reader that another INSERT has left at the last row so far.
SELECT try(:'save' || format($$, ids AS (TABLE saved),
		noted AS (INSERT INTO removed SELECT count(*) FROM (TABLE ids LIMIT %s) i)
	SELECT sum(xdel('cf', id)) FROM ids$$, n)), n
FROM unnest('{1,7,600}'::int[]) n;

-- EXPLAIN runs nothing, and with ANALYZE runs the INSERT once.
SELECT try('EXPLAIN ' || :'save' || 'SELECT ' || :'trim');
SELECT try('EXPLAIN ANALYZE ' || :'save' || 'SELECT ' || :'trim' || ' FROM generate_series(1, 2)');

PREPARE move(streampos) AS :save SELECT xtrim('cf', minid => $1);
SET plan_cache_mode = force_generic_plan;
SELECT try($$EXECUTE move('601-0')$$) FROM generate_series(1, 2);
RESET plan_cache_mode;

-- Row limits: in the query, from INTO and an SQL function, and on the fetches of a loop.
SELECT try(:'save' || 'SELECT ' || :'trim' || ' FROM saved LIMIT 1');
SELECT :'save' || 'SELECT ' || :'trim' || ' FROM saved' AS many \gset
SELECT try(format('DO $$ DECLARE n int; BEGIN %s INTO n; END $$', :'many'));
SELECT try(format('DO $$ DECLARE n int; BEGIN FOR n IN %s LOOP EXIT; END LOOP; END $$', :'many'));
CREATE FUNCTION first_row() RETURNS bigint LANGUAGE sql AS :'many';
SELECT try('SELECT first_row()');

-- The statement consumes the job whose row it reads, and releases the others.
BEGIN;
SELECT xgroup_declare('cf-requests', 'g');
SELECT count(xadd('cf-requests', fields('n', n), n || '-0')) FROM generate_series(1, 3) n;
:save SELECT id, :trim FROM xconsume('cf-requests', 'g', 'c') LIMIT 1;
TABLE outcome;
SELECT id FROM xconsume('cf-requests', 'g', 'c', count => 100);
ROLLBACK;

-- An INSERT that consumes keeps its place, after the trim.
BEGIN;
SELECT xgroup_declare('cf', 'late');
WITH saved AS (
	INSERT INTO archive
	SELECT id FROM xconsume('cf', 'late', 'c', 1) WHERE EXISTS (SELECT FROM xrevrange('cf')))
SELECT :trim;
SELECT id FROM archive;
ROLLBACK;

-- Triggers fire once: those for BEFORE ahead of the trim, and those for AFTER at the end.
BEGIN;
CREATE TABLE fired(name text, length bigint);
CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
	INSERT INTO fired VALUES (tg_name, xlen('cf'));
	RETURN new;
END $$;
CREATE TRIGGER before_all BEFORE INSERT ON archive EXECUTE FUNCTION note();
CREATE TRIGGER before_row BEFORE INSERT ON archive FOR EACH ROW EXECUTE FUNCTION note();
CREATE TRIGGER after_row AFTER INSERT ON archive FOR EACH ROW EXECUTE FUNCTION note();
CREATE TRIGGER after_all AFTER INSERT ON archive REFERENCING NEW TABLE n EXECUTE FUNCTION note();
CREATE TRIGGER capture AFTER INSERT ON archive FOR EACH ROW EXECUTE FUNCTION xcapture('cf-changes');
:save SELECT :trim;
SELECT name, length, count(*) FROM fired GROUP BY 1, 2 ORDER BY 1;
SELECT *, xlen('cf-changes') AS captured FROM outcome;
ROLLBACK;

-- A partitioned archive.  If it refuses a row, nothing is removed.
CREATE TABLE parted(LIKE archive) PARTITION BY RANGE (id);
CREATE TABLE early PARTITION OF parted FOR VALUES FROM (MINVALUE) TO ('201-0');
WITH saved AS (INSERT INTO parted TABLE old) SELECT :trim;
TABLE outcome;
BEGIN;
CREATE FOREIGN TABLE late PARTITION OF parted DEFAULT SERVER stream OPTIONS (stream 'cf-late');
WITH saved AS (INSERT INTO parted TABLE old) SELECT :trim;
SELECT tableoid::regclass, count(*) FROM parted GROUP BY 1 ORDER BY 2;
ROLLBACK;

-- Three dead jobs are saved beside each repair.
SELECT xqueue('cf-jobs', 'g');
SELECT count(xadd('cf-jobs', fields('n', n), n || '-0')) FROM generate_series(1, 3) n;
SELECT xnack('cf-jobs', 'g', 'FATAL', array_agg(id)) FROM xreadgroup('cf-jobs', 'g', 'c');
SELECT count(*) FROM xreadgroup('cf-jobs', 'g', 'c');
SELECT (try(format('WITH a AS (INSERT INTO archive SELECT id FROM %s) SELECT %s', list, repair))).saved,
	list, repair
FROM unnest(ARRAY[$$xjobs('cf-jobs', 'g', 'dead')$$, $$xjobs_range('cf-jobs', 'g', 'dead')$$]) list,
	unnest(ARRAY[$$xdiscard('cf-jobs', 'g', '{1-0,2-0,3-0}')$$, $$xcancel('cf-jobs', 'g', '1-0')$$,
		$$xredrive('cf-jobs', 'g')$$, $$xreplace('cf-jobs', 'g', '1-0', '{"n": 0}')$$]) repair
ORDER BY 2, 3;

-- All other statements read after their own changes, and fail at an entry that they have removed.
BEGIN;
CREATE FUNCTION failure(statement text) RETURNS text LANGUAGE plpgsql AS $$
BEGIN
	RETURN 'none: ' || try(statement);
EXCEPTION WHEN OTHERS THEN
	RETURN SQLSTATE;
END $$;
-- Without one of our removals, an INSERT in WITH still runs last.
CREATE FUNCTION xdiscard() RETURNS int LANGUAGE plpgsql AS 'BEGIN RETURN 0; END';
SELECT try($$WITH a AS (INSERT INTO archive SELECT * FROM xrange('cf'))
	SELECT xadd('cf', '{"n": 0}'), xdiscard()$$);
-- So does one without a stream in FROM, and an UPDATE.
WITH a AS (INSERT INTO removed SELECT xlen('cf')) SELECT :trim;
TABLE removed;
SELECT failure($$WITH a AS (UPDATE removed SET n = (SELECT count(*) FROM xrange('cf')))
	SELECT xtrim('cf', 3)$$);
SELECT xtrim('cf', 3);

-- The average of a capped stream needs two statements.  A function's query is one of its own.
SELECT failure($$WITH added AS (SELECT xadd('cf', '{"n": 1001}', maxlen => 3))
	INSERT INTO removed SELECT (SELECT avg((fields->>'n')::int) FROM xrange('cf')) FROM added$$);
SELECT xadd('cf', '{"n": 1001}', maxlen => 3) IS NOT NULL AS added;
CREATE FOREIGN TABLE cf(n int) SERVER stream;
CREATE FUNCTION average() RETURNS int LANGUAGE sql STABLE AS 'SELECT avg(n) FROM cf';
SELECT xadd('cf', '{"n": 1002}', maxlen => 3) IS NOT NULL AS added, average();

-- A room's preview after its last message is deleted needs two statements.
CREATE TABLE room AS SELECT 'cf-lobby' AS name, 'oops' AS preview;
SELECT xadd('cf-lobby', '1-0', 'text', 'hello'), xadd('cf-lobby', '2-0', 'text', 'oops');
SELECT failure($$WITH gone AS (SELECT xdel('cf-lobby', '2-0') AS n)
	UPDATE room SET preview = (SELECT fields->>'text' FROM xrevrange(name, count => 1))
	FROM gone WHERE n = 1$$);
SELECT xdel('cf-lobby', '2-0');
UPDATE room SET preview = (SELECT fields->>'text' FROM xrevrange(name, count => 1))
RETURNING preview;

-- The same with an INSERT in WITH, which depends on the removal wherever that is called.
SELECT failure(format($$WITH gone AS (SELECT %s),
		a AS (INSERT INTO archive SELECT id FROM xrevrange('cf-lobby', count => 1), gone)
	TABLE gone$$, format(removal, $$xdel('cf-lobby', '1-0')$$))), removal
FROM unnest(ARRAY['%s', 'sum(%s) + 1', '(SELECT %s)', '* FROM %s', '* FROM room WHERE %s = 1',
	'WHERE %s = 1', '* FROM (VALUES (%s), (0)) v', '* FROM coalesce(%s, 0)']) removal;

-- Each order takes the next voucher of its pool.
CREATE TABLE orders AS SELECT nr, 'cf' AS pool FROM generate_series(1, 3) nr;
WITH taken AS (SELECT fields, xdel(pool, id) FROM orders, xrange(pool, count => 1))
INSERT INTO removed SELECT (fields->>'n')::int FROM taken RETURNING n;

-- An append beside a report with a parallel plan.
SET LOCAL parallel_setup_cost = 0;
SET LOCAL parallel_tuple_cost = 0;
SET LOCAL min_parallel_table_scan_size = 0;
CREATE FUNCTION price(int) RETURNS int LANGUAGE plpgsql PARALLEL SAFE
	AS 'BEGIN RETURN (SELECT 2 * $1); END';
CREATE FUNCTION turnover() RETURNS bigint LANGUAGE plpgsql STABLE
	AS 'BEGIN RETURN (SELECT sum(price(nr)) FROM orders); END';
SELECT xadd('cf', '{"n": 0}') IS NOT NULL AS added, turnover();
ROLLBACK;

RESET ROLE;
SET client_min_messages = warning;
SELECT count(xdrop(stream)) > 0 AS dropped FROM streams WHERE stream ~ '^cf(-|$)';
DROP OWNED BY regress_archivist;
DROP ROLE regress_archivist;
