-- xcapture: the options json and old
\pset format unaligned
\pset tuples_only on
SET client_min_messages = warning;
CREATE ROLE regress_capture_options;
CREATE SCHEMA opt AUTHORIZATION regress_capture_options;
GRANT INSERT ON stream.streams TO regress_capture_options;
SET search_path = opt, stream;
SET ROLE regress_capture_options;

CREATE TABLE sale(id int PRIMARY KEY, gone int, zip text, amount numeric, paid boolean, tags text[]);
ALTER TABLE sale DROP gone;
CREATE TRIGGER j AFTER INSERT OR UPDATE OR DELETE ON sale FOR EACH ROW
	EXECUTE FUNCTION xcapture('opt-json', 'json');
CREATE TRIGGER o AFTER INSERT OR UPDATE OR DELETE ON sale FOR EACH ROW
	EXECUTE FUNCTION xcapture('opt-old', 'old');
CREATE TRIGGER b AFTER INSERT OR UPDATE OR DELETE ON sale FOR EACH ROW
	EXECUTE FUNCTION xcapture('opt-both', 'old', 'json');
CREATE TRIGGER t AFTER TRUNCATE ON sale EXECUTE FUNCTION xcapture('opt-both', 'json', 'old');
INSERT INTO sale VALUES (1, '10115', 5, false, NULL);
UPDATE sale SET amount = 7.50, tags = '{a,b}';
UPDATE sale SET id = 2, zip = E'"quoted"\nand broken';
DELETE FROM sale;
TRUNCATE sale;
SELECT unpack_json(fields) FROM xrange('opt-json');
SELECT fields FROM xrange('opt-old');
SELECT unpack_json(fields) FROM xrange('opt-both');

-- Any row arrives as to_jsonb shows it under default settings.
CREATE TYPE pair AS (a int, b json);
CREATE DOMAIN document AS json;
CREATE TABLE kinds(f float8, nan numeric, span interval, day date, bytes bytea, long text, p pair,
	doc document, docs json[], b jsonb, "$json" text, "a ""b""" text,
	twice float8 GENERATED ALWAYS AS (f * 2) STORED);
INSERT INTO kinds VALUES (0.1::float8 + 0.2, 'NaN', '1 day', '2020-02-03', '\x00ff',
	(SELECT string_agg(md5(n::text), '') FROM generate_series(1, 1000) n), (1, '[1]'),
	'{"a": "\u0041"}', ARRAY['1e10'::json], '"true"', 'mine', 'null');
ALTER TABLE kinds ADD later int DEFAULT 3;
CREATE TRIGGER c AFTER UPDATE OR DELETE ON kinds FOR EACH ROW
	EXECUTE FUNCTION xcapture('opt-kinds', 'json', 'old');
BEGIN;
SET LOCAL extra_float_digits = -3;
SET LOCAL bytea_output = escape;
SET LOCAL intervalstyle = iso_8601;
UPDATE kinds SET f = f;
COMMIT;
SET intervalstyle = postgres;
SELECT e - '{tg_op,tg_table,tg_schema,tg_old}'::text[] = to_jsonb(k), e->'tg_old' = to_jsonb(k)
FROM xrange('opt-kinds'), unpack_json(fields) e, kinds k;

-- What jsonb cannot hold arrives as a string, and the row can still be changed.
CREATE TABLE raw(doc json, p pair);
CREATE TRIGGER c AFTER INSERT OR UPDATE ON raw FOR EACH ROW
	EXECUTE FUNCTION xcapture('opt-raw', 'json', 'old');
INSERT INTO raw VALUES ('{"a": "\u0000"}', (1, '"\u0000"'));
UPDATE raw SET doc = '["\ud800"]', p = (1, '[1e131072]');
UPDATE raw SET doc = '[1e-16384]', p = (1, '"\\u0000"');
SELECT e->'doc', e->'p', e->'tg_old' FROM xrange('opt-raw'), unpack_json(fields) e;
INSERT INTO raw VALUES ('[1e131071, -1.5e-16382]');
SELECT jsonb_typeof(unpack_json(fields)->'doc') FROM xrevrange('opt-raw', count => 1);
ALTER TABLE raw ADD docs json[];
INSERT INTO raw(docs) VALUES (ARRAY['"\u0000"'::json]);
SELECT unpack_json(fields)->'docs' FROM xrevrange('opt-raw', count => 1);

-- Generated columns have their values, also those that PostgreSQL 18 does not store.
SELECT CASE WHEN current_setting('server_version_num')::int >= 180000
	THEN 'VIRTUAL' ELSE 'STORED' END AS kind \gset
CREATE TABLE computed(n int, shown text GENERATED ALWAYS AS ('no. ' || n::text) :kind);
CREATE TRIGGER j AFTER INSERT OR UPDATE OR DELETE ON computed FOR EACH ROW
	EXECUTE FUNCTION xcapture('opt-computed', 'json');
CREATE TRIGGER o AFTER UPDATE ON computed FOR EACH ROW
	EXECUTE FUNCTION xcapture('opt-computed', 'old');
INSERT INTO computed VALUES (1);
UPDATE computed SET n = 2;
DELETE FROM computed;
SELECT fields->>'tg_op', fields->>'shown', fields->>'tg_old' FROM xrange('opt-computed');

-- Mistakes are refused when the trigger is created.
CREATE TRIGGER x AFTER INSERT ON sale FOR EACH ROW EXECUTE FUNCTION xcapture('x', 'json', 'olde');
\echo :LAST_ERROR_SQLSTATE
CREATE OR REPLACE TRIGGER j AFTER INSERT ON sale FOR EACH ROW
	EXECUTE FUNCTION xcapture('x', 'json, old');
CREATE TRIGGER x AFTER INSERT ON sale FOR EACH ROW EXECUTE FUNCTION xcapture('json', 'old');
CREATE TRIGGER x AFTER INSERT ON sale FOR EACH ROW EXECUTE FUNCTION xcapture('old', 'json');
CREATE TRIGGER x AFTER INSERT ON sale FOR EACH ROW EXECUTE FUNCTION xcapture('json');
CREATE TABLE audit(tg_op text);
CREATE TRIGGER x AFTER INSERT ON audit FOR EACH ROW EXECUTE FUNCTION xcapture('x', 'json');
\echo :LAST_ERROR_SQLSTATE
\set VERBOSITY terse
CREATE TRIGGER x AFTER INSERT ON audit FOR EACH ROW EXECUTE FUNCTION xcapture('x');
ALTER TABLE audit RENAME tg_op TO tg_old_id;
CREATE TRIGGER x AFTER INSERT ON audit FOR EACH ROW EXECUTE FUNCTION xcapture('x', 'old');

-- A column that gets such a name later is not lost silently.
ALTER TABLE sale ADD tg_old text;
INSERT INTO sale VALUES (1);

-- A dump restores whatever trigger it has.
SET check_function_bodies = off;
CREATE TRIGGER x AFTER INSERT ON computed FOR EACH ROW EXECUTE FUNCTION xcapture('x', 'y');
INSERT INTO computed VALUES (1);
CREATE TRIGGER x AFTER INSERT ON audit FOR EACH ROW EXECUTE FUNCTION xcapture('audits');
INSERT INTO audit VALUES ('1');

RESET ROLE;
SELECT count(xdrop(stream)) FROM streams WHERE owner = 'regress_capture_options'::regrole;
DROP OWNED BY regress_capture_options CASCADE;
DROP ROLE regress_capture_options;
