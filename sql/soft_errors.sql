-- Where the server has soft errors, each input function reports softly what it would raise.
SET search_path = public, stream;
\pset format unaligned
\pset tuples_only on

CREATE FUNCTION pg_temp.verdict(input text, type text) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
	state text = 'valid';
	message text = '';
	detail text = '';
	hint text = '';
	soft text;
BEGIN
	BEGIN
		EXECUTE format('SELECT %L::%s', input, type);
	EXCEPTION WHEN data_exception THEN
		GET STACKED DIAGNOSTICS state = returned_sqlstate, message = message_text,
			detail = pg_exception_detail, hint = pg_exception_hint;
	END;
	IF current_setting('server_version_num')::int >= 160000 THEN
		SELECT concat(coalesce(e.sql_error_code, 'valid'), e.message, e.detail, e.hint) INTO soft
		FROM pg_input_error_info(input, type) e;
		ASSERT soft = concat(state, message, detail, hint), soft;
	END IF;
	RETURN state;
END $$;

CREATE TEMP TABLE sample(type text, inputs text[]);
INSERT INTO sample VALUES
	('streamid', ARRAY['1-1', '', 'x', '2026-12-01', '18446744073709551616']),
	('exactid', ARRAY['1-1', '*']),
	('streamid[]', ARRAY['{1-1}', '{1-1,x}']),
	('streamids', ARRAY['{1-1,"2"}', 'x', '{1,x}', '{1 2}', '{"1', '{1} 2', '{1,null}']),
	('streampos', ARRAY['(2026-12-01', 'x', '(x', 'x-*', '2026-13-01', '(2026-12-01 25:00']),
	('switch', ARRAY['on', 'x']),
	('streamfields', ARRAY['{"a": "\u0041"}', '{"a": {"$bytea": "\\x00"}}', '', '{"a"', '{"a": 1} 2',
		'1', '[1]', '{}', '{"a": null}', '{"a": null, "a": null}', '{"a": 1e999999}',
		'{"a": "\u0000"}', '{"a": "\ud800"}',
		'{"a": {"$bytea": 1}}', '{"a": {"$bytea": "00"}}', '{"a": {"$bytea": "\\xzz"}}',
		'{"$bytea:0": 1}']),
	('nestedfields', ARRAY['{"a": 1}', '1']),
	('nestedfields_tie', ARRAY['{"a": 1}', '1']),
	('legacy_fields', ARRAY['{"a": 1}', '1']);
SELECT type, input, pg_temp.verdict(input, type) FROM sample, unnest(inputs) input;

-- The types without samples accept any text.
SELECT typname FROM pg_type
WHERE typnamespace = 'stream'::regnamespace AND typtype = 'b' AND typelem = 0
	AND typname::text NOT IN (SELECT type FROM sample)
ORDER BY 1;

-- From PostgreSQL 17 on, COPY can skip the bad rows.
CREATE TEMP TABLE copied(id streamid, fields streamfields);
SET client_min_messages = warning;
DO $$
BEGIN
	IF current_setting('server_version_num')::int >= 170000 THEN
		EXECUTE $copy$COPY copied FROM PROGRAM
			'printf "%s\n" ''1|{"n": 1}'' ''x|{"n": 2}'' ''3|[3]'' ''4|{"n": 4}'''
			(DELIMITER '|', ON_ERROR ignore)$copy$;
		ASSERT ARRAY(SELECT fields->>'n' FROM copied ORDER BY id) = '{1,4}';
	END IF;
END $$;
