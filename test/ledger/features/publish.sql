-- A published queue.  In one database, a replication slot must yield each of its jobs once.

CALL subscribe('published', 'g');
SELECT xdeclare('published', '{"publish": true, "delete_acked": true}');
CREATE PUBLICATION published FOR TABLE stream.outbox;
SELECT pg_create_logical_replication_slot('published', 'pgoutput')
WHERE current_database() = 'first';

INSERT INTO action VALUES
	('producer', 1, $$CALL produce('published', 20)$$),
	('producer', 1, $$SELECT xadd('published', f) FROM new_jobs('published', 1, upto(20000)) f$$),
	('consumer', 2, $$CALL consume('published', 'g', 50)$$);

CREATE VIEW checks.the_publication_carries_the_stream AS
	SELECT * FROM published WHERE current_database() = 'first' AND problem IS NOT NULL;

CREATE TABLE decoded (job bigint);
INSERT INTO audit VALUES ($$
	INSERT INTO decoded
	SELECT substring(encode(data, 'escape') FROM '"job": "(\d+)"')::bigint
	FROM pg_logical_slot_get_binary_changes('published', NULL, NULL,
		'proto_version', '1', 'publication_names', 'published')
	WHERE current_database() = 'first' AND get_byte(data, 0) = ascii('I')$$);

CREATE VIEW checks.every_job_is_published_once AS
	SELECT job, count(j.job) AS committed, count(d.job) AS decoded
	FROM (SELECT job FROM job WHERE queue = 'published' AND current_database() = 'first') j
	FULL JOIN decoded d USING (job)
	GROUP BY job HAVING count(j.job) <> 1 OR count(d.job) <> 1;
