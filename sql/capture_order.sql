-- xcapture: a row's changes are appended in the order in which they happened
\pset format unaligned
\pset tuples_only on
SET client_min_messages = warning;
CREATE ROLE regress_capture_order;
CREATE SCHEMA ordered AUTHORIZATION regress_capture_order;
GRANT INSERT ON stream.streams TO regress_capture_order;
SET search_path = ordered, stream;
SET ROLE regress_capture_order;

-- Shows and deletes the entries.
CREATE FUNCTION changes() RETURNS text LANGUAGE sql AS $$
	SELECT string_agg(concat_ws(' ', fields->>'tg_op', fields->>'id', fields->>'v'), ', ' ORDER BY id)
	FROM xrange('ordered') WHERE xdel('ordered', id) = 1
$$;

-- Runs its arguments as statements, with $1 for the row's id.
CREATE FUNCTION run() RETURNS trigger LANGUAGE plpgsql AS $$
DECLARE
	statement text;
BEGIN
	FOREACH statement IN ARRAY TG_ARGV LOOP
		EXECUTE statement USING (to_jsonb(coalesce(NEW, OLD))->>'id')::numeric::bigint;
	END LOOP;
	RETURN coalesce(NEW, OLD);
END $$;
CREATE PROCEDURE undone(statement text) LANGUAGE plpgsql AS $$
BEGIN
	EXECUTE statement;
	RAISE 'undo';
EXCEPTION WHEN raise_exception THEN
END $$;
CREATE PROCEDURE capture(t regclass) LANGUAGE plpgsql AS $$
BEGIN
	EXECUTE format('CREATE TRIGGER m AFTER INSERT OR UPDATE OR DELETE ON %s FOR EACH ROW
		EXECUTE FUNCTION xcapture(''ordered'')', t);
	EXECUTE format('CREATE TRIGGER m_all AFTER TRUNCATE ON %s
		EXECUTE FUNCTION xcapture(''ordered'')', t);
END $$;
CREATE TABLE t(id int PRIMARY KEY, v int DEFAULT 0);
CALL capture('t');

-- An AFTER trigger that fires first updates the new row.
CREATE TRIGGER a AFTER INSERT ON t FOR EACH ROW
	EXECUTE FUNCTION run('UPDATE t SET v = v + 1 WHERE id = $1');
INSERT INTO t VALUES (1), (2);
SELECT changes();

-- The same for COPY, also of frozen rows.
BEGIN;
TRUNCATE t;
COPY t(id) FROM STDIN (FREEZE);
1
2
\.
COMMIT;
SELECT changes();
DROP TRIGGER a ON t;

-- A trigger that fires last updates a later row of the statement.  Rolled back changes vanish.
CREATE TRIGGER z AFTER INSERT ON t FOR EACH ROW WHEN (NEW.id = 3) EXECUTE FUNCTION run(
	'UPDATE t SET v = 1 WHERE id = 4', $$CALL undone('DELETE FROM t')$$,
	'UPDATE t SET v = 2 WHERE id = 4');
INSERT INTO t VALUES (3), (4);
SELECT changes();

-- Nothing is left of a statement that fails with waiting changes.
CREATE TRIGGER zz AFTER INSERT ON t FOR EACH ROW WHEN (NEW.id = 6) EXECUTE FUNCTION run(
	'INSERT INTO t VALUES (7)', 'DO $$BEGIN RAISE $e$failed$e$; END$$');
\set VERBOSITY terse
INSERT INTO t VALUES (6);
\set VERBOSITY default
CALL undone('INSERT INTO t VALUES (6)');
INSERT INTO t VALUES (5);
SELECT changes();
DROP TRIGGER z ON t;
DROP TRIGGER zz ON t;

-- A BEFORE trigger deletes the row that has the key, even one of the same statement.
CREATE TRIGGER a BEFORE INSERT ON t FOR EACH ROW
	EXECUTE FUNCTION run('DELETE FROM t WHERE id = $1');
INSERT INTO t VALUES (1, 7), (1, 8);
SELECT changes();
DROP TRIGGER a ON t;

-- Keys are equal as their type has it, and differ in any bit.
CREATE TABLE decimals(id numeric PRIMARY KEY);
CALL capture('decimals');
CREATE TRIGGER a BEFORE INSERT ON decimals FOR EACH ROW EXECUTE FUNCTION run('DELETE FROM decimals');
INSERT INTO decimals VALUES (1), (1.0);
SELECT changes();
CREATE TABLE big(id bigint PRIMARY KEY, k int);
CALL capture('big');
CREATE TRIGGER a AFTER INSERT ON big FOR EACH ROW WHEN (NEW.id = 1)
	EXECUTE FUNCTION run('DELETE FROM big WHERE k = 2');
INSERT INTO big VALUES (1, 1), (4294967296, 2);
SELECT changes();

-- A BEFORE trigger moves the key's row away, and the new row is locked before its event fires.
CREATE TRIGGER a BEFORE INSERT ON t FOR EACH ROW
	EXECUTE FUNCTION run('UPDATE t SET id = 20 WHERE id = $1');
CREATE TRIGGER b AFTER INSERT ON t FOR EACH ROW
	EXECUTE FUNCTION run('SELECT FROM t WHERE id = $1 FOR UPDATE');
INSERT INTO t VALUES (1, 9);
SELECT changes();
DROP TRIGGER a ON t;
DROP TRIGGER b ON t;

-- The update of an older row does not wait.
CREATE TRIGGER a AFTER INSERT ON t FOR EACH ROW
	EXECUTE FUNCTION run('UPDATE t SET v = 1 WHERE id = 20');
INSERT INTO t VALUES (21);
SELECT changes();
DROP TRIGGER a ON t;

-- A change goes on waiting past a rolled back DELETE, and past the TRUNCATE of another table.
CREATE TRIGGER z AFTER INSERT ON t FOR EACH ROW WHEN (NEW.id = 22) EXECUTE FUNCTION run(
	'UPDATE t SET v = 1 WHERE id = 24', $$CALL undone('DELETE FROM t WHERE id = 23')$$,
	'TRUNCATE decimals');
INSERT INTO t VALUES (22), (23), (24);
SELECT changes();
DROP TRIGGER z ON t;

-- An equal key in another table does not end the wait either.
CREATE TABLE twin(id int PRIMARY KEY, v text DEFAULT 'twin');
CALL capture('twin');
CREATE TRIGGER z AFTER INSERT ON t FOR EACH ROW WHEN (NEW.id = 25)
	EXECUTE FUNCTION run('DELETE FROM twin');
WITH last AS (INSERT INTO twin VALUES (26)) INSERT INTO t VALUES (25), (26);
SELECT changes();
DROP TRIGGER z ON t;

-- A waiting entry is appended as the table's owner.
CREATE TRIGGER a AFTER INSERT ON t FOR EACH ROW
	EXECUTE FUNCTION run('UPDATE t SET v = 1 WHERE id = $1');
RESET ROLE;
CREATE ROLE regress_capture_writer;
GRANT USAGE ON SCHEMA ordered TO regress_capture_writer;
GRANT SELECT, INSERT, UPDATE ON t TO regress_capture_writer;
SET ROLE regress_capture_writer;
INSERT INTO t VALUES (27);
SET ROLE regress_capture_order;
SELECT changes();
DROP TRIGGER a ON t;

-- A deleted row is inserted again, in a table without a key.
CREATE TABLE keyless(id int);
CALL capture('keyless');
CREATE TRIGGER a AFTER DELETE ON keyless FOR EACH ROW
	EXECUTE FUNCTION run('INSERT INTO keyless VALUES ($1)');
INSERT INTO keyless VALUES (1);
DELETE FROM keyless;
SELECT changes();

-- A trigger changes one row after a foreign key's action on it, and another before.
CREATE TABLE parent(id int PRIMARY KEY);
CREATE TABLE child(id int PRIMARY KEY, v int REFERENCES parent ON DELETE SET NULL);
INSERT INTO parent VALUES (1), (2), (3);
INSERT INTO child VALUES (1, 1), (2, 2);
CALL capture('child');
CREATE TRIGGER z AFTER DELETE ON parent FOR EACH ROW WHEN (OLD.id = 1)
	EXECUTE FUNCTION run('UPDATE child SET v = 3 WHERE id = 1',
		'UPDATE child SET id = 4 WHERE id = 2');
DELETE FROM parent WHERE id < 3;
SELECT changes();

-- The action moves its row to another partition, where a trigger then changes it.
CREATE TABLE moved(id int REFERENCES parent ON UPDATE CASCADE, v int) PARTITION BY LIST (id);
CREATE TABLE moved_from PARTITION OF moved FOR VALUES IN (5);
CREATE TABLE moved_to PARTITION OF moved FOR VALUES IN (6);
INSERT INTO parent VALUES (5);
INSERT INTO moved VALUES (5, 0);
CALL capture('moved');
CREATE TRIGGER zz AFTER UPDATE ON parent FOR EACH ROW EXECUTE FUNCTION run('UPDATE moved SET v = 1');
UPDATE parent SET id = 6 WHERE id = 5;
SELECT changes();

-- COPY into partitions, whose trigger has another search path.
CREATE TABLE parts(id int PRIMARY KEY, v int DEFAULT 0) PARTITION BY LIST (id);
CREATE TABLE part_1 PARTITION OF parts FOR VALUES IN (1);
CREATE TABLE part_2 PARTITION OF parts DEFAULT;
CALL capture('parts');
ALTER FUNCTION run SET search_path = pg_catalog;
CREATE TRIGGER a AFTER INSERT ON parts FOR EACH ROW
	EXECUTE FUNCTION run('UPDATE ordered.parts SET v = 1 WHERE id = $1');
COPY parts(id) FROM STDIN;
1
2
\.
SELECT changes();
ALTER FUNCTION run RESET search_path;
DROP TRIGGER a ON parts;

-- The triggers of a TRUNCATE insert rows before and after it.
CREATE TRIGGER a BEFORE TRUNCATE ON t EXECUTE FUNCTION run('INSERT INTO t VALUES (10)');
CREATE TRIGGER b AFTER TRUNCATE ON t EXECUTE FUNCTION run('INSERT INTO t VALUES (11)');
CREATE TRIGGER z AFTER TRUNCATE ON t EXECUTE FUNCTION run('UPDATE t SET v = 1');
TRUNCATE t;
SELECT changes();
CREATE TRIGGER a BEFORE TRUNCATE ON parts EXECUTE FUNCTION run('INSERT INTO parts VALUES (10)');
CREATE TRIGGER b AFTER TRUNCATE ON parts EXECUTE FUNCTION run('INSERT INTO parts VALUES (11)');
TRUNCATE parts;
SELECT changes();

-- A TRUNCATE of a table whose changes wait, once undone and once for good.
CREATE TRIGGER m_all AFTER TRUNCATE ON part_1 EXECUTE FUNCTION xcapture('ordered');
CREATE TRIGGER z AFTER INSERT ON part_2 FOR EACH ROW EXECUTE FUNCTION run(
	'INSERT INTO part_1 VALUES (1, 1)', $$CALL undone('TRUNCATE part_1')$$, 'TRUNCATE part_1',
	'INSERT INTO part_1 VALUES (1, 2)');
COPY parts(id) FROM STDIN;
2
\.
SELECT changes();
DROP TRIGGER z ON part_2;

-- 20,000 rows, each updated by a trigger.
CREATE TRIGGER c AFTER INSERT ON parts FOR EACH ROW
	EXECUTE FUNCTION run('UPDATE part_2 SET v = 1 WHERE id = $1');
INSERT INTO parts SELECT generate_series(101, 20100);
SELECT ops, count(*) FROM (
	SELECT string_agg(fields->>'tg_op', ', ' ORDER BY id) AS ops FROM xrange('ordered')
	GROUP BY fields->>'id') r
GROUP BY ops;

-- A deferred trigger cannot keep the order.
CREATE CONSTRAINT TRIGGER late AFTER INSERT ON parts INITIALLY DEFERRED FOR EACH ROW
	EXECUTE FUNCTION xcapture('ordered');

-- If it fires in a subtransaction that is rolled back, no waiting entry is lost with it.
CREATE TRIGGER zz AFTER INSERT ON t FOR EACH ROW EXECUTE FUNCTION run(
	'UPDATE t SET v = 1 WHERE id = $1', 'INSERT INTO parts VALUES (30)',
	$$CALL undone('SET CONSTRAINTS ALL IMMEDIATE')$$);
INSERT INTO t VALUES (28);
SELECT fields->>'tg_op' FROM xrange('ordered') WHERE fields->>'id' = '28';

RESET ROLE;
SELECT xdrop('ordered');
DROP OWNED BY regress_capture_order, regress_capture_writer CASCADE;
DROP ROLE regress_capture_order, regress_capture_writer;
