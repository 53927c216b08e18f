-- xcapture with json writes the common types itself.  Each value must arrive as to_jsonb shows it
-- in UTC, whatever the session's settings.
\pset format unaligned
\pset tuples_only on
SET client_min_messages = warning;
CREATE ROLE regress_capture_types;
CREATE SCHEMA types AUTHORIZATION regress_capture_types;
GRANT INSERT ON stream.streams TO regress_capture_types;
SET search_path = types, stream;
SET ROLE regress_capture_types;

CREATE DOMAIN moment AS timestamptz;
CREATE TABLE sample (type text, inputs text[]);
INSERT INTO sample VALUES
	('boolean', '{t, f}'),
	('smallint', '{0, -1, -32768, 32767}'),
	('integer', '{0, -1, -2147483648, 2147483647}'),
	('bigint', '{0, -1, -9223372036854775808, 9223372036854775807}'),
	('numeric', '{0, -0.50, 12.500, 1e100, -1e-100, NaN, Infinity, -Infinity}'),
	('numeric(6,2)', '{7, -7.255}'),
	('text', ARRAY['', 'null', '42', '{"a": 1}', '"\/', ' padded ', repeat('compressed', 1000),
		(SELECT string_agg(chr(n), '') FROM generate_series(1, 127) n),
		(SELECT string_agg(md5(n::text), '') FROM generate_series(1, 1000) n)]),
	('varchar(5)', '{"", "a\"b", "ab   "}'),
	('uuid', '{A0EEBC99-9C0B-4EF8-BB6D-6BB9BD380A11, 00000000-0000-0000-0000-000000000000}'),
	('date', '{2020-02-03, 4713-01-01 BC, 5874897-12-31, infinity, -infinity}'),
	('timestamp', '{2020-02-03 04:05, 2020-02-03 04:05:06.000007, 4713-01-01 BC,
		294276-12-31 23:59:59.999999, infinity, -infinity}'),
	('timestamptz', '{2020-02-03 23:05-08, 2020-07-03 04:05:06.7+05:45, 1800-01-01 00:00+00,
		4713-01-01 00:00+00 BC, 294276-12-31 23:59:59.999999+00, infinity, -infinity}'),
	-- Their relatives are left to to_json.
	('char(5)', '{ab}'),
	('moment', '{2020-02-03 23:05-08}'),
	('float8', '{0.1, NaN}'),
	('integer[]', '{"{1,NULL}"}');

-- Counts the entries, and those whose new and old value have the right text.
CREATE FUNCTION compare(type text, inputs text[], OUT entries bigint, OUT equal bigint)
LANGUAGE plpgsql SET timezone = 'Asia/Kathmandu' SET datestyle = 'SQL, DMY' AS $$
BEGIN
	EXECUTE format('CREATE TABLE t AS SELECT n, v::%s
		FROM unnest(%L::text[]) WITH ORDINALITY u(v, n)', type, inputs || NULL::text);
	CREATE TRIGGER c AFTER UPDATE ON t FOR EACH ROW
		EXECUTE FUNCTION xcapture('types', 'json', 'old');
	UPDATE t SET v = v;
	SET LOCAL timezone = 'UTC';
	SELECT count(*), count(*) FILTER (WHERE (e->'v')::text = (to_jsonb(t)->'v')::text
			AND (e->'tg_old')::text = to_jsonb(t)::text)
	INTO entries, equal
	FROM xrange('types'), unpack_json(fields) e, t WHERE n = (e->'n')::bigint;
	DROP TABLE t;
	PERFORM xtrim('types', maxlen => 0);
END $$;

SELECT type, c.* FROM sample, compare(type, inputs) c;

RESET ROLE;
SELECT xdrop('types');
DROP OWNED BY regress_capture_types CASCADE;
DROP ROLE regress_capture_types;
