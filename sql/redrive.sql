-- xredrive across renames, releases and privileges.
SET search_path = public, stream;
\pset format unaligned
\pset tuples_only on
CREATE PROCEDURE queue(key text) LANGUAGE sql AS $$
	SELECT xgroup_create(key, 'g', mkstream => true),
		xgroup_declare(key, 'g', '{"dead_letter": "dlq"}') $$;
CREATE PROCEDURE bury(key text, job text, at streampos DEFAULT '*') LANGUAGE sql AS $$
	SELECT xadd(key, fields('job', job), at);
	SELECT xnack(key, 'g', 'FATAL', id) FROM xreadgroup(key, 'g', 'c');
	SELECT xreclaim(key, 'g', '1h', 1) $$;
CREATE FUNCTION work(key text) RETURNS text LANGUAGE sql AS $$
	SELECT string_agg(fields::text, ' ') FROM xreadgroup(key, 'g', 'c') WHERE xack(key, 'g', id) = 1 $$;

-- two sources swap names and their dead-letter stream is renamed
CALL queue('qa'); CALL queue('qb');
CALL bury('qa', 'a1'); CALL bury('qb', 'b1');
SELECT xrename('qa', 'qt'), xrename('qb', 'qa'), xrename('qt', 'qb'), xrename('dlq', 'dlq2');
CALL bury('qb', 'a2'); CALL bury('qa', 'b2');
SELECT xrename('qb', 'qc'), xtrim('qa', 0), xlen('dlq2'), xexists('dlq');
SELECT xredrive('qc', 'g'), work('qc'), xlen('qc');
SELECT xredrive('qa', 'g'), work('qa'), xlen('dlq2');
BEGIN; SELECT xrename('dlq2', 'dlq3'); ROLLBACK;
SELECT dead_letter FROM xinfo_groups('qa');
SELECT xdrop('qa'), xdrop('qc'), xdrop('dlq2');

-- a recreated stream has another job under the same id
CALL queue('qa'); CALL bury('qa', 'old', '1-0');
SELECT xdrop('qa');
CALL queue('qa');
SELECT xadd('qa', '{"job":"new"}', '1-0'), work('qa');
SELECT xredrive('qa', 'g'), work('qa');

-- letters of 0.1.0: one in place, one appended, and two that do not belong to the group
SELECT count(xadd('dlq', f)) FROM (VALUES
	(fields('job', 'new', 'stream', 'qa', 'group', 'g', 'id', '1-0', 'deliveries', 3, 'consumer', 'c')),
	(fields('id', 7, 'stream', 'x', 'stream', 'qa', 'group', 'g', 'id', '2-0', 'deliveries', 3, 'consumer', '')),
	(fields('job', 'no', 'stream', 'qa', 'group', 'h', 'id', '1-0', 'deliveries', 3, 'consumer', 'c')),
	(fields('job', 'no', 'stream', 'qa', 'group', 'g', 'id', '1-0'))) v(f);
SELECT xredrive('qa', 'g'), work('qa'), xlen('qa'), xtrim('dlq', 0);

-- delete_acked removes the original when the redriving transaction commits
SELECT xtrim('qa', 0), xdeclare('qa', '{"delete_acked": true}');
BEGIN; CALL bury('qa', 'same transaction'); SELECT xredrive('qa', 'g'); COMMIT;
SELECT xlen('qa'), work('qa');
SELECT xgroup_create('qa', 'h');
CALL bury('qa', 'other group');
SELECT xack('qa', 'h', id), xredrive('qa', 'g') FROM xreadgroup('qa', 'h', 'c');
SELECT work('qa'), xgroup_destroy('qa', 'h');

-- UPDATE suffices unless the letters could be forged
CREATE ROLE redriver;
SELECT xgrant('qa', 'UPDATE', 'redriver');
CALL bury('qa', 'trusted');
SET ROLE redriver;
SELECT xredrive('qa', 'g'), work('qa');
SELECT xgroup_declare('qa', 'g', '{"dead_letter": "missing"}');
RESET ROLE;
CALL bury('qa', 'doubtful');
SELECT xgrant('dlq', 'INSERT', 'redriver');
SET ROLE redriver;
SELECT xredrive('qa', 'g');
RESET ROLE;
SELECT xgrant('qa', 'INSERT', 'redriver');
SET ROLE redriver;
SELECT xredrive('qa', 'g'), work('qa');
RESET ROLE;

-- FATAL parks without max_deliveries
SELECT xadd('qa', '{"job":"fatal"}') IS NOT NULL;
SELECT xnack('qa', 'g', 'FATAL', id) FROM xreadgroup('qa', 'g', 'c');
SELECT work('qa') IS NULL, parked, failing FROM groups WHERE stream = 'qa';
SELECT xredrive('qa', 'g'), work('qa');
SELECT xdrop('qa'), xdrop('dlq');
DROP ROLE redriver;
DROP ROUTINE queue, bury, work(text);
