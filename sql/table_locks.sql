-- Entries cannot be locked, so a locking clause fails unless something else keeps two workers apart.
\pset format unaligned
CREATE SCHEMA table_locks;
SET search_path = table_locks, stream;
CREATE FOREIGN TABLE task(id streamid, n int) SERVER stream OPTIONS (stream 'tl-task');
CREATE FOREIGN TABLE other(id streamid, n int) SERVER stream OPTIONS (stream 'tl-other');
CREATE TABLE heap(n int);
CREATE TABLE parts(id streamid, n int) PARTITION BY LIST (n);
CREATE TABLE parts_heap PARTITION OF parts FOR VALUES IN (1);
CREATE FOREIGN TABLE parts_stream PARTITION OF parts DEFAULT SERVER stream
	OPTIONS (stream 'tl-parts');
CREATE VIEW joined AS SELECT n FROM heap JOIN task USING (n);
CREATE VIEW oldest AS SELECT n FROM task ORDER BY id LIMIT 1;
INSERT INTO heap VALUES (1), (2);
INSERT INTO task(n) TABLE heap;
INSERT INTO other(n) TABLE heap;
INSERT INTO parts(n) TABLE heap;

-- Runs a statement, and undoes it.  Returns its number of rows, or the SQLSTATE.
CREATE FUNCTION try(statement text) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
	n bigint;
BEGIN
	EXECUTE replace(statement, '@', 'SELECT id FROM task ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED');
	GET DIAGNOSTICS n = ROW_COUNT;
	RAISE SQLSTATE 'UNDO1';
EXCEPTION WHEN OTHERS THEN
	RETURN coalesce(n::text, SQLSTATE);
END $$;

SELECT n FROM task ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED;

-- Each would give two transactions the same entry.
SELECT try(s), s FROM unnest(ARRAY[
	'TABLE task FOR NO KEY UPDATE', 'TABLE task FOR SHARE NOWAIT', 'TABLE task FOR KEY SHARE',
	'TABLE oldest FOR UPDATE', 'TABLE parts FOR UPDATE',
	'SELECT count(*) FROM (TABLE task FOR UPDATE) t',
	'SELECT FROM task JOIN other USING (n) FOR UPDATE',
	'SELECT FROM task JOIN heap USING (n) FOR UPDATE OF task',
	'SELECT FROM (@) t, (TABLE heap FOR SHARE) h',
	'SELECT FROM heap, (@) t FOR UPDATE OF heap',
	'SELECT FROM task WHERE EXISTS (TABLE heap FOR SHARE) FOR UPDATE',
	'INSERT INTO task(n) SELECT 3 FROM (@) t',
	'WITH i AS (INSERT INTO task(n) VALUES (3)) @',
	'DELETE FROM other WHERE (@) IS NOT NULL']) s;

-- These lock rows of a table, delete the entries, or do not ask to lock any.
SELECT try(s), s FROM unnest(ARRAY[
	'SELECT FROM task JOIN heap USING (n) FOR UPDATE',
	'SELECT FROM task JOIN heap USING (n) FOR UPDATE OF heap',
	'TABLE joined FOR UPDATE',
	'SELECT FROM oldest JOIN heap USING (n) FOR UPDATE',
	'SELECT FROM parts WHERE n = 1 FOR UPDATE',
	'SELECT FROM parts WHERE n = (SELECT 1) FOR UPDATE',
	'DELETE FROM task WHERE id IN (@)',
	'WITH d AS (DELETE FROM task WHERE id = (@) RETURNING n) INSERT INTO heap TABLE d',
	'WITH t AS (@), d AS (DELETE FROM task USING t WHERE t.id = task.id RETURNING n) TABLE d',
	'DELETE FROM parts WHERE n IN (SELECT n FROM parts FOR UPDATE SKIP LOCKED)',
	'UPDATE heap SET n = 0 FROM task WHERE task.n = heap.n',
	'MERGE INTO heap USING task ON task.n = heap.n WHEN MATCHED THEN DELETE']) s;

SET client_min_messages = warning;
DROP SCHEMA table_locks CASCADE;
SELECT xdrop('tl-task'), xdrop('tl-other'), xdrop('tl-parts');
