-- xadd_json takes text, json and jsonb.
SET search_path = public, stream;
CREATE TEMP TABLE message(body text);
INSERT INTO message VALUES ('{"a": 1, "b": "1", "c": [null, {"d": true}]}'), ('"é"'), ('null'), ('{}');
SELECT count(xadd_json('typed', body)), count(xadd_json('typed', body::varchar)),
	count(xadd_json('typed', body::json)), count(xadd_json('typed', body::jsonb)) FROM message;
SELECT unpack_json(fields), count(*) FROM xrange('typed') GROUP BY 1 ORDER BY 1;
SELECT xadd_json('typed', NULL::jsonb);
SELECT xadd_json('typed', NULL::json);

-- An untyped parameter is text, whatever the type of the key.
PREPARE untyped AS SELECT xadd_json($1, $2);
PREPARE text_key(text) AS SELECT xadd_json($1, $2);
PREPARE varchar_key(varchar) AS SELECT xadd_json(message => $2, key => $1);
SELECT name, parameter_types FROM pg_prepared_statements ORDER BY 1;
SELECT xdrop('typed');
