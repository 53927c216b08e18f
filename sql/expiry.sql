-- Streams that expire.  Races and the background worker are in test/specs and test/t.
SET search_path = public, stream;
SET timezone = 'UTC';
SET datestyle = 'ISO';
\set VERBOSITY terse
\pset format unaligned
\pset tuples_only on

-- The time to live in whole days, as the transaction sees it.
CREATE FUNCTION days(key text) RETURNS numeric
	RETURN round(extract(epoch FROM xttl(key)) / 86400);
CREATE PROCEDURE expire_now(key text) LANGUAGE plpgsql AS $$
BEGIN
	ASSERT xexpire(key, '5 ms');
	COMMIT;
	WHILE xexists(key) LOOP
	END LOOP;
END $$;

-- A missing stream, and one without a deadline.
SELECT xexpire('e', '1 day'), xexpireat('e', '2100-01-01'), xpersist('e'), xttl('e') IS NULL;
SELECT xadd('e', '{"n":1}', '1-0');
SELECT xpersist('e'), xttl('e') IS NULL, expires_at IS NULL FROM streams WHERE stream = 'e';
SELECT xexpireat('e', '2100-01-01 12:00:00.123');
SELECT expires_at FROM streams WHERE stream = 'e';

-- Conditions: each against no deadline, an earlier one and a later one.
CREATE FUNCTION try(before int, condition text) RETURNS text LANGUAGE sql AS $$
	SELECT xpersist('e');
	SELECT xexpire('e', before * interval '1 day') WHERE before IS NOT NULL;
	SELECT xexpire('e', '5 days', condition) || ' ' || coalesce(days('e')::text, 'none')
$$;
SELECT c, try(NULL, c), try(3, c), try(7, c) FROM unnest('{NULL,NX,xx,GT,LT,XX LT,XX GT}'::text[]) c;
SELECT xexpireat('e', '2100-01-01');
SELECT xexpireat('e', '2100-01-01', 'GT'), xexpireat('e', '2100-01-01', 'LT');

SELECT xexpire('e', '1 day', 'NX GT');
SELECT xexpire('e', '1 day', 'GT LT');
SELECT xexpire('e', '1 day', 'soon');
SELECT xexpire('e', '1 day', '');
SELECT xexpire('e', NULL);
SELECT xexpire('e', '1000000 years');
SELECT xexpireat('e', 'infinity');

-- It is part of the transaction.
SELECT xpersist('e');
BEGIN;
SELECT xexpire('e', '1 day'), days('e');
SAVEPOINT a;
SELECT xexpire('e', '2 days', 'GT'), days('e');
SAVEPOINT b;
SELECT xpersist('e'), days('e');
ROLLBACK TO b;
SELECT days('e');
RELEASE a;
SAVEPOINT c;
SELECT xexpire('e', '0'), xexists('e');
ROLLBACK TO c;
COMMIT;
SELECT days('e');
BEGIN;
SELECT xpersist('e');
ROLLBACK;
SELECT days('e');
BEGIN READ ONLY;
SELECT days('e');
SELECT xexpire('e', '1 day');
ROLLBACK;

-- Other changes keep the deadline; a rename and a copy take it along.
SELECT xadd('e', '{"n":2}', '2-0'), xdeclare('e', '{"maxlen": 10}'),
	xsetid('e', '3-0'), xtrim('e', 0);
SELECT xrename('e', 'f'), xcopy('f', 'e');
SELECT days('e'), days('f');
SELECT xrestore('f', xdump('e'), replace => true);
SELECT days('f');
SELECT xrestore('f', xdump('e'), replace => true, ttl => '4 days');
SELECT days('f');

-- A time that has passed drops the stream, if the condition is met.
SELECT xexpire('f', '-1 s', 'GT'), xexists('f');
SELECT xexpireat('f', '-infinity', 'LT'), xexists('f');
SELECT xrestore('f', xdump('e'), ttl => '0'), xexists('f');

-- From its deadline on a stream is missing, whether or not it has been dropped yet.
CREATE PROCEDURE expired(key text) LANGUAGE plpgsql AS $$
BEGIN
	PERFORM xdrop(key), xadd(key, '{"old":1}', '9-0'), xgroup_create(key, 'g'),
		xadd(key, '{"later":1}', delay => '1 day'), xgrant(key, 'ALL', 'pg_monitor');
	CALL expire_now(key);
END $$;
CALL expired('e');
SELECT xlen('e'), xttl('e'), xdump('e'), xpersist('e'), xexpire('e', '1 day'), xdrop('e'),
	xtrim('e', 0), xdel('e', '9-0'), xcopy('e', 'f'), xadd('e', '{"n":1}', mkstream => false);
SELECT (SELECT count(*) FROM xrange('e')), (SELECT count(*) FROM xread('e', '0')),
	(SELECT count(*) FROM streams WHERE stream = 'e'),
	(SELECT count(*) FROM groups WHERE stream = 'e'),
	(SELECT count(*) FROM delayed WHERE stream = 'e');
SELECT * FROM xreadgroup('e', 'g', 'c');
SELECT xrename('e', 'f');

-- Every way to create a stream starts a new one.
CREATE VIEW e AS SELECT array(SELECT id FROM xrange('e')) AS ids, xttl('e'),
	array(SELECT name FROM xinfo_groups('e')) AS groups,
	(SELECT count(*) FROM delayed WHERE stream = 'e') AS delayed,
	(SELECT count(*) FROM grants WHERE stream = 'e') AS grants;
SELECT xadd('f', '{"n":1}', '5-0');
CALL expired('e');
BEGIN;
SELECT xadd('e', '{"n":1}', '1-0');
ROLLBACK;
SELECT xexists('e');
SELECT xadd('e', '{"n":1}', '1-0');
TABLE e;
CALL expired('e');
SELECT xdeclare('e');
TABLE e;
CALL expired('e');
SELECT xgroup_create('e', 'new', mkstream => true);
TABLE e;
CALL expired('e');
SELECT xadd('e', '{"n":1}', delay => '1 day') IS NOT NULL;
TABLE e;
CALL expired('e');
SELECT xcopy('f', 'e');
TABLE e;
CALL expired('e');
SELECT xrestore('e', xdump('f'));
TABLE e;
CALL expired('e');
SELECT xrename('f', 'e');
TABLE e;

-- Only the owner sets a deadline, and anyone who may create streams replaces an expired one.
CREATE ROLE regress_expiry;
SELECT xgrant('e', 'ALL', 'regress_expiry'), xadd('f', '{"n":1}', '1-0');
SET ROLE regress_expiry;
SELECT xexpire('e', '1 day');
SELECT xexpire('e', '0');
SELECT xpersist('e');
SELECT xttl('e');
SELECT xttl('f');
RESET ROLE;
CALL expire_now('e');
CALL expire_now('f');
SET ROLE regress_expiry;
SELECT xadd('e', '{"n":1}');
RESET ROLE;
GRANT INSERT ON streams TO regress_expiry;
SET ROLE regress_expiry;
SELECT xadd('f', '{"n":1}', '1-0'), xexpire('f', '1 day');
RESET ROLE;
SELECT owner FROM streams WHERE stream = 'f';

SELECT xdeclare('e'), xdrop('e'), xdrop('f');
DROP VIEW e;
DROP ROUTINE days, try, expired, expire_now;
REVOKE INSERT ON streams FROM regress_expiry;
DROP ROLE regress_expiry;
