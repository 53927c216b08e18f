-- What is stored for a value does not depend on the settings of the session that writes it.
SET search_path = public, stream;
\pset format unaligned
\pset tuples_only on
CREATE TYPE visit AS (day date, length interval, rate float4);
CREATE TABLE heap(day date, at_local timestamp, stay daterange, shift interval, rate float8,
	spot point, shifts interval[], visit visit, blobs bytea[], blob bytea,
	seen timestamptz, shown tstzrange);
CREATE FOREIGN TABLE plain() INHERITS (heap) SERVER stream;
CREATE FOREIGN TABLE packed(fields streamfields DEFAULT pack_json('{}')) INHERITS (heap)
	SERVER stream;
CREATE TRIGGER changes AFTER INSERT ON heap FOR EACH ROW EXECUTE FUNCTION xcapture('captured');
CREATE TRIGGER as_json AFTER INSERT ON heap FOR EACH ROW EXECUTE FUNCTION xcapture('json-rows', 'json');
CREATE TABLE sample(LIKE heap);
INSERT INTO sample VALUES ('2026-03-04', '2026-03-04 05:06', '[2026-03-04,2026-03-09)',
	'-1 day -2 hours', 0.1::float8 + 0.2, point(0.1::float8 + 0.2, 1), '{-1 day -2 hours}',
	('2026-03-04', '-1 day -2 hours', 1.2345678), ARRAY['\x00ff'::bytea], '\x00ff',
	'2026-07-04 05:06+00', '[2026-07-04 05:06+00,)');
CREATE PROCEDURE write_all() LANGUAGE sql AS $$
	INSERT INTO heap TABLE sample;
	INSERT INTO plain TABLE sample;
	INSERT INTO packed TABLE sample;
	SELECT xadd('pack_row', pack_row(s)),
		xadd('fields', fields('stay', stay, 'shift', shift, 'rate', rate, 'blobs', blobs, 'seen', seen))
	FROM sample s
$$;

-- The defaults, then each setting on its own.
SET DateStyle = 'ISO, MDY';
SET IntervalStyle = postgres;
SET TimeZone = 'UTC';
CALL write_all();
BEGIN; SET LOCAL DateStyle = 'SQL, DMY'; CALL write_all(); SHOW DateStyle; COMMIT;
BEGIN; SET LOCAL IntervalStyle = sql_standard; CALL write_all(); SHOW IntervalStyle; COMMIT;
BEGIN; SET LOCAL extra_float_digits = 0; CALL write_all(); SHOW extra_float_digits; COMMIT;
BEGIN; SET LOCAL bytea_output = escape; CALL write_all(); SHOW bytea_output; COMMIT;
BEGIN; SET LOCAL TimeZone = 'Europe/London'; CALL write_all(); SELECT seen FROM sample; COMMIT;
BEGIN; SET LOCAL TimeZone = 'Etc/GMT-2'; SET LOCAL DateStyle = German; CALL write_all(); COMMIT;
SELECT key, count(*) AS entries, count(DISTINCT fields) AS forms
FROM unnest('{captured,fields,json-rows,pack_row,packed,plain}'::text[]) key, xrange(key)
GROUP BY key ORDER BY key;

-- A reader with other settings gets the same values.
SET DateStyle = 'SQL, DMY';
SET IntervalStyle = sql_standard;
SET TimeZone = 'Asia/Tokyo';
SELECT tableoid::regclass, count(*) FILTER (WHERE h::text = (SELECT s::text FROM sample s)) AS same
FROM heap h GROUP BY 1 ORDER BY 1;

DROP PROCEDURE write_all;
DROP FOREIGN TABLE plain, packed;
DROP TABLE heap, sample;
DROP TYPE visit;
SELECT count(xdrop(key)) FROM unnest('{captured,fields,json-rows,pack_row,packed,plain}'::text[]) key;
