-- Order by key: of each value of a field at most one entry is out.
SET search_path = public, stream;
SET client_min_messages = warning;
\set VERBOSITY terse
CREATE FUNCTION given(n bigint DEFAULT 10, grp text DEFAULT 'g') RETURNS text LANGUAGE sql AS
	$$ SELECT coalesce(string_agg(format('%s:%s', id, fields->>'k'), ' '), 'nothing') FROM xreadgroup('s', grp, 'c', count => n) $$;
CREATE PROCEDURE fail(n bigint DEFAULT 10) LANGUAGE plpgsql AS $$
BEGIN
	RAISE NOTICE '%', given(n);
	RAISE EXCEPTION 'no';
EXCEPTION WHEN raise_exception THEN
END $$;

SELECT count(xadd('s', fields('n', n, 'k', k), n || '-0')) FROM unnest('{a,b,a,c,b,a}'::text[]) WITH ORDINALITY x(k, n);
SELECT xadd('s', '{"n":7}', '7-0'), xadd('s', '{"n":8}', '8-0');
SELECT xgroup_create('s', 'g'), xgroup_declare('s', 'g', '{"order_key": "k"}');
SELECT order_key FROM stream.groups WHERE stream = 's';
-- entries without the field share one key
SELECT given();
SELECT given();
SELECT xack('s', 'g', '1-0');
SELECT given(), lag FROM stream.groups WHERE stream = 's';
-- an acknowledgement counts when it is committed
BEGIN;
SELECT xack('s', 'g', '3-0'), given();
COMMIT;
SELECT given();
SELECT xack('s', 'g', '2-0');
SELECT given(), given();
SELECT xack('s', 'g', '{4-0,5-0,6-0,7-0}');
SELECT given();
SELECT xack('s', 'g', '8-0');
SELECT lag, pending FROM stream.groups WHERE stream = 's';

-- what fails keeps its key waiting, and nobody else's
SELECT xgroup_setid('s', 'g', '0'),
	xgroup_declare('s', 'g', '{"backoff": ["1 hour"], "max_deliveries": 2}');
SET client_min_messages = notice;
CALL fail(1);
SELECT given();
SELECT given();
SELECT xnack('s', 'g', 'FAIL', '1-0', delay => '0', force => true);
CALL fail(1);
-- the last attempt has failed: it is parked, and its key goes on without it
SELECT xnack('s', 'g', 'FAIL', '1-0', delay => '0');
SELECT given();
SELECT given(), parked FROM stream.groups WHERE stream = 's';
-- brought back it waits for its turn
SELECT xredrive('s', 'g'), given();
SELECT xack('s', 'g', '3-0');
SELECT given();
SELECT xack('s', 'g', '1-0');
SELECT given();

-- another order, or none
SELECT xgroup_declare('s', 'g', '{"order_key": null}'), given();
SELECT xgroup_declare('s', 'g', jsonb_build_object('order_key', repeat('k', 101)));
SELECT xdrop('s');

-- whatever is out, one of a key can always go on
CREATE FUNCTION again() RETURNS void LANGUAGE sql AS $$
	SELECT xdrop('s');
	SELECT xadd('s', fields('k', k, 'n', n), n || '-0')
	FROM unnest('{a,a,a,b}'::text[]) WITH ORDINALITY x(k, n);
	SELECT xgroup_create('s', 'g') $$;
SELECT again(), given(2);
SELECT xgroup_declare('s', 'g', '{"order_key": "k"}');
SELECT id FROM xreadgroup('s', 'g', 'd', count => 1, claim => '0');
SELECT again(), xgroup_declare('s', 'g', '{"order_key": "k"}'), given(1);
SELECT xack('s', 'g', '1-0');
SELECT given(1);
SELECT xnack('s', 'g', 'FAIL', '2-0'), xgroup_setid('s', 'g', '0');
SELECT given();
-- what is rolled back does not count: another key, the deletion of what is out
SELECT again(), given(1), xgroup_declare('s', 'g', '{"order_key": "k"}');
BEGIN;
SELECT xgroup_declare('s', 'g', '{"order_key": "n"}'), given(1);
ROLLBACK;
SELECT given();
SELECT again(), given(1), xgroup_declare('s', 'g', '{"order_key": "k"}');
BEGIN;
SELECT xdel('s', '1-0'), given(1);
ROLLBACK;
SELECT given();
SELECT xdrop('s');
DROP FUNCTION again;
DROP FUNCTION given;
DROP PROCEDURE fail;
