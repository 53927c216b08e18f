-- CALL erase() deletes matching entries wherever they are, and leaves no sample in pg_stats.
SET search_path = public, stream;
\pset format unaligned
\pset tuples_only on
CREATE VIEW sampled AS SELECT DISTINCT tablename FROM (
	SELECT tablename, s::text FROM pg_stats s
	UNION ALL SELECT statistics_name, s::text FROM pg_stats_ext s
	UNION ALL SELECT statistics_name, s::text FROM pg_stats_ext_exprs s) samples
	WHERE s ~ ('Quillon|' || encode('Quillon', 'hex')) ORDER BY 1;
CREATE VIEW remaining AS
	SELECT name, fields->>'customer' AS customer, count(*)
	FROM (SELECT name, fields FROM unnest('{e,e-dead,e-deader,e-other}'::text[]) name, xrange(name)
		UNION ALL SELECT 'delayed', fields FROM delayed WHERE stream = 'e') e
	GROUP BY 1, 2 ORDER BY name COLLATE "C", 2;
CREATE PROCEDURE bury(name text) LANGUAGE plpgsql AS $$
BEGIN
	PERFORM xnack(name, 'g', 'FATAL', id, reason => 'Quillon is unknown')
		FROM xreadgroup(name, 'g', 'c');
	COMMIT;
	PERFORM xreadgroup(name, 'g', 'c');
END $$;

SELECT count(xgroup_declare(key, 'g',
	jsonb_build_object('max_deliveries', 1, 'dead_letter', queue)))
FROM (VALUES ('e', 'e-dead'), ('e-other', 'e-dead'), ('e-dead', 'e-deader')) g(key, queue);
SELECT count(xadd('e', fields('customer', c))) FROM unnest('{Quillon,Quillon,Bob}'::text[]) c;
CALL bury('e');
CALL bury('e-dead');
SELECT count(xschedule('e', fields('customer', c), '2100-01-01', dedup_key => c || n))
FROM unnest('{Quillon,Bob}'::text[]) c, generate_series(1, 50) n;
CREATE TABLE whole(customer text) PARTITION BY LIST (customer);
CREATE FOREIGN TABLE part PARTITION OF whole DEFAULT SERVER stream OPTIONS (stream 'e');
CREATE STATISTICS of_part (mcv) ON customer, length(customer) FROM part;
CREATE STATISTICS of_whole ON (customer || '!') FROM whole;
CALL fold();
ANALYZE stream.delay, stream.state, stream.shelf, stream.journal_0, stream.journal_1, whole;
TABLE sampled;
TABLE remaining;

CALL erase('e', '{customer}', 'Quillon');
TABLE sampled;
TABLE remaining;
SELECT count(*) FROM (SELECT bytes FROM shelf UNION ALL SELECT bytes FROM state) b
WHERE position('Quillon' IN bytes) > 0;

-- A shared dead-letter queue keeps the letters of other streams.  Members can be nested.
SELECT count(xadd('e-other', pack_text('{"customer": "Bob", "to": {"town": "Ulm"}}')));
CALL bury('e-other');
CALL erase('e', '{to,town}', 'Ulm');
CALL erase('e-other', '{to,town}', 'Ulm');
TABLE remaining;

CALL erase('e-missing', '{customer}', 'Bob');
CALL erase('e', '{customer}', NULL);
BEGIN; CALL erase('e', '{customer}', 'Bob'); ROLLBACK;
CREATE ROLE regress_eraser;
GRANT EXECUTE ON PROCEDURE erase TO regress_eraser;
SET ROLE regress_eraser;
CALL erase('e', '{customer}', 'Bob');
RESET ROLE;
SELECT xgrant('e', 'SELECT, DELETE', 'regress_eraser');
SET ROLE regress_eraser;
CALL erase('e', '{customer}', 'Bob');
RESET ROLE;
SELECT xlen('e');

-- The default dead-letter queue is searched even if no group names it any more.  Its name proves
-- nothing, so only the stream's own letters are deleted there.
SELECT xqueue('left', 'g'), xadd_json('left', '{"customer": "Zebulon"}') IS NOT NULL;
CALL bury('left');
SELECT xgroup_destroy('left', 'g'), xlen('left-dead');
CALL fold();
CALL erase('left', '{customer}', 'Zebulon');
SELECT xlen('left'), xlen('left-dead');
SELECT count(*) FROM (SELECT bytes FROM shelf UNION ALL SELECT bytes FROM state) b
WHERE position('Zebulon' IN bytes) > 0;
SELECT FROM xadd('left-dead', '{"customer": "Ada"}'),
	xschedule('left-dead', '{"customer": "Ada"}', '2100-01-01');
CALL erase('left', '{customer}', 'Ada');
SELECT xlen('left-dead'), count(*) FROM delayed WHERE stream = 'left-dead';
SELECT xgrant('left', 'SELECT, DELETE', 'regress_eraser');
SET ROLE regress_eraser;
CALL erase('left', '{customer}', 'Ada');
RESET ROLE;
SELECT xdrop('left'), xdrop('left-dead');

-- The longest name leaves no room for such a queue.
SELECT FROM xadd(repeat('l', 512), '{"customer": "Ada"}');
CALL erase(repeat('l', 512), '{customer}', 'Ada');
SELECT xdrop(repeat('l', 512));

-- Turning delete_acked on says how to remove the finished entries, if there are any.
SELECT xdeclare('e-other', '{"delete_acked": true}');
SELECT count(*) FROM xconsume('e', 'g', 'c', count => 10);
SELECT xdeclare('e', '{"delete_acked": true}');
SELECT xdeclare('e', '{"delete_acked": true}');
SELECT xtrim('e', 0, refs => 'ACKED');

DROP OWNED BY regress_eraser;
DROP ROLE regress_eraser;
DROP TABLE whole;
DROP VIEW sampled, remaining;
DROP PROCEDURE bury;
SELECT count(xdrop(name)) FROM unnest('{e,e-dead,e-deader,e-other}'::text[]) name;
