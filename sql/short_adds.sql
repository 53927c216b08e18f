-- The forms of xadd and xadd_text that spare an unprepared statement its defaults and casts.
\pset format unaligned
\set VERBOSITY sqlstate
SET search_path = public, stream;

-- Literals, untyped parameters and strings choose the short xadd.  Other types keep their casts.
CREATE TEMP TABLE typed(v varchar, j json, b jsonb, a text[], f streamfields);
CREATE TEMP VIEW chosen AS SELECT xadd('sa', '{"a": 1}') FROM typed;
SELECT pg_get_viewdef('chosen') ~ '''::text' AS is_short;
PREPARE add AS SELECT xadd($1, $2);
SELECT parameter_types FROM pg_prepared_statements WHERE name = 'add';
INSERT INTO typed VALUES ('{"v": 1}', '{"j": "\\x00"}', '{"b": 1}', '{a,1}', '{"f": "1"}');
SELECT num_nonnulls(xadd('sa', v), xadd('sa', j), xadd('sa', b), xadd('sa', a), xadd('sa', f))
FROM typed;
SELECT fields FROM xrange('sa');

-- It stores what the long form does.
SELECT count(xadd('sa-short', s)), count(xadd('sa-long', s::streamfields)) FROM unnest(ARRAY[
    '{"a": "1"}', '{"b": 1, "a": null, "c": "2"}', '{"a": "\\x00"}', '{"a": 1, "a": 2}',
    '{"a": {"$bytea": "\\x00"}}', '{"a": [1,  "\u0041"]}']) s;
SELECT ARRAY(SELECT fields::text FROM xrange('sa-short')) =
    ARRAY(SELECT fields::text FROM xrange('sa-long')) AS same;
SELECT xadd('sa', '[1]');
SELECT xadd('sa', NULL);

-- A constant is parsed once, and a variable each time.
SELECT count(xadd('sa-rows', '{"n": 0}')) FROM generate_series(1, 2);
DO $$ DECLARE s text; id streamid; BEGIN
    FOREACH s IN ARRAY ARRAY['{"n": 1}', '{"n": 2}'] LOOP id := xadd('sa-rows', s); END LOOP;
END $$;
SELECT string_agg(fields->>'n', ' ') FROM xrange('sa-rows');

-- No mode of xadd_text creates a stream.
CREATE TEMP TABLE addition(message text, due text, job_key text, mode text);
INSERT INTO addition VALUES
    ('1', 'in 1 hour', NULL, 'one'),
    ('2', NULL, 'now', 'one'), ('3', NULL, 'now', 'one'),
    ('4', 'in 2 hours', 'kept', 'one'), ('5', 'in 3 hours', 'kept', 'one'),
    ('6', 'in 4 hours', 'new', 'replace'), ('7', 'in 5 hours', 'new', 'replace'),
    ('8', 'in 6 hours', 'last', 'coalesce'), ('9', 'in 7 hours', 'last', 'coalesce'),
    ('[10, {"b": "\n", "a": null}]', NULL, NULL, 'many'),
    ('[11, [12]]', (now() + '8 hours')::text, NULL, 'many');
SELECT count(xadd_text('sa-jobs', message, due, job_key, mode)), xexists('sa-jobs') FROM addition;
SELECT FROM xdeclare('sa-jobs');
CREATE TEMP TABLE added AS SELECT xadd_text('sa-jobs', message, due, job_key, mode) ids FROM addition;
CREATE TEMP VIEW job AS SELECT id, fields::jsonb, 0 AS hours FROM xrange('sa-jobs')
    UNION ALL SELECT id, fields::jsonb, round(extract(epoch FROM due - now()) / 3600)
    FROM delayed WHERE stream = 'sa-jobs';
SELECT fields, hours, id::text IN (SELECT string_to_table(ids, ' ') FROM added) AS returned
FROM job ORDER BY hours, id;

-- Bad input adds nothing.
SELECT xadd_text('sa-jobs', '1', 'in 1 hour', NULL, 'other');
SELECT xadd_text('sa-jobs', '1', NULL, NULL, 'one');
SELECT xadd_text('sa-jobs', '1', NULL, 'k', 'replace');
SELECT xadd_text('sa-jobs', '1', 'in 1 hour', NULL, 'coalesce');
SELECT xadd_text('sa-jobs', '[1]', NULL, 'k', 'many');
SELECT xadd_text('sa-jobs', '1', NULL, NULL, 'many');
SELECT xadd_text('sa-jobs', '[1, x]', 'in 1 hour', NULL, 'many');
SELECT xadd_text('sa-jobs', '1', 'in time', NULL, 'one');
SELECT xadd_text('sa-jobs', '1', '-infinity', 'k', 'one');
SELECT xadd_text('sa-jobs', NULL, NULL, 'k', 'one');
SELECT xadd_text('sa-jobs', '1', NULL, 'k', NULL);
SELECT count(*) FROM job;

-- The bare name, which scripts for 0.15.0 use, stands for both forms.
BEGIN;
REVOKE EXECUTE ON FUNCTION stream.xadd_text FROM PUBLIC;
SELECT count(*) FROM pg_proc
WHERE proname = 'xadd_text' AND NOT has_function_privilege('public', oid, 'EXECUTE');
ROLLBACK;

SELECT count(xdrop('sa' || n)) FROM unnest('{"", -short, -long, -rows, -jobs}'::text[]) n;
