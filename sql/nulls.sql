-- A value that is NULL, in whatever form it comes, means that the pair is not there.  Only the
-- marker of packed JSON records it.
SET search_path = public, stream;
\set SHOW_CONTEXT never
CREATE TABLE item(id int, name text, parts text);
INSERT INTO item VALUES (1, 'a', '{"x": null}'), (2, NULL, '[null]'), (3, 'null', NULL), (4, '', '');

-- a row goes in and comes out as it was
SELECT count(xadd('n', to_jsonb(i))) FROM item i;
SELECT fields FROM xrange('n');
SELECT p.* FROM xrange('n') r, jsonb_populate_record(NULL::item, r.fields::jsonb) p;
SELECT count(*) AS differ FROM (SELECT * FROM item EXCEPT
	SELECT p.* FROM xrange('n') r, jsonb_populate_record(NULL::item, r.fields::jsonb) p) d;

-- JSON, as text, json and jsonb; a null inside a value stays
SELECT '{"a": null, "b": 1}'::streamfields, '{"b": 1, "a": null}'::json::streamfields, '{"a": null, "b": 1}'::jsonb::streamfields;
SELECT '{"a": "null", "b": [null], "c": {"d": null}}'::streamfields;
SELECT '{"a": 1, "a": null, "a": 2, "$bytea:\\x00": null}'::streamfields;
-- values and arrays
SELECT fields('a', NULL, 'b', 1), fields(VARIADIC ARRAY['a', NULL, 'b', '1']), fields('a', NULL::int, 'b', 'null');
SELECT fields_from(ARRAY['a', 'b'], ARRAY[NULL, '1']::bytea[]);
SELECT ARRAY['a', NULL, 'b', '1']::streamfields, ARRAY[['a', NULL], ['b', '1']]::streamfields;
-- xadd with pairs
SELECT xadd('p', '1-0', 'a', NULL, 'b', '1'), xadd('p', '2-0', 'a', '1', 'b', NULL), xadd('p', '3-0', 'a', NULL, 'b', '1', 'c', NULL);
SELECT * FROM xrange('p');
-- the view
INSERT INTO stream.append(key, fields, id) VALUES ('p', '{"a": null, "b": 2}', '4-0');
SELECT fields FROM xrange('p', '4-0');
SELECT to_jsonb(i)::streamfields FROM (SELECT NULL::int AS a) i;

-- nothing is left
SELECT '{"a": null, "a": null}'::streamfields;
SELECT fields('a', NULL, 'b', NULL);
SELECT fields_from(ARRAY['a'], ARRAY[NULL]::bytea[]);
SELECT ARRAY['a', NULL]::streamfields;
SELECT xadd('p', '*', 'a', NULL);
-- names must be there, whatever the value (22004)
SELECT fields(NULL, 1);
SELECT fields(NULL, NULL, 'a', 1);
SELECT fields_from(ARRAY[NULL, 'a'], ARRAY[NULL, '1']::bytea[]);
SELECT ARRAY[NULL, '1']::streamfields;
SELECT xadd('p', '*', NULL, '1');
SELECT xadd('p', '*', 'a', '1', NULL, '1');

SELECT xlen('p'), xdrop('p'), xdrop('n');
DROP TABLE item;
