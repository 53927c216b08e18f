-- A write in a WITH query that nothing reads is refused, and its look-alikes are not.
\pset format unaligned
\pset tuples_only on
CREATE SCHEMA mistakes;
SET search_path = mistakes, stream;
CREATE TABLE orders(id serial, customer text, details jsonb);
SELECT FROM xqueue('mistakes', 'g'), xadd_json('mistakes', '{"paid": true, "user": {"id": 7}}');

-- A write in a WITH query that nothing reads
WITH o AS (INSERT INTO orders(customer) VALUES ('Ada') RETURNING *),
	j AS (SELECT xadd_json('mistakes', to_jsonb(o)) FROM o)
SELECT id FROM o;
\set VERBOSITY terse
WITH jobs AS (SELECT * FROM xreadgroup('mistakes', 'g', 'me')),
	done AS (SELECT xack('mistakes', 'g', id) FROM jobs)
INSERT INTO orders(customer) SELECT fields->>'paid' FROM jobs;
WITH j AS (SELECT FROM orders WHERE EXISTS (SELECT FROM xconsume('mistakes', 'g', 'me'))) SELECT 1;
SELECT * FROM (WITH j AS (SELECT xadd_json('mistakes', '1')) SELECT 1) inner_query;

-- Its only readers are unread too.
WITH j AS (SELECT xadd_json('mistakes', '1')), n AS (SELECT (SELECT count(*) FROM j) FROM j)
SELECT 1;
WITH RECURSIVE n(i) AS (SELECT 1 FROM j UNION ALL SELECT i FROM n),
	j AS (SELECT xadd_json('mistakes', '1'))
SELECT 1;
CREATE FUNCTION place() RETURNS int LANGUAGE sql BEGIN ATOMIC
	WITH j AS (SELECT xadd_json('mistakes', '1')) SELECT 1;
END;
SELECT place();
WITH j AS (SELECT xadd_json('mistakes', '1')), n AS NOT MATERIALIZED (TABLE j), unused AS (TABLE n)
SELECT (WITH j AS (SELECT 1) TABLE j), EXISTS (SELECT FROM orders WHERE id > random());
SELECT xlen('mistakes'), count(*) FROM orders;

-- Each of these appends one entry.
WITH j AS (SELECT xadd_json('mistakes', '1')) SELECT count(*) FROM j;
WITH j AS (SELECT xadd_json('mistakes', '1')), unused AS (TABLE j) SELECT count(*) FROM j;
WITH j AS (SELECT xadd_json('mistakes', '1')), n AS (TABLE j) SELECT count(*) FROM n;
WITH j AS (SELECT xadd_json('mistakes', '1')), unused AS (WITH j AS (SELECT 1) TABLE j)
SELECT count(*) FROM j;
WITH j AS (SELECT xadd_json('mistakes', '1')),
	o AS (INSERT INTO orders(customer) SELECT 'Eve' FROM j)
SELECT 1;
WITH o AS (INSERT INTO orders(customer) VALUES ('Bob') RETURNING xadd_json('mistakes', '1'))
SELECT 1;
WITH j AS (INSERT INTO append(key, fields) VALUES ('mistakes', fields('n', 1))) SELECT 1;
-- The parser and the planner copy the references in these unread queries.
WITH j AS (SELECT xadd_json('mistakes', '1')), n AS NOT MATERIALIZED (TABLE j),
	unused AS (SELECT FROM n a, n b)
SELECT count(*) FROM n;
WITH j AS (SELECT xadd_json('mistakes', '1')),
	unused AS (SELECT (SELECT count(*) FROM j) IN (id, id + 1) FROM orders)
SELECT count(*) FROM j;
-- The only reader that runs is a subplan, or within one.
WITH j AS (SELECT xadd_json('mistakes', '1')), unused AS (TABLE j) SELECT (SELECT count(*) FROM j);
WITH j AS (SELECT xadd_json('mistakes', '1')), unused AS (TABLE j)
SELECT * FROM (SELECT (WITH n AS MATERIALIZED (TABLE j) SELECT count(*) FROM n) OFFSET 0) s;
WITH j AS (SELECT xadd_json('mistakes', '1')), unused AS (TABLE j)
SELECT (SELECT (SELECT count(*) FROM j)) UNION ALL SELECT 0 WHERE EXISTS (TABLE j);
WITH j AS (SELECT xadd_json('mistakes', '1')), unused AS (TABLE j)
SELECT (SELECT max(n) FROM (SELECT (SELECT count(*) FROM j) n) s);
SELECT xlen('mistakes');

-- Reads, and the functions of others, may go unused.
CREATE FUNCTION xown() RETURNS int LANGUAGE plpgsql AS 'BEGIN RETURN 1; END';
WITH unused AS (
	SELECT xown(), xlen('mistakes'), random()
	FROM xrange('mistakes'), xread('mistakes', '0'), xcheck('mistakes'), health)
SELECT 1;

SELECT xdrop('mistakes'), xdrop('mistakes-dead');
SET client_min_messages = warning;
DROP SCHEMA mistakes CASCADE;
