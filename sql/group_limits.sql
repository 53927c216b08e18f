-- rate, max_active, paused_until and jitter.  No period here ends while the test runs.
\pset format unaligned
\pset tuples_only on
SET search_path = public, stream;
SELECT count(xadd('lim', fields('k', n % 2), n || '-0')) FROM generate_series(1, 50) n;
CREATE FUNCTION pg_temp.read(grp text, n int) RETURNS text
	RETURN (SELECT string_agg(id::text, ' ') FROM xreadgroup('lim', grp, 'c', count => n));
CREATE FUNCTION pg_temp.time_out(grp text, ids streamid[]) RETURNS bigint
	RETURN (SELECT count(*) FROM xclaim('lim', grp, 'c', '0', ids, idle => '2 h', justid => true));
CREATE TEMP VIEW why AS SELECT grp, reason, detail, until > now() AS ends FROM stalled
	WHERE stream = 'lim' AND reason <> 'no consumer';

\echo -- The options are shown as they are taken, and null resets them.
SELECT xgroup_declare('lim', 'o', '{"rate": 5, "rate_period": "1 minute", "burst": 2,
	"max_active": 3, "jitter": 0.15, "paused_until": "2100-01-01T00:00:00.5Z"}');
SELECT options FROM options WHERE stream = 'lim' AND grp = 'o';
BEGIN;
SELECT xgroup_declare(stream, grp, options) FROM options WHERE stream = 'lim' AND grp = 'o';
SELECT pg_current_xact_id_if_assigned() IS NULL;
COMMIT;
SELECT xgroup_declare('lim', 'o', '{"retry": "1 h"}'), xcopy('lim', 'lim-copy');
SELECT options FROM options WHERE stream = 'lim-copy' AND grp = 'o';
SELECT xgroup_declare('lim', 'o', '{"rate": null, "rate_period": null, "burst": null,
	"max_active": null, "jitter": null, "paused_until": null}');
SELECT options FROM options WHERE stream = 'lim' AND grp = 'o';
DO $$
DECLARE
	bad jsonb;
BEGIN
	FOR bad IN SELECT jsonb_array_elements('[{"rate": 0}, {"rate": 0.5}, {"rate": "5"},
		{"burst": -1}, {"max_active": 1000000001}, {"max_active": 1e30}, {"rate_period": 5},
		{"rate_period": "0s"}, {"rate_period": "2 years"}, {"jitter": 1.1}, {"jitter": -0.1},
		{"jitter": 1e400}, {"jitter": "10%"}, {"paused_until": "30s"}, {"paused_until": "infinity"},
		{"paused_until": "20000-01-01"}]')
	LOOP
		BEGIN
			PERFORM xgroup_declare('lim', 'o', bad);
			RAISE 'accepted: %', bad;
		EXCEPTION WHEN invalid_parameter_value THEN
			RAISE NOTICE '%', SQLERRM;
		END;
	END LOOP;
END $$;

\echo -- Every kind of delivery takes a token, and a rollback returns none.
SELECT xgroup_declare('lim', 'r', '{"rate": 1, "rate_period": "1d", "burst": 7, "retry": "1h"}');
SELECT pg_temp.read('r', 2);
BEGIN; SELECT pg_temp.read('r', 1); ROLLBACK;
SELECT xnack('lim', 'r', 'FAIL', '1-0'), pg_temp.time_out('r', '{2-0}');
SELECT count(*) FROM why;
SELECT pg_temp.read('r', 2);
SELECT id FROM xautoclaim('lim', 'r', 'd', '0', count => 1);
SELECT id FROM xconsume('lim', 'r', 'c', 10);
SELECT * FROM why;
SELECT pg_temp.time_out('r', '{2-0}');
SELECT pg_temp.read('r', 10),
	(SELECT count(*) FROM xreadgroup('lim', 'r', 'c', noack => true)),
	(SELECT count(*) FROM xreadgroup_many('{lim}', 'r', 'c')),
	(SELECT count(*) FROM xautoclaim('lim', 'r', 'e', '0')),
	(SELECT count(*) FROM xclaim('lim', 'r', 'e', '0', '{1-0}'::streamid[]));
\echo -- A consumer still sees what it holds.  Other options do not refill the bucket.
SELECT id FROM xreadgroup('lim', 'r', 'c', '0');
SELECT xgroup_declare('lim', 'r', '{"rate_period": "2d", "max_deliveries": 9}');
SELECT pg_temp.read('r', 10);
SELECT xgroup_declare('lim', 'r', '{"rate": null}'), pg_temp.read('r', 2);
SELECT xgroup_destroy('lim', 'r');

\echo -- A limit holds in the transaction that sets it, and over several batches.
SELECT count(xadd('lim-copy', fields('n', n))) FROM generate_series(1, 3000) n;
BEGIN;
SELECT xgroup_declare('lim-copy', 'r', '{"rate": 1, "rate_period": "1d", "burst": 2500}');
SELECT count(*) FROM xreadgroup('lim-copy', 'r', 'c', count => 3000);
SELECT xgroup_declare('lim-copy', 'm', '{"max_active": 2500}');
SELECT count(*) FROM xreadgroup('lim-copy', 'm', 'c', count => 3000);
COMMIT;
SELECT count(*) FROM xreadgroup('lim-copy', 'r', 'c');

\echo -- A slot is freed by an acknowledgement, a release or a rollback.
SELECT xgroup_declare('lim', 'm', '{"max_active": 3}');
SELECT pg_temp.read('m', 10);
SELECT pg_temp.read('m', 10);
SELECT * FROM why;
SELECT xack('lim', 'm', '1-0'), xnack('lim', 'm', 'FAIL', '2-0', delay => '1 h');
BEGIN; SELECT pg_temp.read('m', 10); SELECT pg_temp.read('m', 10); ROLLBACK;
SELECT pg_temp.read('m', 10);
\echo -- A claim needs a slot only for an entry that nobody holds.
SELECT id FROM xclaim('lim', 'm', 'd', '0', '{2-0,3-0,9-0}'::streamid[], force => true);
SELECT id FROM xclaim('lim', 'm', 'c', '0', '{3-0}'::streamid[]);
\echo -- An entry that has timed out keeps its slot.
SELECT xgroup_declare('lim', 'm', '{"retry": "1h"}'), pg_temp.time_out('m', '{3-0,4-0}');
SELECT pg_temp.read('m', 100);
\echo -- A lowered limit holds for takeovers.
SELECT xgroup_declare('lim', 'm', '{"max_active": 2}'), pg_temp.time_out('m', '{3-0,4-0,5-0}');
SELECT pg_temp.read('m', 100);
SELECT pg_temp.read('m', 100);
SELECT xgroup_destroy('lim', 'm');

\echo -- Entries that back off, are parked or are gone keep no slot.
SELECT xgroup_declare('lim', 'b',
	'{"max_active": 1, "retry": "1h", "backoff": ["1d"], "max_deliveries": 3}');
BEGIN; SELECT pg_temp.read('b', 1); ROLLBACK;
SELECT pg_temp.read('b', 1);
SELECT pg_temp.time_out('b', '{2-0}');
BEGIN; SELECT pg_temp.read('b', 1); ROLLBACK;
SELECT pg_temp.read('b', 1);
SELECT count(*) FROM xclaim('lim', 'b', 'c', '0', '{3-0}'::streamid[], idle => '2 h',
	retrycount => 3);
SELECT pg_temp.read('b', 1);
SELECT pg_temp.read('b', 1);
SELECT pg_temp.time_out('b', '{4-0}');
SELECT result FROM xdelex('lim', '4-0', 'KEEPREF');
SELECT pg_temp.read('b', 1);
SELECT pg_temp.read('b', 1);
SELECT active, retrying, dead FROM queues WHERE stream = 'lim' AND grp = 'b';
SELECT xgroup_destroy('lim', 'b');

\echo -- With per-key FIFO.
SELECT xgroup_declare('lim', 'k', '{"max_active": 1, "order_key": "k"}');
SELECT pg_temp.read('k', 10);
SELECT xack('lim', 'k', '1-0');
SELECT pg_temp.read('k', 10);
SELECT xgroup_destroy('lim', 'k');

\echo -- A timed pause follows its transaction and savepoints.
SELECT xgroup_declare('lim', 'p');
BEGIN;
SELECT pg_temp.read('p', 1);
SAVEPOINT s;
SELECT xgroup_declare('lim', 'p', jsonb_build_object('paused_until', now() + '1 h'));
SELECT pg_temp.read('p', 1);
ROLLBACK TO s;
SELECT pg_temp.read('p', 1);
SELECT xgroup_declare('lim', 'p', jsonb_build_object('paused_until', now() + '1 h'));
SELECT xgroup_declare('lim', 'p', '{"max_deliveries": 5}');
COMMIT;
SELECT pg_temp.read('p', 1), (SELECT count(*) FROM xautoclaim('lim', 'p', 'd', '0'));
SELECT * FROM why;
SELECT q.paused, g.paused FROM queues q JOIN groups g USING (stream, grp)
WHERE stream = 'lim' AND grp = 'p';
\echo -- Declaring "paused" false resumes it, as does a time in the past.
SELECT xgroup_declare('lim', 'p', '{"paused": false}'), pg_temp.read('p', 1);
SELECT xgroup_declare('lim', 'p', jsonb_build_object('paused_until', now() + '1 h'));
SELECT xgroup_declare('lim', 'p', '{"paused": false}'), pg_temp.read('p', 1);
SELECT xgroup_declare('lim', 'p', jsonb_build_object('paused_until', now() + '1 h'));
SELECT xgroup_declare('lim', 'p', '{"paused_until": "2000-01-01"}'), pg_temp.read('p', 1);

\echo -- Jitter spreads the backoff after xnack and after a rollback.
SELECT xgroup_declare('lim', 'j', '{"backoff": ["100h"], "jitter": 0.2}');
SELECT xnack('lim', 'j', 'FAIL', array_agg(id)) FROM xreadgroup('lim', 'j', 'c', count => 24);
BEGIN; SELECT count(*) FROM xreadgroup('lim', 'j', 'c', count => 25); ROLLBACK;
SELECT count(*), min(due - now()) BETWEEN '79 h' AND '90 h',
	max(due - now()) BETWEEN '110 h' AND '120 h'
FROM xjobs('lim', 'j', 'retrying') GROUP BY id <= '25-0' ORDER BY 1;

SELECT xdrop('lim'), xdrop('lim-copy');
