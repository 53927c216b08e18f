-- What was delivered too often is put aside by the read that meets it: parked, or moved to
-- the dead-letter stream.  xredrive brings it back.
SET search_path = public, stream;
SET client_min_messages = warning;
\set VERBOSITY terse
CREATE FUNCTION given(key text, n bigint DEFAULT 8, grp text DEFAULT 'g') RETURNS text LANGUAGE sql AS
	$$ SELECT coalesce(string_agg(format('%s(%s)', id, deliveries), ' '), 'nothing') FROM xreadgroup(key, grp, 'c', count => n) $$;
CREATE FUNCTION waits(key text) RETURNS text LANGUAGE sql AS $$
	SELECT coalesce(string_agg(format('%s:%s:%s%s%s', id, consumer, deliveries, CASE WHEN due = 'infinity' THEN ' parked' END, ' ' || reason), ', ' ORDER BY id), 'nothing')
	FROM stream.pending WHERE stream = key $$;
CREATE PROCEDURE fail(key text, n bigint DEFAULT 8) LANGUAGE plpgsql AS $$
BEGIN
	RAISE NOTICE '%', given(key, n);
	RAISE EXCEPTION 'no';
EXCEPTION WHEN raise_exception THEN
END $$;
CREATE PROCEDURE begin_again() LANGUAGE sql AS $$
	SELECT xdrop(k) FROM unnest('{s,s-dead}'::text[]) k;
	SELECT xadd('s', fields('n', n), n || '-0') FROM generate_series(1, 4) n;
	SELECT xgroup_create('s', 'g'), xgroup_declare('s', 'g', '{"max_deliveries": 2}') $$;
SET client_min_messages = notice;

-- every delivery was rolled back
CALL begin_again();
CALL fail('s', 2); CALL fail('s', 2);
BEGIN;
SELECT given('s', 2), waits('s');
ROLLBACK;
SELECT waits('s');
SELECT given('s', 2), waits('s');
SELECT parked, failing, lag, pending, released, dead FROM stream.groups WHERE stream = 's';
SELECT given('s'), given('s'), waits('s');
-- other groups do not notice
SELECT xgroup_create('s', 'other'), given('s', grp => 'other'), xgroup_destroy('s', 'other');
-- given back with a reason; a long one keeps its end
SELECT xnack('s', 'g', 'FATAL', '2-0', reason => 'no such customer'), xnack('s', 'g', 'FAIL', '3-0', reason => repeat('é', 400) || ' too long');
SELECT id, octet_length(reason), right(reason, 10) FROM stream.pending WHERE reason IS NOT NULL AND stream = 's';
BEGIN;
SELECT given('s'), given('s'), waits('s') ~ '2-0::9223372036854775807 parked no such customer' AS parked;
COMMIT;
SELECT waits('s') ~ '2-0::9223372036854775807 parked no such customer' AS parked;
BEGIN;
SELECT xack('s', 'g', '2-0'), xnack('s', 'g', 'FATAL', '2-0', force => true);
SELECT id, reason FROM stream.pending WHERE id = '2-0' AND stream = 's';
ROLLBACK;
-- nobody gets them but by name
SELECT given('s'), (SELECT count(*) FROM xreadgroup('s', 'g', 'd', claim => '0')) AS claimed;
SELECT xredrive('s', 'g', '2-0'), xredrive('s', 'g', '2-0'), xredrive('s', 'g', '9-0'), xredrive('s', 'g', '{}');
SELECT given('s', 1), xredrive('s', 'g', count => 10), given('s', 1), given('s', 1);
SELECT xredrive('s', 'g', count => 0);
SELECT xredrive('s', 'none');
SELECT xack('s', 'g', '1-0'), xdel('s', '2-0'), waits('s');

-- moved to another stream by the read
CALL begin_again();
SELECT xgroup_declare('s', 'g', '{"dead_letter": "s-dead"}');
CALL fail('s', 1); CALL fail('s', 1);
SELECT given('s', 1), waits('s');
SELECT fields FROM xrange('s-dead');
SELECT dead, pending FROM stream.groups WHERE stream = 's';
SELECT xnack('s', 'g', 'FATAL', '2-0', reason => 'not a number'), given('s', 1);
SELECT fields FROM xrevrange('s-dead', count => 1);
-- a blocked read that has nothing else returns at once
SELECT xack('s', 'g', '3-0'), given('s'), xack('s', 'g', '4-0'), xadd('s', '{"n":5,"dead-stream":"mine"}', '5-0');
CALL fail('s'); CALL fail('s');
SELECT count(*) FROM xreadgroup('s', 'g', 'c', block => '1 hour');
SELECT xlen('s-dead'), waits('s');
-- they come back: 1-0 into its group, what is gone anew
SELECT xdel('s', '2-0'), xgroup_create('s', 'other', '$');
SELECT xredrive('s', 'g', '{1-0}'), waits('s');
SELECT xredrive('s', 'g'), xlen('s-dead'), xredrive('s', 'g');
SELECT fields, deliveries FROM xreadgroup('s', 'g', 'c');
SELECT fields FROM xreadgroup('s', 'other', 'c');

-- where that cannot be, they stay parked, and the read goes on
CALL begin_again();
CREATE ROLE parker;
SELECT xgrant('s', 'UPDATE', 'parker'), xdeclare('s-dead'), xowner('s', 'parker');
SELECT xgroup_declare('s', 'g', '{"dead_letter": "s-dead"}');
CALL fail('s', 1); CALL fail('s', 1);
SELECT given('s', 2), waits('s');
-- later the reclaimer moves them
SELECT xgrant('s-dead', 'INSERT', 'parker');
SELECT * FROM xreclaim('s', 'g', '1 hour');
SELECT waits('s'), xlen('s-dead');
-- what was idle goes with what was given back
CALL begin_again();
SELECT xgroup_declare('s', 'g',
	'{"max_deliveries": 1}'), given('s'), given('s'), xnack('s', 'g', 'FATAL', '1-0');
SELECT count(*) FROM xreadgroup('s', 'g', 'c', claim => '0');
SELECT waits('s');
-- however many others wait before it
CALL begin_again();
SELECT count(xadd('s', fields('n', n), n || '-0')) FROM generate_series(5, 150) n;
SELECT xgroup_declare('s', 'g', '{"backoff": ["1 hour"]}'),
	xnack('s', 'g', 'FATAL', '150-0', force => true);
SET client_min_messages = warning;
CALL fail('s', 200);
SET client_min_messages = notice;
SELECT failing, parked FROM stream.groups WHERE stream = 's';
SELECT given('s');
SELECT failing, parked FROM stream.groups WHERE stream = 's';
-- count is of what was parked
SELECT xredrive('s', 'g', '{1-0,150-0}', count => 1);
-- an entry that lacks a part of the history is no dead letter
SELECT xgroup_declare('s', 'g', '{"dead_letter": "s-dead"}'),
	xadd('s-dead', '{"n":1,"dead-stream":"s"}', '1-0');
SELECT xadd('s-dead', '{"n":1,"dead-stream":"s","dead-group":"g"}', '2-0'), xredrive('s', 'g');
SELECT xdrop(k) FROM unnest('{s,s-dead}'::text[]) k;
DROP ROLE parker;
DROP FUNCTION given, waits;
DROP PROCEDURE fail, begin_again;
