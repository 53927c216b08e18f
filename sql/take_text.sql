-- xtake_text, the read of the worker libraries, and its guard against a handler's COMMIT.
SET search_path = public, stream;
\pset format unaligned
\pset tuples_only on
\set VERBOSITY terse

-- A read that fails leaves no guard behind, even if it is the first of its session.
SELECT xtake_text('tt-missing', 'g', 'c', 1, NULL, true, false, NULL);
SET stream.allow_commit = on;

-- Its rows, with | for the separator, and without the pid and the start of the transaction.
CREATE FUNCTION pg_temp.take(key text, n bigint, suspects bigint = NULL, consume boolean = false,
							 together boolean = false, done text = NULL)
RETURNS SETOF text LANGUAGE sql AS $$
	SELECT translate(replace(r, format(' %s %s', pg_backend_pid(),
		(extract(epoch FROM now()) * 1000000)::bigint), ' pid began'), chr(30), '|')
	FROM xtake_text(key, 'g', 'c', n, suspects, consume, together, done) r $$;

SELECT xgroup_declare('tt', 'g', '{"retry": "1h", "max_deliveries": 4}');
SELECT xadd('tt', pack_json('{"to": "a b", "n": [1]}'), '1-0'),
	xadd('tt', '2-0', 'a', chr(30)), xadd('tt', '3-0', 'n', '{', '$json', 'n'),
	xadd('tt', pack_json('null'), '18446744073709551615-18446744073709551615');

-- A separator in a payload is escaped, and a malformed payload is left out.
SELECT pg_temp.take('tt', 3);
SELECT pg_temp.take('tt', 3, done => '{1-0,2-0}');
SELECT id FROM xpending('tt', 'g');

-- An empty read has a row too.  Only the owner acknowledges.
SELECT count(*) FROM xclaim('tt', 'g', 'other', '0', '3-0', idle => '0');
SELECT pg_temp.take('tt', 3, done => '{3-0,18446744073709551615-18446744073709551615}');
SELECT id FROM xpending('tt', 'g');

-- A suspect is reported, skipped and taken, as by xtake.
SELECT count(*) FROM xclaim('tt', 'g', 'c', '0', '3-0', idle => '2h', retrycount => 3);
SELECT pg_temp.take('tt', 3);
SELECT pg_temp.take('tt', 3, suspects => 0);
SELECT pg_temp.take('tt', 3, suspects => 3);

SELECT xtake_text(NULL, 'g', 'c', 1, NULL, false, false, NULL);
SELECT xtake_text('tt', 'missing', 'c', 1, NULL, false, false, NULL);
SELECT xtake_text('tt', 'g', 'c', 1, -1, false, false, NULL);
SELECT xtake_text('tt', 'g', 'c', 1, NULL, false, false, '{1-0,x}');

-- Rows stay small, unless one job is large.  After a full batch, `more` is true without a check.
SELECT xgroup_declare('tt-rows', 'g');
SELECT count(xadd('tt-rows', n || '-0', 'v', repeat('x', CASE n WHEN 9 THEN 20000 ELSE 1500 END)))
FROM generate_series(1, 10) n;
SELECT regexp_replace(r, ' \{"v": "x+"\}', '', 'g') FROM pg_temp.take('tt-rows', 10) r;

-- --- together: a failed batch is halved, and a last attempt runs alone ---

-- The batches of a worker for which 6-0 fails, with all the jobs beside it.
CREATE PROCEDURE pg_temp.batches(key text, options jsonb, together boolean, INOUT seen text = NULL)
LANGUAGE plpgsql AS $$
DECLARE
	ids text[];
BEGIN
	PERFORM xgroup_declare(key, 'g', options);
	PERFORM xadd(key, n || '-0', 'n', 'x') FROM generate_series(1, 8) n;
	FOR i IN 1..9 LOOP
		COMMIT;
		ids = array(SELECT m[1] FROM pg_temp.take(key, 8, together => together) r,
					regexp_matches(r, '\|(\d)-0', 'g') m);
		EXIT WHEN ids = '{}';
		seen = concat_ws(' ', seen, array_to_string(ids, ''));
		COMMIT;
		PERFORM CASE WHEN '6' = ANY (ids) THEN xfail(key, 'g', 'c', n || '-0', 'bad', false, false)
			ELSE xack(key, 'g', n || '-0') > 0 END
		FROM unnest(ids) n;
	END LOOP;
END $$;
CALL pg_temp.batches('tt-apart', '{"max_deliveries": 3}', false);
CALL pg_temp.batches('tt-together', '{"max_deliveries": 3}', true);
CALL pg_temp.batches('tt-unlimited', '{}', true);

-- --- the guard ---

CREATE TEMP TABLE written(n int);
SELECT xgroup_declare('tt-guard', 'g');
SELECT count(xadd('tt-guard', n || '-0', 'n', 'x')) FROM generate_series(1, 30) n;
\set job 'BEGIN \\; SELECT count(*) FROM pg_temp.take(''tt-guard'', 1, 0, true) \\; '
\set job :job 'SAVEPOINT job \\; INSERT INTO written VALUES (1)'
\set state 'SELECT (SELECT count(*) FROM written), count(*) FROM xjobs(''tt-guard'', ''g'')'
\set SHOW_ALL_RESULTS off

:job;
COMMIT;
:job;
END;
:job;
COMMIT AND CHAIN;
:job;
PREPARE TRANSACTION 'job';
SELECT pg_temp.take('tt-guard', 1, 0, true);

-- A rollback to a savepoint puts it back, and so does another read.
:job;
SET LOCAL stream.allow_commit = on;
ROLLBACK TO job;
COMMIT;
:job;
SET LOCAL stream.allow_commit = on;
SELECT count(*) FROM pg_temp.take('tt-guard', 1, 0, true);
COMMIT;

-- It does not outlive its transaction, and cannot be lifted in another one.
:job;
ROLLBACK AND CHAIN;
INSERT INTO written VALUES (2);
SET LOCAL stream.allow_commit = on;
COMMIT;
SET stream.allow_commit = on;
:job;
ROLLBACK AND CHAIN;
COMMIT;
:state;

-- Any role can lift it.  Parallel workers and later subtransactions do not put it back.
CREATE ROLE regress_tenant;
:job;
SET LOCAL ROLE regress_tenant;
SET LOCAL stream.allow_commit = on;
DO $$ BEGIN
	PERFORM 1 / 0;
EXCEPTION WHEN division_by_zero THEN
	PERFORM set_config(name, 'on', true) FROM pg_settings
	WHERE name IN ('force_parallel_mode', 'debug_parallel_query');
END $$;
SELECT current_setting('stream.allow_commit') FROM pg_class LIMIT 1;
COMMIT;
:state;

-- Lifting it without LOCAL does not spare the next job.
:job;
SET stream.allow_commit = on;
COMMIT;
:job;
COMMIT;
RESET stream.allow_commit;
:state;

-- It needs EXECUTE on the calls that it replaces.  sql/execute.sql has the others.
SELECT xgrant('tt-guard', 'UPDATE', 'regress_tenant');
BEGIN;
REVOKE EXECUTE ON FUNCTION unpack_text FROM PUBLIC;
SET LOCAL ROLE regress_tenant;
SELECT xtake_text('tt-guard', 'g', 'c', 1, NULL, false, false, NULL);
ROLLBACK;
BEGIN;
REVOKE EXECUTE ON FUNCTION xack FROM PUBLIC;
SET LOCAL ROLE regress_tenant;
SELECT xtake_text('tt-guard', 'g', 'c', 1, NULL, true, false, NULL);
ROLLBACK;

SELECT count(xdrop('tt' || n))
FROM unnest('{"", -rows, -apart, -together, -unlimited, -guard}'::text[]) n;
DROP ROLE regress_tenant;
