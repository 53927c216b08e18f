-- The outage brake and `failing`, with a consumer that releases entries by xnack.
SET search_path = public, stream;
\pset format unaligned
CREATE PROCEDURE consume(grp text, mode text, delay interval DEFAULT NULL) LANGUAGE plpgsql AS $$
BEGIN
	FOR i IN 1..40 LOOP
		PERFORM xnack('o', grp, mode, id, delay => delay) FROM xreadgroup('o', grp, 'c', count => 100);
		COMMIT;
	END LOOP;
END $$;
CREATE TEMP VIEW counts AS SELECT grp, lag, pending, failing FROM groups WHERE stream = 'o';
SELECT count(xadd('o', fields('n', n), n || '-0')) FROM generate_series(1, 3000) n;
SELECT xgroup_create('o', g),
	xgroup_declare('o', g, '{"backoff": ["1h"]}') FROM unnest('{fails,defers}'::text[]) g;
CALL consume('fails', 'FAIL');
CALL consume('defers', 'SILENT', '1h');
TABLE counts;
SELECT xgroup_destroy('o', 'defers');
-- the next entry and the last three were tried; when the newest is due, 16 new entries probe
SELECT xnack('o', 'fails', 'FAIL', '3000-0', delay => '0');
CALL consume('fails', 'FAIL');
TABLE counts;
-- an entry that was released and then rolled back counts once
BEGIN; SELECT id FROM xclaim('o', 'fails', 'c', '0', '1-0'); ROLLBACK;
TABLE counts;
-- one success lifts the brake; after further retries of poison messages, a probe starts at once
SELECT xack('o', 'fails', '1-0');
SELECT xnack('o', 'fails', 'FAIL', array_agg(id)) FROM xclaim('o', 'fails', 'c', '0',
	ARRAY(SELECT id FROM xpending('o', 'fails'))::streamids);
SELECT count(*) FROM xreadgroup('o', 'fails', 'c', count => 0);
TABLE counts;
SELECT xdrop('o');
DROP PROCEDURE consume;
