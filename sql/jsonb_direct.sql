-- The direct conversions between JSON text and jsonb give the server's bytes, or its errors.
-- test/t/capture_encodings.pl runs this file in other encodings, so it has only ASCII.
\pset format unaligned
CREATE SCHEMA direct;
SET search_path = direct, stream;
SELECT FROM setseed(0.3);

CREATE FUNCTION upto(n int) RETURNS int LANGUAGE sql RETURN 1 + floor(random() * n);
CREATE FUNCTION pick(VARIADIC a text[]) RETURNS text LANGUAGE plpgsql
    AS $$ BEGIN RETURN a[upto(cardinality(a))]; END $$;
CREATE FUNCTION characters() RETURNS text LANGUAGE plpgsql AS $$ BEGIN
    RETURN CASE WHEN random() < 0.01
        THEN pick('\u00e9', '\u20AC', '\ud83d\ude00', '\ud83d', '\u0000', '\x', '\u12')
        ELSE pick('', 'a', 'b', '12', 'true', '[', '\n', '\"', '\\', '\/', '\b\f\r\t', '\u0061',
            '\u001f', '\u007f', 'more than eight bytes', convert_from('\xc3a9', 'UTF8')) END;
END $$;
CREATE FUNCTION document(depth int, width int) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
    named boolean := random() < 0.6;
    items text[] := '{}';
BEGIN
    FOR i IN 2 .. upto(width) LOOP
        items := items || concat(
            CASE WHEN named THEN format('"%s%s": ', characters(), upto(3 * width)) END,
            CASE WHEN depth > 0 AND random() < 0.3 THEN document(depth - 1, 5)
                WHEN random() < 0.01 THEN pick('1e3', '1.5E-2', '1e999999', repeat('9', 1001))
                WHEN random() < 0.5 THEN '"' || characters() || characters() || '"'
                ELSE pick('true', 'false', 'null', '0', '-0', '-0.00', '10000', '-12.50', '0.00001',
                    '999999999999999', '9223372036854775808', '0.30000000000000004') END);
    END LOOP;
    RETURN format(CASE WHEN named THEN '{%s}' ELSE '[%s ]' END,
        array_to_string(items, pick(',', E',\n ')));
END $$;
CREATE FUNCTION damaged(s text) RETURNS text LANGUAGE sql RETURN CASE WHEN random() < 0.85 THEN s
    ELSE overlay(s PLACING pick('', ' ', '0', '.', '-', ',', ':', '"', ']', '\', E'\t')
        FROM 1 + upto(length(s)) FOR upto(2) - 1) END;

-- A container of over 32 children stores offsets among its lengths.
CREATE TABLE sample AS
SELECT damaged(document(3, 6)) s FROM generate_series(1, 300)
UNION ALL SELECT damaged(document(1, 45)) FROM generate_series(1, 25)
UNION ALL SELECT repeat('[', n) || '{"a": [1.0, "\n"]}' || repeat(']', n)
FROM generate_series(28, 34) n;

CREATE FUNCTION same(a jsonb, b jsonb) RETURNS boolean LANGUAGE sql
    AS $$ SELECT ROW(a)::record *= ROW(b)::record $$;

-- Returns "valid", "invalid", or the conversion that differs from the server's.
CREATE FUNCTION compare(s text) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
    member streamfields := fields('v', s, '$json', '{}');
    j jsonb;
    wrapped jsonb;
    refusal text;
BEGIN
    BEGIN
        j := s;
    EXCEPTION WHEN data_exception OR feature_not_supported THEN
        refusal := SQLSTATE || SQLERRM;
    END;
    IF refusal IS NOT NULL THEN
        IF NOT same(member::jsonb, member::text::jsonb) THEN RETURN 'cast of a malformed member'; END IF;
        BEGIN
            PERFORM xadd_json('direct', s);
        EXCEPTION WHEN data_exception OR feature_not_supported THEN
            IF SQLSTATE || SQLERRM = refusal THEN RETURN 'invalid'; END IF;
        END;
        RETURN 'error';
    END IF;
    wrapped := jsonb_build_object('v', j);
    RETURN CASE
        WHEN NOT same(member::jsonb, wrapped) THEN 'cast of a member'
        WHEN NOT same(unpack_json(member), wrapped) THEN 'unpack_json of a member'
        WHEN NOT same(pack_text(s::json)::jsonb, j) THEN 'cast'
        WHEN NOT same(unpack_json(pack_json(j)), j) THEN 'unpack_json'
        WHEN NOT same(fields('v', s)::jsonb, jsonb_build_object('v', s)) THEN 'cast of strings'
        WHEN (wrapped::streamfields::text[])[2] <> j::text THEN 'printing a member'
        WHEN (pack_json(jsonb_build_array(j))::text[])[2] <> jsonb_build_array(j)::text
            THEN 'printing an array'
        WHEN (fields('v', j->0, 'w', 1)::text[])[2] <> (j->0)::text THEN 'printing an argument'
        ELSE 'valid' END;
END $$;

SELECT compare(s) AS verdict, count(*) > 30 AS many FROM sample GROUP BY 1 ORDER BY 1;

SET client_min_messages = warning;
DROP SCHEMA direct CASCADE;
