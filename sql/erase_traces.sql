-- erase() finds a value in captured old rows and keys, and in dead letters from before an xrename.
\pset format unaligned
\pset tuples_only on
CREATE SCHEMA traces;
SET search_path = traces, stream;

CREATE TABLE customer(email text PRIMARY KEY, phone text, address jsonb);
CREATE TRIGGER typed AFTER UPDATE ON customer
	FOR EACH ROW EXECUTE FUNCTION xcapture('traces-json', 'json', 'old');
CREATE TRIGGER flat AFTER UPDATE ON customer
	FOR EACH ROW EXECUTE FUNCTION xcapture('traces-old', 'old');
CREATE TRIGGER keys AFTER UPDATE ON customer FOR EACH ROW EXECUTE FUNCTION xcapture('traces-key');
INSERT INTO customer VALUES ('ada@example.org', '555', '{"town": "Ulm"}'),
	('bob@example.org', '556', '{"town": "Bern"}'), ('kim@example.org', '557', '{"town": "Linz"}');
UPDATE customer SET email = 'gone', phone = NULL WHERE phone = '555';
UPDATE customer SET address = NULL WHERE phone = '556';
UPDATE customer SET phone = '558' WHERE phone = '557';
CALL erase('traces-json', '{phone}', '555');
CALL erase('traces-json', '{address,town}', 'Bern');
CALL erase('traces-old', '{phone}', '555');
CALL erase('traces-old', '{address,town}', 'Bern');
CALL erase('traces-key', '{email}', 'ada@example.org');
SELECT stream, fields->>'email' FROM streams, xrange(stream) WHERE stream LIKE 'traces-%'
ORDER BY stream COLLATE "C", id;

-- Two streams share a dead-letter queue.  Ada's job dies under each name that one of them has had.
CREATE PROCEDURE bury(queue text, who text) LANGUAGE sql AS $$
	SELECT xadd(queue, fields('who', who));
	SELECT xnack(queue, 'g', 'FATAL', id) FROM xreadgroup(queue, 'g', 'me');
	SELECT xreclaim(queue, 'g');
$$;
SELECT FROM unnest('{traces-1,traces-other}'::text[]) queue,
	xqueue(queue, 'g', '{"dead_letter": "traces-dead"}');
CALL bury('traces-1', 'Ada');
CALL bury('traces-1', 'Bob');
CALL bury('traces-other', 'Ada');
SELECT FROM xrename('traces-1', 'traces-2');
CALL bury('traces-2', 'Ada');
SELECT FROM xrename('traces-2', 'traces-3');
CALL bury('traces-3', 'Ada');
CALL erase('traces-3', '{who}', 'Ada');
SELECT fields->>'dead-stream', fields->>'who' FROM xrange('traces-dead');
SELECT xredrive('traces-3', 'g');

-- The search skips entries by scan keys, instead of extracting three values from each.
SELECT count(xadd('traces-long', fields('who', 'user ' || n))) FROM generate_series(1, 20000) n;
SET track_functions = 'all';
CALL erase('traces-long', '{who}', 'user 12345');
RESET track_functions;
SELECT FROM pg_stat_force_next_flush();
-- A build with assertions checks every entry that it skips.
SELECT sum(calls) BETWEEN 1 AND 10000 OR current_setting('debug_assertions')::boolean
FROM pg_stat_user_functions WHERE funcname LIKE '%path_text';

SET client_min_messages = warning;
SELECT count(xdrop(stream)) FROM streams WHERE stream LIKE 'traces-%';
DROP SCHEMA traces CASCADE;
