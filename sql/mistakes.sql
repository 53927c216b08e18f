-- Two mistakes get a WARNING when their statement is planned, and their look-alikes get none.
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

-- A nested or typed value in a cast of fields
\set VERBOSITY default
SELECT count(*) FROM xrange('mistakes') WHERE fields::jsonb->'user'->>'id' = '7';
\set VERBOSITY terse
CREATE VIEW entries AS SELECT id, fields::jsonb AS body FROM xrange('mistakes');
CREATE FOREIGN TABLE mistakes(id streamid, fields streamfields) SERVER stream;
SELECT count(*) FROM xrange('mistakes') WHERE fields::jsonb @> '{"paid": true}';
SELECT count(*) FROM entries WHERE body @> '{"paid": "true", "user": {"id": "7"}}';
SELECT count(fields::json->'user'->'id') FROM xrevrange('mistakes');
SELECT count(to_jsonb(fields) #>> '{user,id}') FROM mistakes;
SELECT count(fields::jsonb->'user'->>'id') FROM xreadgroup('mistakes', 'g', 'me', '0');
CREATE FUNCTION handle(job job) RETURNS text LANGUAGE plpgsql AS $$
BEGIN
	RETURN job.fields::jsonb->'user'->>'id';
END $$;
SELECT handle(NULL);

-- Each of these finds the entry.
SELECT count(*) FROM entries WHERE body->>'paid' = 'true' AND body @> '{"paid": "true"}';
SELECT count(*) FROM entries WHERE body #>> '{paid}' = 'true' AND body->'paid'->>0 = 'true';
SELECT count(*) FROM entries WHERE (body->>'user')::jsonb->>'id' = '7';
SELECT count(*) FROM mistakes WHERE fields->'user'->>'id' = '7' AND fields @> '{"paid": true}';
SELECT count(*) FROM mistakes WHERE fields #>> '{user,id}' = '7';
SELECT count(*) FROM mistakes WHERE unpack_json(fields)->'user'->>'id' = '7';
SELECT count(*) FROM mistakes WHERE unpack_text(fields)::jsonb @> '{"paid": true}';
SELECT count(*) FROM mistakes m WHERE to_jsonb(m)->'fields'->>'paid' = 'true';

SELECT xdrop('mistakes'), xdrop('mistakes-dead');
SET client_min_messages = warning;
DROP SCHEMA mistakes CASCADE;
