-- xadd_json and xadd_json_many, and the escapes that they decode without the server's parser
\pset format unaligned
\pset tuples_only on
SET search_path = public, stream;
CREATE ROLE regress_json_producer;
SELECT xdeclare('json-in');
SELECT xgrant('json-in', 'INSERT, SELECT', 'regress_json_producer');
SET ROLE regress_json_producer;

-- Members keep their order.  Nested strings are spelled as jsonb prints them.
SELECT xadd_json('json-in', '{"zz": "a\nb\/\u0041", "\u0061": ["\u0022\u000A\u001F\/\\"]}') IS NULL;
SELECT count(*) FROM xadd_json_many('json-in', ' [ {"b": 1, "a": null} , 7, "],", [{}], {} ] ');
SELECT count(*) FROM xadd_json_many('json-in', ' [ ] ');
SELECT unpack_text(fields) FROM xrange('json-in');

-- A refused batch adds nothing, however late the error comes.
\set VERBOSITY sqlstate
SELECT xadd_json('json-in', NULL);
SELECT xadd_json(NULL, '1');
SELECT xadd_json('json-in', '');
SELECT xadd_json('json-in', '{"a": 1} {"a": 2}');
SELECT xadd_json_many('json-in', NULL);
SELECT xadd_json_many('json-in', '[1,]');
SELECT xadd_json_many('json-in', '[{"a": 1} {"a": 2}]');
SELECT xadd_json_many('json-in', '[{"a": 1}] x');
SELECT xadd_json_many('json-in', '[' || repeat('{"a": 1},', 2500) || '{"a": 1}');
\set VERBOSITY default
SELECT xadd_json_many('json-in', '{"a": 1}');
SELECT xlen('json-in');
RESET ROLE;
SELECT xrevoke('json-in', 'INSERT', 'regress_json_producer');
SET ROLE regress_json_producer;
\set VERBOSITY sqlstate
SELECT xadd_json('json-in', '1');
SELECT xadd_json_many('json-in', '[1]');
RESET ROLE;
SELECT xdrop('json-in');
DROP ROLE regress_json_producer;

-- Random texts, a part of them invalid, give the value or the refusal of the cast to jsonb.
SELECT FROM setseed(0.25);
CREATE FUNCTION pg_temp.pick(VARIADIC choices text[]) RETURNS text LANGUAGE sql
	RETURN choices[1 + floor(random() * cardinality(choices))];
CREATE FUNCTION pg_temp.string() RETURNS text LANGUAGE sql RETURN (
	SELECT concat('"', string_agg(CASE WHEN n > 0 AND random() < 0.02
		THEN pg_temp.pick('\u0000', '\ud83d', '\ude00', '\ud83d\u0041', '\u12', '\u00g1', '\x', E'\t')
		ELSE pg_temp.pick('a', '7', '[', '],', 'eight by', '\n', '\t', '\r', '\b', '\f', '\"', '\\',
			'\/', '\u0061', '\u0037', '\u0022', '\u005C', '\u000a', '\u001B', '\u007f', '\u00e9',
			'\u07FF', '\u0800', '\uffff', '\ud83d\uDE00', '\udbff\udfff') END, ''), '"')
	FROM generate_series(1, (random() * 3)::int) n);
CREATE FUNCTION pg_temp.value(depth int) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
	kind float8 = random();
BEGIN
	IF kind < 0.3 * depth THEN
		RETURN (SELECT concat('{', string_agg(pg_temp.string() || pg_temp.pick(':', ' : ') ||
			pg_temp.value(depth - 1), ','), '}') FROM generate_series(1, (random() * 3)::int));
	ELSIF depth > 0 AND kind < 0.3 * depth + 0.1 THEN
		RETURN format('[%s, %s]', pg_temp.value(depth - 1), pg_temp.value(depth - 1));
	ELSIF random() < 0.03 THEN
		RETURN pg_temp.pick('', '01', '1.', '-', '1e', 'tru', 'nulll', '1 2', '}', '1e999999');
	END IF;
	RETURN pg_temp.pick(pg_temp.string(), pg_temp.string(), 'null', 'false', '-1.50', '2E+2');
END $$;
CREATE TEMP TABLE sample AS
SELECT n, pg_temp.value(CASE WHEN n % 10 = 0 THEN 0 ELSE 3 END) AS message,
	NULL::jsonb AS value
FROM generate_series(1, 3000) n;
CREATE INDEX ON sample(n);

DO $$
DECLARE
	s sample;
	expected text;
	got text;
	call text;
BEGIN
	FOR s IN TABLE sample LOOP
		BEGIN
			UPDATE sample SET value = message::jsonb WHERE n = s.n;
			expected = 'accepted';
		EXCEPTION WHEN others THEN
			expected = sqlstate;
		END;
		FOREACH call IN ARRAY ARRAY[$c$SELECT xadd_json('json-one', $1)$c$,
			$c$SELECT xadd_json_many('json-second', '[0,' || $1 || ']')$c$]
		LOOP
			BEGIN
				EXECUTE call USING s.message;
				got = 'accepted';
			EXCEPTION WHEN others THEN
				got = sqlstate;
			END;
			-- Of several errors in an array, another one may be found first.
			IF got <> expected AND (call !~ 'many' OR 'accepted' IN (got, expected)) THEN
				RAISE WARNING '% gave % instead of % for %', call, got, expected, s.message;
			END IF;
		END LOOP;
	END LOOP;
END $$;
SELECT count(value) > 1000 AS accepted, count(*) - count(value) > 200 AS refused FROM sample;

CREATE TEMP TABLE valid AS SELECT row_number() OVER (ORDER BY n) AS n, message, value
FROM sample WHERE value IS NOT NULL;
CREATE TEMP TABLE returned AS SELECT * FROM xadd_json_many('json-all',
	(SELECT '[' || string_agg(message, ', ' ORDER BY n) || ']' FROM valid)) WITH ORDINALITY r(id, n);
SELECT count(*) = (SELECT count(*) FROM valid) AS complete,
	string_agg(message, E'\n') FILTER (WHERE unpack_json(one.fields) IS DISTINCT FROM value
		OR unpack_text(one.fields)::jsonb IS DISTINCT FROM value
		OR (strpos(message, '\') = 0 AND NOT one.fields *= pack_text(message::json))
		OR NOT one.fields *= many.fields OR many.id IS DISTINCT FROM returned.id) AS different
FROM valid JOIN returned USING (n)
JOIN xrange('json-one') WITH ORDINALITY one(id, fields, n) USING (n)
JOIN xrange('json-all') WITH ORDINALITY many(id, fields, n) USING (n);

-- With an escape, pack_text gives the bytes of pack_json.  Automatic idempotency ids rest on that.
SELECT string_agg(message, E'\n') FILTER (WHERE NOT pack_text(message::json) *= pack_json(message::jsonb)),
	count(*) > 1000
FROM (SELECT message FROM valid UNION ALL
	SELECT format('{"t":"\n","v":%s}', v) FROM unnest(ARRAY['-0', '[-0.00,-0.01,-10,0]', '[1e2]',
		'{"bb":1,"c":{ },"\u0061":[ ],"b":{"z":null,"y":true}}', '{"a":1,"b":2,"\u0061":3}',
		'"7","n":null,"a":"true"', repeat('[', 40) || repeat(']', 40)]) v UNION ALL
	SELECT format('{"t":"\n","v":{%s}}', string_agg(format('"%s":1', n), ',' ORDER BY n DESC))
	FROM unnest('{64,65}'::int[]) width, generate_series(1, width) n GROUP BY width) m
WHERE strpos(message, '\') > 0;
SELECT xadd('json-one', pack_text('{"l":[1,2],"t":"\n"}'), producer => 'p') AS first \gset
SELECT :'first' = xadd('json-one', '{"l": "[1, 2]", "t": "\n", "$json": "{}"}', producer => 'p');
DO $$
DECLARE
	m text;
BEGIN
	FOR m IN SELECT message FROM sample WHERE value IS NULL LOOP
		BEGIN
			PERFORM pack_text(m::json);
			RAISE WARNING 'pack_text accepted %', m;
		EXCEPTION WHEN data_exception OR feature_not_supported THEN
		END;
	END LOOP;
END $$;

-- A nested key has one spelling, whichever way it was packed.
SELECT string_agg(s, E'\n') FILTER (WHERE pack_text(j::json)->>'k' IS DISTINCT FROM pack_json(j::jsonb)->>'k')
FROM (SELECT pg_temp.string() FROM generate_series(1, 500)) r(s), format('{"k": [%s]}', s) j
WHERE s !~ '\\(u0000|ud83d(?!\\uDE)|ude00|u12|u00g|x)|\t'
	AND (getdatabaseencoding() = 'UTF8' OR s !~ '\\u(?!00[0-7])');

-- Equal keys are one key, however they are spelled and appended.  Unequal ones are not.
CREATE FUNCTION pg_temp.together(options jsonb, as_written bool, VARIADIC keys text[]) RETURNS bigint
LANGUAGE plpgsql AS $$
DECLARE
	m text;
	n bigint;
BEGIN
	PERFORM xgroup_declare('json-keys', 'g', options);
	FOR m IN SELECT format('{"k":%s,"in":{"k":%1$s},"note":"%s"}', k, note)
		FROM unnest(keys) k, unnest(ARRAY['plain', 'two\nlines']) note
	LOOP
		PERFORM xadd_json('json-keys', m), xadd_json_many('json-keys', '[' || m || ']'),
			xadd('json-keys', pack_text(m::json)), xadd('json-keys', pack_json(m::jsonb)),
			xadd('json-keys', m::jsonb);
		PERFORM xadd('json-keys', m::streamfields) WHERE as_written;
	END LOOP;
	n = count(*) FROM xreadgroup('json-keys', 'g', 'c', count => 0);
	PERFORM xdrop('json-keys');
	RETURN n;
END $$;
SELECT pg_temp.together(o, true, '["eu","a/b\n"]', '[ "\u0065u" , "a\/b\u000A" ]'),
	pg_temp.together(o, true, '{"tenant":1,"id":[{"b":-0,"a":{}}]}', '{"id": [{"a": { }, "b": 0}], "tenant": 1}'),
	pg_temp.together(o, true, '-0.0', '0.0'),
	pg_temp.together(o, true, '[1,2]', '[2,1]', '[12]', '["1",2]', '[[1],2]', '[[1,2]]', '["1 ",2]', '[]', '{}',
		'{"a":1,"b":2}', '{"a":2,"b":1}', '{"1":"a"}', '{"a":"1"}')
FROM unnest(ARRAY['{"order_key": "k"}', '{"order_key": "in.k"}',
	'{"fair_key": "k", "max_active_per_key": 1}']::jsonb[]) o;
SELECT pg_temp.together(o, true, '"a/b\n"', '"\u0061\/b\u000A"'),
	pg_temp.together(o, true, format('"%s/"', repeat('a', 300)), format('"%s\/"', repeat('\u0061', 300))),
	pg_temp.together(o, true, '"a\n"', '"a\\n"', '"an"')
FROM unnest(ARRAY['{"order_key": "in.k"}', '{"fair_key": "in.k", "max_active_per_key": 1}']::jsonb[]) o;
SELECT xgroup_declare('json-keys', 'g', '{"order_key": "in.a/b"}'),
	count(xadd('json-keys', format('{"in": {"%s": %s}}', name, n)::streamfields))
FROM unnest(ARRAY['a/b', 'a\/b', '\u0061/b']) name, generate_series(1, 2) n;
SELECT count(*) FROM xreadgroup('json-keys', 'g', 'c');
SELECT xdrop('json-keys');
SELECT max(pg_temp.together('{"order_key": "k"}', false, repeat('[ ', n) || repeat(']', n)))
FROM generate_series(30, 35) n;
SELECT count(*) > 200, string_agg(message, E'\n') FILTER (WHERE
	pg_temp.together('{"order_key": "k"}', false, message, value::text) <> 1)
FROM (SELECT * FROM valid WHERE jsonb_typeof(value) IN ('object', 'array')
	-- jsonb drops a member whose name is repeated.
	AND length(translate(message, ':', '')) - length(message) =
		length(translate(value::text, ':', '')) - length(value::text) ORDER BY n LIMIT 300) v;

-- The input function of streamfields decodes a string with the same code.
SELECT string_agg(message, E'\n') FILTER (WHERE
	format('{"k": %s}', message)::streamfields->>'k' <> value #>> '{}'), count(*) > 10
FROM valid, jsonb_typeof(value) type WHERE type = 'string';
SELECT xdrop('json-one'), xdrop('json-second'), xdrop('json-all');
