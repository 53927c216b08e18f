-- Scans beside removals, and copies that trim what they have read.

-- A batch is added and removed as a whole, and is larger than what a scan reads at once.
SELECT xdeclare('scanned');
CREATE FOREIGN TABLE scanned (id streamid, batch bigint, pad text) SERVER stream;
CREATE TABLE scanned_batch (batch bigserial);
CREATE TABLE overtaken_scan ();

CREATE PROCEDURE replace_batches() LANGUAGE plpgsql AS $$
DECLARE
	oldest bigint = batch FROM scanned_batch ORDER BY batch DESC OFFSET upto(2) LIMIT 1;
BEGIN
	IF random() < 0.5 THEN
		PERFORM xtrim('scanned', minid => min(id)) FROM scanned WHERE batch >= oldest
		HAVING count(*) > 0;
	ELSE
		DELETE FROM scanned WHERE batch < oldest;
	END IF;
	DELETE FROM scanned_batch WHERE batch < oldest;
	WITH added AS (INSERT INTO scanned_batch DEFAULT VALUES RETURNING batch)
	INSERT INTO scanned (batch, pad)
	SELECT batch, repeat('x', 1000) FROM added, generate_series(1, 80);
END $$;

-- The scan pauses at its first row, and must agree with the table all the same.
CREATE PROCEDURE scan_batches() LANGUAGE plpgsql AS $$
DECLARE
	batches bigint[];
	expected bigint[];
	whole boolean;
BEGIN
	SELECT array_agg(batch ORDER BY batch), bool_and(entries = 80),
		(SELECT array_agg(batch ORDER BY batch) FROM scanned_batch)
	INTO batches, whole, expected FROM (
		SELECT batch, count(*) AS entries FROM scanned
		WHERE batch < 0 OR (SELECT pg_sleep(random() / 2)) IS NOT NULL GROUP BY 1) b;
	ASSERT whole IS NOT FALSE, 'a scan has seen a part of a removal';
	ASSERT batches IS NOT DISTINCT FROM expected, 'a scan has seen a newer removal';
	ASSERT (SELECT xlen('scanned') = 80 * count(*) FROM scanned_batch),
		'a count has seen a newer removal';
	INSERT INTO overtaken_scan SELECT FROM scanned HAVING min(batch) > batches[1];
END $$;

-- Jobs that arrive during the copy must outlast the purge.  One that lies above an unseen job is
-- copied and stays.
INSERT INTO subscription VALUES ('purged', 'copy');
SELECT xdeclare('purged');
CREATE TABLE purged (id streamid PRIMARY KEY, fields streamfields);

CREATE FUNCTION purge() RETURNS bigint LANGUAGE plpgsql AS $$
BEGIN
	RETURN xtrim('purged', 0);
END $$;

-- In the last action, the purge runs before the copy, which must fail unless there is no job.
INSERT INTO client VALUES ('scanner', 'produce', 1, 100), ('remover', 'produce', 1, 200);
INSERT INTO action VALUES
	('remover', 3, 'CALL replace_batches()', 'autocommit', '{}'),
	('scanner', 3, 'CALL scan_batches()', 'transaction', '{}'),
	('producer', 1, $$SELECT xadd('purged', f) FROM new_jobs('purged', upto(10)) f$$,
		'transaction', '{}'),
	('remover', 1, $$WITH copy AS (
			INSERT INTO purged SELECT * FROM xrange('purged') WHERE pg_sleep(0.002) IS NOT NULL
			ON CONFLICT DO NOTHING)
		SELECT xtrim('purged', 0)$$, 'transaction', '{}'),
	('remover', 1, $$WITH copy AS (INSERT INTO purged SELECT * FROM xrange('purged')
			ON CONFLICT DO NOTHING)
		SELECT purge()$$, 'transaction', '{55000}');

INSERT INTO audit VALUES
	($$SELECT settle('purged', 'copy', 'stored', id, fields) FROM (TABLE purged UNION ALL
		SELECT * FROM xrange('purged') WHERE id NOT IN (SELECT id FROM purged)) e$$);

CREATE VIEW covered.scans_outlast_removals AS TABLE overtaken_scan;
