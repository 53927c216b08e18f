-- Workers that lock their jobs' rows with SKIP LOCKED.  Those that do so in a second statement must
-- never be refused, and those that join in one statement must be refused before they lose a job.

CALL subscribe('tolls', 'g');
SELECT xdeclare('tolls', '{"delete_acked": true}');

CREATE TABLE booth AS SELECT generate_series(0, 4) AS booth;
CREATE TABLE toll_handed_back (entry streamid);

CREATE VIEW toll AS SELECT id, fields, (fields->>'job')::bigint % 5 AS booth
	FROM xconsume('tolls', 'g', me(), count => 20);

CREATE PROCEDURE collect_or_hand_back() LANGUAGE plpgsql AS $$
DECLARE
	jobs toll[] = ARRAY(SELECT toll FROM toll);
	locked bigint[] = ARRAY(SELECT booth FROM booth WHERE booth IN (SELECT booth FROM unnest(jobs))
		FOR UPDATE SKIP LOCKED);
BEGIN
	PERFORM settle('tolls', 'g', 'done', id, fields) FROM unnest(jobs) WHERE booth = ANY (locked);
	INSERT INTO toll_handed_back SELECT id FROM unnest(jobs) WHERE booth <> ALL (locked);
	PERFORM xnack('tolls', 'g', 'SILENT', id) FROM unnest(jobs) WHERE booth <> ALL (locked);
END $$;

CREATE PROCEDURE collect_in_one_statement() LANGUAGE plpgsql AS $$
BEGIN
	PERFORM FROM toll JOIN booth b USING (booth) FOR UPDATE OF b SKIP LOCKED;
	ASSERT false, 'a statement has consumed jobs and skipped rows';
EXCEPTION WHEN feature_not_supported THEN
	NULL;
END $$;

INSERT INTO client VALUES ('attendant', 'produce', 1, 60);
INSERT INTO action (client, weight, statement, allowed_errors) VALUES
	('producer', 3, $$SELECT xadd('tolls', f) FROM new_jobs('tolls', 5) f$$, '{}'),
	('attendant', 1, $$SELECT pg_sleep(0.1)
		FROM (SELECT FROM booth ORDER BY random() LIMIT 1 FOR UPDATE SKIP LOCKED) b$$, '{}'),
	('consumer', 3, 'CALL collect_or_hand_back()', '{}'),
	('consumer', 1, 'CALL collect_in_one_statement()', '{}');

CREATE VIEW covered.jobs_of_skipped_rows_are_handed_back AS SELECT FROM toll_handed_back;
