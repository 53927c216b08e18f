-- A foreign table used as a queue, and change data capture.

INSERT INTO subscription VALUES ('foreign', 'delete');
SELECT xdeclare('foreign');
CREATE FOREIGN TABLE foreign_job (id streamid, job bigint, size int, payload text)
	SERVER stream OPTIONS (stream 'foreign');

CALL subscribe('captured', 'g');
CREATE TABLE captured (job bigint, size int, payload text);
CREATE TRIGGER capture AFTER INSERT ON captured FOR EACH ROW EXECUTE FUNCTION xcapture('captured');
CREATE FOREIGN TABLE captured_log (id streamid, at timestamptz, job bigint)
	SERVER stream OPTIONS (stream 'captured');

CREATE FUNCTION new_rows(queue text) RETURNS SETOF captured LANGUAGE sql AS $$
	SELECT (f->>'job')::bigint, (f->>'size')::int, f->>'payload' FROM new_jobs(queue, upto(10)) f
$$;

CREATE PROCEDURE compare_captured() LANGUAGE plpgsql AS $$
BEGIN
	ASSERT NOT EXISTS (
		SELECT FROM captured t FULL JOIN captured_log s USING (job)
		WHERE t.job IS NULL OR s.job IS NULL), 'a table and its stream differ in one snapshot';
END $$;

INSERT INTO action VALUES
	('producer', 1, $$INSERT INTO foreign_job (job, size, payload)
		SELECT * FROM new_rows('foreign')$$),
	('producer', 1, $$INSERT INTO captured SELECT * FROM new_rows('captured')$$),
	('consumer', 1, $$CALL consume('captured', 'g', 50)$$),
	('admin', 1, $$CALL compare_captured()$$);

-- As on any table, concurrent multi-row deletes can deadlock.
INSERT INTO action VALUES
	('consumer', 1, $$WITH d AS (
			DELETE FROM foreign_job WHERE id IN (SELECT id FROM foreign_job ORDER BY id LIMIT 20)
			RETURNING *)
		SELECT settle('foreign', 'delete', 'done', id, to_jsonb(d)) FROM d$$,
		'transaction', '{40P01}');

CREATE VIEW drained.the_foreign_table_is_emptied AS SELECT id FROM foreign_job;
