-- The fast conversions give the same bytes as the server's own functions.
-- Each check prints the number of cases and whether all of them agree.
\pset format unaligned
\pset tuples_only on
CREATE SCHEMA conversions;
SET search_path = conversions, stream;

-- JSON output: every ASCII character, and special ones at every offset of every length
CREATE TABLE string AS
SELECT overlay(repeat('x', len) PLACING c FROM at) AS s
FROM generate_series(1, 73) len, generate_series(1, len) at, unnest(ARRAY['"', '\', E'\x1f']) c
UNION SELECT repeat(chr(c), n) FROM generate_series(1, 127) c, unnest('{1,8,9,70}'::int[]) n
UNION SELECT repeat('y', n) FROM generate_series(0, 1100) n
UNION VALUES ('0'), ('-9223372036854775808'), ('9223372036854775808'), ('$b'), ('$bytea');
SELECT count(*), bool_and(fields(s, s, 'a', s)::text
    = format('{%1$s: %1$s, "a": %1$s}', to_json(s))) FROM string;

-- A zero byte at every offset needs a stand-in.
SELECT count(*), bool_and(fields(b, b)::text
    = format('{"$bytea:\\x%1$s": {"$bytea": "\\x%1$s"}}', encode(b, 'hex')))
FROM generate_series(1, 73) len, generate_series(0, len - 1) at,
    set_byte(repeat('x', len)::bytea, at, 0) b;

-- The cast from jsonb, including its errors
CREATE FUNCTION outcome(j anyelement) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
    detail text;
BEGIN
    RETURN streamfields_send(j::streamfields);
EXCEPTION WHEN invalid_text_representation THEN
    GET STACKED DIAGNOSTICS detail = PG_EXCEPTION_DETAIL;
    RETURN SQLERRM || detail;
END $$;
SELECT count(*), bool_and(outcome(j) = outcome(j::json))
FROM string, jsonb_build_object(s, s, 'nested', ARRAY[s]) j;
SELECT count(*), bool_and(outcome(j) = outcome(j::json))
FROM unnest(ARRAY['', 'a', '7', '$', '$json', '$bytea', '$bytea:', '$bytea:\x00', '$bytea:\xz']) k,
    unnest(ARRAY['null', 'true', 'false', '0', '-0', '1.50', '1e30', '""', '"12"', '[]', '{}',
        '["$bytea"]', '{"$bytea": "\\x00ff"}', '{"$bytea": "x"}', '{"$bytea": 1}',
        '{"$bytea": null}', '{"$bytea": "\\x00", "b": 1}', '[{"$bytea": "\\x00"}]',
        '{"a": {"$bytea": "\\x00"}}', '{"$ref": [1, null]}']::jsonb[]) v,
    unnest(ARRAY[v, jsonb_build_object(k, v), jsonb_build_object('!', 1, k, v, 'the last one', 2)]) j;

-- Input without escapes bypasses the server's parser.  Mutate a document at every position, and
-- compare it with the same document under an escaped name.
CREATE TABLE mutant AS
SELECT DISTINCT overlay(doc PLACING c FROM at FOR drop) AS s
FROM unnest(ARRAY['{"a": [-1.5e+3, true,{}], "":null,"b":{"c":"x y","c":[]}, "n": 10 }',
        '{"v":{ "$byte":false},"$byte:":0}']) doc,
    generate_series(2, length(doc) + 1) at, generate_series(0, 1) drop,
    unnest(string_to_array(E'{}[]",: \t\n\r\f\x7f0-+.eEa', NULL) || ARRAY['']) c
UNION SELECT format('{"deep": %s%s}', repeat('[', n), repeat(']', n)) FROM generate_series(30, 35) n;
SELECT count(*),
    bool_and(outcome('{"k": 1, ' || substr(s, 2)) = outcome('{"\u006b": 1, ' || substr(s, 2)))
FROM mutant;

CREATE FUNCTION parsed(s text, packed bool) RETURNS text LANGUAGE plpgsql AS $$
BEGIN
    IF packed THEN
        RETURN unpack_json(fields('v', s, '$json', '{}')) -> 'v';
    END IF;
    RETURN s::jsonb;
EXCEPTION WHEN invalid_text_representation THEN
    RETURN 'invalid';
END $$;
SELECT parsed(s, false) <> 'invalid', count(*), bool_and(parsed(s, true) = parsed(s, false))
FROM mutant GROUP BY 1 ORDER BY 1;

-- Numbers of every length and scale.  *= compares stored bytes.
CREATE TABLE number AS
SELECT DISTINCT sign || rtrim(overlay(left(digits, len) PLACING '.' FROM at + 1 FOR 0), '.') AS s
FROM unnest(ARRAY['92233720368547758080', repeat('9', 20), repeat('0', 20), rpad('1', 20, '0'),
        '00000000000001000000', '00001000000002000300']) digits,
    generate_series(1, 20) len, generate_series(1, len) at, unnest(ARRAY['', '-']) sign;
SELECT count(xadd('conversions', fields('s', s, 'n', s, 'f', s))) FROM number;
CREATE FOREIGN TABLE conversions (s text, n numeric, f float8) SERVER stream;
SELECT count(*), bool_and(ROW(n, f)::record *= ROW(s::numeric, s::float8)::record) FROM conversions;
SELECT count(*), bool_and(ROW(unpack_json(pack_json(j)))::record *= ROW(j)::record)
FROM number, jsonb_build_object('n', s::numeric, 'a', ARRAY[s::numeric]) j;

-- Short values share a buffer, which must not show in nodes that keep rows.
SELECT (SELECT (array_agg(s ORDER BY s), min(s), max(n), count(DISTINCT n)) FROM conversions)
    = (SELECT (array_agg(s ORDER BY s), min(s), max(s::numeric), count(DISTINCT s::numeric))
        FROM number);

-- A wide table over entries of different shapes; two columns read the same field.
SELECT format('CREATE FOREIGN TABLE wide (%s, again int OPTIONS (field ''6''), fields streamfields)
    SERVER stream', string_agg(format('%I int', i), ', ')) AS ddl
FROM generate_series(1, 300) i \gset
:ddl;
SELECT count(xadd('wide', (SELECT jsonb_object_agg(i, i * step)
    FROM generate_series(step, 300, step) i))) FROM generate_series(1, 20) step;
SELECT count(*), bool_and(value IS NOT DISTINCT FROM fields ->> replace(key, 'again', '6'))
FROM wide, jsonb_each_text(to_jsonb(wide) - 'fields');

SELECT xdrop('conversions'), xdrop('wide');
SET client_min_messages = warning;
DROP SCHEMA conversions CASCADE;

-- An id can be stored in a text column.
CREATE TEMP TABLE spelled_ids(t text, v varchar);
INSERT INTO spelled_ids SELECT id, id FROM CAST('1-2' AS stream.streamid) id RETURNING *;
