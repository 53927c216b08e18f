-- The default maxage of xqueue ends when its stream becomes a dead-letter queue.
SET search_path = public, stream;
SET client_min_messages = warning;
CREATE TEMP VIEW ages AS
	SELECT stream, length, maxage, refs FROM streams WHERE stream LIKE 'dm-%' ORDER BY 1;
CREATE PROCEDURE pg_temp.kill(key stream, dead_letter text DEFAULT NULL) AS $$
	SELECT xadd_json(key, '1');
	SELECT xnack(key, 'g', 'FATAL', id) FROM xreadgroup(key, 'g', 'w');
	SELECT FROM xreclaim(key, 'g', dead_letter => dead_letter);
$$ LANGUAGE sql;

-- Its first dead letter ends it, but not one that is rolled back.  A new declaration leaves it so.
-- Only a stream that xqueue creates gets the default, hence the xdrop.
SELECT xqueue('dm-a', 'g'), xdrop('dm-a-dead'), xqueue('dm-a-dead', 'alerts');
BEGIN;
CALL pg_temp.kill('dm-a');
ROLLBACK;
TABLE ages;
CALL pg_temp.kill('dm-a');
SELECT xqueue('dm-a-dead', 'alerts');
TABLE ages;

-- So does a group that names it.  Other options do not make the default a named limit.
SELECT xqueue('dm-failures', 'alerts'), xdeclare('dm-failures', '{"maxlen": 1000}');
SELECT xqueue('dm-b', 'g', '{"dead_letter": "dm-failures"}');

-- A named limit stays, even if it was named later and equals the default.
SELECT xqueue('dm-c', 'g'), xdrop('dm-c-dead'), xqueue('dm-c-dead', 'alerts');
SELECT xdeclare('dm-c-dead', '{"maxage": "7 days"}');
CALL pg_temp.kill('dm-c');

-- The name means nothing.
SELECT xqueue('dm-links-dead', 'crawler');

-- An import and a copy know that it is a default, and xreclaim can name any stream.
SELECT ximport('dm-imported', xexport('dm-links-dead')), xcopy('dm-links-dead', 'dm-copied');
SELECT xgroup_declare('dm-d', 'g', '{"max_deliveries": 1}');
TABLE ages;
CALL pg_temp.kill('dm-d', 'dm-imported');
CALL pg_temp.kill('dm-d', 'dm-copied');

-- A change of options in the same transaction does not bring it back.
SELECT xqueue('dm-e', 'g'), xdrop('dm-e-dead'), xqueue('dm-e-dead', 'alerts');
BEGIN;
CALL pg_temp.kill('dm-e');
SELECT xdeclare('dm-e-dead', '{"maxlen": 1000}');
COMMIT;
TABLE ages;

SELECT count(xdrop(stream)) FROM ages;
