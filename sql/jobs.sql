-- Ownership checks, job states and their privileges.
SET search_path = public, stream;
\pset format unaligned
\pset tuples_only on
CREATE FUNCTION take(consumer text, n int) RETURNS streamid[]
	RETURN ARRAY(SELECT id FROM xreadgroup('mail', 'g', consumer, count => n));
CREATE FUNCTION touch(consumer text, ids streamids) RETURNS bigint[] RETURN ARRAY[
	xextend('mail', 'g', consumer, ids), xnack_owned('mail', 'g', consumer, 'FAIL', ids),
	xack_owned('mail', 'g', consumer, ids)];
CREATE VIEW counts AS SELECT grp, waiting, active, retrying, delayed, dead, paused
	FROM queues WHERE stream = 'mail';
SELECT count(xadd('mail', fields('n', i), i || '-0')) FROM generate_series(1, 10) i;
SELECT xgroup_create('mail', 'g'), xgroup_declare('mail', 'g', '{"retry": "1h"}');

-- Two entries time out.  a extends the first in time, and b gets the second.
SELECT take('a', 2);
SELECT id FROM xclaim('mail', 'g', 'a', '0', '{1-0,2-0}', idle => '2h', justid => true);
SELECT xextend('mail', 'g', 'a', '{1-0,1-0}');
SELECT take('b', 1), touch('a', '2-0');
SELECT touch('a', '{2-0,3-0,99-0}'), touch('unknown', '2-0'), touch('', '2-0'), touch('a', '{}');
SELECT id, consumer, deliveries FROM xpending('mail', 'g');
SELECT name FROM xinfo_consumers('mail', 'g');
SELECT xack_owned('mail', 'g', 'a', '{1-0,2-0}');

-- A released entry has no owner.
SELECT xnack_owned('mail', 'g', 'b', 'FAIL', '{2-0,2-0}', delay => '1h', reason => 'timeout');
SELECT touch('b', '2-0'), touch('', '2-0');
SELECT xack_owned('mail', 'g', NULL, '2-0');
SELECT xnack_owned('mail', 'g', NULL, 'FAIL', '2-0');
SELECT xextend('mail', 'missing', 'a', '2-0');
SELECT xack_owned('missing', 'g', 'a', '2-0');

-- Every state.  The dead-letter queue is shared with another group.
SELECT xgroup_create('mail', 'h');
SELECT xgroup_declare('mail', g, '{"dead_letter": "mail:dead"}') FROM unnest('{g,h}'::text[]) g;
SELECT take('a', 5), xnack('mail', 'g', 'FATAL', '3-0', reason => 'bad address');
SELECT count(*) FROM xreadgroup('mail', 'h', 'z', count => 2);
SELECT xreclaim('mail', 'g', '1h', 5), xreclaim('mail', 'h', '0', 1);
SELECT xnack('mail', 'g', 'FATAL', '4-0', reason => 'too large');
BEGIN;
SELECT take('a', 1);
SELECT * FROM counts;
SELECT id, consumer FROM xjobs('mail', 'g', 'active');
ROLLBACK;
SELECT xnack('mail', 'g', 'SILENT', '5-0'), xdelex('mail', '7-0', 'KEEPREF');
SELECT xschedule('mail', '{"n": 11}', now() + '1h') IS NULL;
SELECT xgroup_declare('mail', 'h', '{"paused": true}');
SELECT * FROM counts;
SELECT state, CASE WHEN state <> 'delayed' THEN id END, fields, deliveries, consumer,
	due BETWEEN now() + '30 min' AND now() + '61 min', error
FROM xjobs('mail', 'g');
SELECT id, deliveries, consumer FROM xjobs('mail', 'h', 'dead');
SELECT state FROM xjobs('mail', 'g', count => 1);
SELECT bool_and(now() - oldest BETWEEN '1969-12-31' AND '1970-01-02')
FROM queues WHERE stream = 'mail';
SELECT xjobs('mail', 'g', 'done');
SELECT xjobs('mail', 'g', count => 0);
SELECT xjobs('mail', 'missing', 'delayed');

-- The transaction's own changes.
BEGIN;
SELECT xredrive('mail', 'g'), xgroup_destroy('mail', 'h'), xgroup_create('mail', 'new', '$');
SELECT oldest IS NULL FROM queues WHERE stream = 'mail' AND grp = 'new';
SELECT xadd('mail', '{"n": 12}', '12-0');
SELECT *, ARRAY(SELECT id FROM xjobs('mail', grp, 'waiting')) FROM counts;
ROLLBACK;

SELECT xgroup_declare('mail', 'g', '{"consumer_ttl": "1h"}'),
	xgroup_declare('mail', 'g', '{"retry": "2h"}');
SELECT grp, consumer_ttl FROM groups WHERE stream = 'mail';
SELECT xgroup_declare('mail', 'g', '{"consumer_ttl": null}');
SELECT count(consumer_ttl) FROM groups WHERE stream = 'mail';
SELECT xgroup_declare('mail', 'g', '{"consumer_ttl": "1ms"}');
SELECT xgroup_declare('mail', 'g', '{"consumer_ttl": "-1h"}');

-- Privileges: each call lists the statements that are refused.
CREATE ROLE regress_jobs;
CREATE FUNCTION refused() RETURNS text[] LANGUAGE plpgsql SET role = regress_jobs AS $f$
DECLARE
	statement text;
	names text[] = '{}';
BEGIN
	FOREACH statement IN ARRAY ARRAY[
		$$xconsume('mail', 'h', 'x')$$, $$xextend('mail', 'g', 'x', '1-0')$$,
		$$xack_owned('mail', 'g', 'x', '1-0')$$, $$xnack_owned('mail', 'g', 'x', 'FAIL', '1-0')$$,
		$$xgroup_declare('mail', 'g', '{"consumer_ttl": null}')$$, $$xjobs('mail', 'g')$$, 'queues']
	LOOP
		BEGIN
			EXECUTE 'SELECT * FROM ' || statement;
		EXCEPTION WHEN insufficient_privilege THEN
			names = names || split_part(statement, '(', 1);
		END;
	END LOOP;
	RETURN names;
END $f$;
CREATE FUNCTION refused_without(name text) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
	f regprocedure;
BEGIN
	FOR f IN SELECT oid FROM pg_proc WHERE proname = name LOOP
		EXECUTE format('REVOKE EXECUTE ON FUNCTION %s FROM PUBLIC', f);
	END LOOP;
	RAISE '%', refused();
EXCEPTION WHEN raise_exception THEN
	RETURN sqlerrm;
END $$;
SET ROLE regress_jobs;
SELECT count(*), dead_letter_count('mail', 'g') FROM queues WHERE stream = 'mail';
RESET ROLE;
GRANT pg_monitor TO regress_jobs;
SET ROLE regress_jobs;
SELECT grp, delayed, dead FROM queues WHERE stream = 'mail';
RESET ROLE;
SELECT refused();
SELECT xowner('mail', 'regress_jobs');
SELECT refused();
SET ROLE regress_jobs;
SELECT count(*) FROM xjobs('mail', 'g', 'dead');
RESET ROLE;
SELECT xowner('mail:dead', 'regress_jobs');
SELECT refused();
SELECT name, refused_without(name)
FROM unnest('{xreadgroup,xack,xnack,xclaim,xgroup_delconsumer,xrange,xpending}'::text[]) name;

SELECT xdrop('mail'), xdrop('mail:dead');
DROP VIEW counts;
DROP FUNCTION take, touch, refused, refused_without;
DROP ROLE regress_jobs;
