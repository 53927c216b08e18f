-- xreadgroup_many delivers from all streams or from none: what is wrong with one
-- is found before the first delivery, so no entry counts an attempt for it.
SET search_path = public, stream;
\set VERBOSITY sqlstate
CREATE ROLE many_one;
GRANT USAGE ON SCHEMA stream TO many_one;
SELECT count(xadd(k, fields('n', 1), '1-0')), count(xgroup_create(k, 'g')) FROM unnest('{m-a,m-b}'::text[]) k;
SELECT xdeclare('m-none'),
	xadd('m-other', fields('n', 1), '1-0'), xgroup_create('m-other', 'g'), xgrant('m-a', 'UPDATE', 'many_one');
-- no group, no stream, no privilege, not the name of a stream
SELECT * FROM xreadgroup_many('{m-a,m-b,m-none}', 'g', 'c');
SELECT * FROM xreadgroup_many('{m-a,m-b,m-missing}', 'g', 'c');
SELECT * FROM xreadgroup_many('{m-a,m-b,m-missing}', 'g', 'c', block => '1 ms');
SELECT * FROM xreadgroup_many('{m-a,m-none}', 'g', 'c', maxcount => 1);
SET ROLE many_one;
SELECT * FROM xreadgroup_many('{m-a,m-other}', 'g', 'c');
RESET ROLE;
SELECT * FROM xreadgroup_many(ARRAY['m-a', repeat('x', 513)], 'g', 'c');
-- history, too
SELECT * FROM xreadgroup_many('{m-a,m-none}', 'g', 'c', '{>,0}');
-- a group that the transaction itself has destroyed
BEGIN;
SELECT xgroup_destroy('m-other', 'g');
SAVEPOINT a;
SELECT * FROM xreadgroup_many('{m-a,m-other}', 'g', 'c');
ROLLBACK TO a;
SELECT key, id, deliveries FROM xreadgroup_many('{m-a}', 'g', 'c');
ROLLBACK;
-- that rollback is the only attempt
SELECT key, id, deliveries FROM xreadgroup_many('{m-a,m-b}', 'g', 'c');
\set VERBOSITY default
SELECT count(xdrop(k)) FROM unnest('{m-a,m-b,m-none,m-other}'::text[]) k;
DROP OWNED BY many_one;
DROP ROLE many_one;
