-- xadd_json takes text, json and jsonb.
SET search_path = public, stream;
CREATE TEMP TABLE message(body text);
INSERT INTO message VALUES ('{"a": 1, "b": "1", "c": [null, {"d": true}]}'), ('"é"'), ('null'), ('{}');
SELECT count(xadd_json('typed', body)), count(xadd_json('typed', body::varchar)),
	count(xadd_json('typed', body::json)), count(xadd_json('typed', body::jsonb)) FROM message;
SELECT unpack_json(fields), count(*) FROM xrange('typed') GROUP BY 1 ORDER BY 1;
SELECT xadd_json('typed', NULL::jsonb);
SELECT xadd_json('typed', NULL::json);

-- With a delay, each form schedules what xadd does.
SELECT count(xadd_json('typed-later', body, delay => '1 hour')),
	count(xadd_json('typed-later', body::json, delay => '1 hour')),
	count(xadd_json('typed-later', body::jsonb, '1 hour')),
	count(xadd('typed-later', pack_json(body::jsonb), delay => '1 hour')) FROM message;
SELECT unpack_json(fields), count(*), round(extract(epoch FROM due - now()) / 3600) AS hours
FROM delayed WHERE stream = 'typed-later' GROUP BY 1, 3 ORDER BY 1;
SELECT xlen('typed-later');
SELECT xadd_json('typed-later', '{"a": 2}', delay => '1 day') AS id \gset
SELECT unpack_json(fields) FROM delayed WHERE stream = 'typed-later' AND id = :'id';
SELECT xadd_json('typed-later', '{"a": 3}', delay => NULL) AS id \gset
SELECT unpack_json(fields), id = :'id' AS has_the_id FROM xrange('typed-later');
SELECT xadd_json('typed-later', '{}', delay => '-1 hour') IS NULL;
SELECT xadd_json('typed-later', NULL, delay => '1 hour');
SELECT xdrop('typed-later');

-- An untyped parameter is text, whatever the type of the key.
PREPARE untyped AS SELECT xadd_json($1, $2);
PREPARE with_delay AS SELECT xadd_json($1, $2, delay => $3);
PREPARE text_key(text) AS SELECT xadd_json($1, $2);
PREPARE varchar_key(varchar) AS SELECT xadd_json(message => $2, key => $1);
SELECT name, parameter_types FROM pg_prepared_statements ORDER BY 1;
SELECT xdrop('typed');
