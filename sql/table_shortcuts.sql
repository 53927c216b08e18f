-- A column of a foreign table gives the same bytes as its type's input function, or the same error.
\pset format unaligned
CREATE SCHEMA shortcuts;
SET search_path = shortcuts, stream;
SELECT FROM setseed(0.1);

-- Random values, near the limits of the shortcuts
CREATE FUNCTION upto(n int) RETURNS int LANGUAGE sql RETURN 1 + floor(random() * n);
CREATE FUNCTION pick(VARIADIC a text[]) RETURNS text LANGUAGE plpgsql
    AS $$ BEGIN RETURN a[upto(cardinality(a))]; END $$;
CREATE FUNCTION digits(n int) RETURNS text LANGUAGE sql
    RETURN left(translate(md5(random()::text), 'abcdef', '000999'), upto(n));
CREATE FUNCTION number(n int) RETURNS text LANGUAGE sql RETURN
    pick('', '', '-') || digits(n)::numeric || pick('', '', '.' || digits(2), '.' || digits(n));
CREATE FUNCTION calendar_day() RETURNS text LANGUAGE sql RETURN
    pick('2026', '2024', '2000', '1900', '0000', '0001', '0012', '1969', '9999') ||
    pick('-02-28', '-02-29', '-03-01', '-12-31', '-01-02', '-11-01', pick('-04-31', '-13-01'));
CREATE FUNCTION moment() RETURNS text LANGUAGE sql RETURN
    calendar_day() || pick('T', ' ') || pick('00:00', '23:59', '01:30', pick('24:00', '12:60')) ||
    pick('', ':00', pick(':60', ':61'), ':59.' || digits(6), ':07.' || digits(9)) ||
    pick('Z', 'Z', '+00', '-08:00', '+0545', '-0030', '-15:59:59', '-00:30', '+16', '');
CREATE FUNCTION document(depth int, width int) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
    named boolean := random() < 0.6;
    items text[] := '{}';
BEGIN
    FOR i IN 2 .. upto(width) LOOP
        items := items || concat(
            CASE WHEN named THEN format('"%s%s" :', pick('', 'a', 'é', 'zz'), digits(width / 4)) END,
            CASE WHEN depth > 0 AND random() < 0.3 THEN document(depth - 1, 5)
                WHEN random() < 0.01 THEN pick('1e3', '-0', '"\n"', '"\u0041"', number(20))
                WHEN random() < 0.4 THEN number(6)
                ELSE pick('true', 'false', 'null', '""', '"é"', '"a"', '"]},"', '0') END);
    END LOOP;
    RETURN format(CASE WHEN named THEN '{%s}' ELSE '[%s ]' END,
        array_to_string(items, pick(',', E',\n ')));
END $$;
CREATE FUNCTION damaged(s text) RETURNS text LANGUAGE sql RETURN CASE WHEN random() < 0.8 THEN s
    ELSE overlay(s PLACING pick('', ' ', '0', '.', '-', ',', ':', '"', ']', 'g', '`', E'\t')
        FROM upto(length(s) + 1) FOR upto(2) - 1) END;

-- Reads each value alone, and then the valid ones in one scan, which reuses its buffers.
CREATE FUNCTION compare(type text, source text, n int,
    OUT some_valid boolean, OUT some_refused boolean, OUT differ text[]) LANGUAGE plpgsql AS $f$
DECLARE
    s text;
    entry streamid;
    ours text;
    theirs text;
    valid streamid[];
BEGIN
    EXECUTE format('CREATE FOREIGN TABLE shortcuts(id streamid, v %s, t text OPTIONS (field ''v''))
        SERVER stream; CREATE TYPE plain AS (v %1$s)', type);
    DISCARD PLANS;
    FOR s IN EXECUTE format('SELECT damaged(%s) FROM generate_series(1, %s)', source, n) LOOP
        entry := xadd('shortcuts', '*', 'v', s);
        BEGIN
            SELECT ROW(v) INTO ours FROM shortcuts WHERE id = entry;
        EXCEPTION WHEN data_exception THEN
            ours := ROW(SQLSTATE, SQLERRM);
        END;
        BEGIN
            theirs := ROW(s)::text::plain;
            valid := valid || entry;
        EXCEPTION WHEN data_exception THEN
            theirs := ROW(SQLSTATE, SQLERRM);
            some_refused := true;
        END;
        IF ours IS DISTINCT FROM theirs THEN
            differ := differ || s;
        END IF;
    END LOOP;
    SELECT count(*) > 0,
        differ || array_agg(t) FILTER (WHERE NOT ROW(v)::record *= ROW(t)::text::plain)
    INTO some_valid, differ FROM shortcuts WHERE id = ANY (valid);
    differ := differ[:3];
    DROP FOREIGN TABLE shortcuts;
    DROP TYPE plain;
END $f$;

SELECT type, c.* FROM (VALUES
    ('jsonb', 'document(4, 5)', 800), ('jsonb', 'document(1, 70)', 100),
    ('jsonb', $$repeat('[', 31 + upto(2)) || repeat(']', 31 + upto(2))$$, 30),
    ('numeric(10,2)', 'number(10)', 400), ('numeric(30,14)', 'number(4)', 100),
    ('numeric(19,4)', 'number(20)', 200), ('numeric(3,3)', 'number(1)', 100),
    ('numeric(4)', $$pick('', '-') || 9997 + upto(4)$$, 50),
    ('numeric(3,-1)', 'number(5)', 100), ('numeric(2,3)', $$'0.' || digits(4)$$, 100),
    ('smallint', $$pick('', '-') || 32765 + upto(4)$$, 50),
    ('int', $$pick('', '-') || 2147483645::bigint + upto(4)$$, 50),
    ('boolean', $$pick('true', 'false', 't', 'no', 'truth')$$, 50),
    ('uuid', $$translate(md5(random()::text)::uuid::text, pick('', 'acf', 'f-'), 'ACF')$$, 400),
    ('varchar(66)', $$repeat('x', 61 + upto(6))$$, 50),
    ('varchar(4)', $$pick('', 'é', 'a') || digits(4) || pick('', '  ')$$, 100)
) t(type, source, n), compare(type, source, n) c;

PREPARE times AS SELECT type, c.* FROM (VALUES ('timestamptz', 'moment()', 400),
    ('timestamptz(0)', 'moment()', 50), ('timestamptz(3)', 'moment()', 100),
    ('date', $$calendar_day() || pick('', '', '', ' BC')$$, 150)
) t(type, source, n), compare(type, source, n) c;
SET datestyle = 'ISO, DMY'; SET timezone = 'America/St_Johns';
EXECUTE times;
SET datestyle = 'SQL, MDY'; SET timezone = 'Australia/Lord_Howe';
EXECUTE times;
SET datestyle = 'German, YMD'; SET timezone = 'UTC';
EXECUTE times;

-- In packed JSON, a string that looks like an array stays a string.
CREATE FOREIGN TABLE shortcuts(v jsonb) SERVER stream;
TRUNCATE shortcuts;
SELECT count(xadd_json('shortcuts', jsonb_build_object('v', v)))
FROM jsonb_array_elements('[[1], "[1]", " [1]"]') v;
SELECT v FROM shortcuts;

SELECT xdrop('shortcuts');
SET client_min_messages = warning;
DROP SCHEMA shortcuts CASCADE;
