-- A write in a WITH query that nothing reads gets a WARNING, and its look-alikes get none.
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
SELECT xlen('mistakes');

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
