-- Repairs of more jobs than fit into the slack of a reservation.
SELECT stream.xgroup_declare('repair-many', 'g');
SELECT count(stream.xadd('repair-many', stream.fields('n', n))) FROM generate_series(1, 1800) n;
SELECT stream.xcancel('repair-many', 'g', array_agg(id))
FROM stream.xrange('repair-many') WHERE (fields->>'n')::int % 3 = 0;
SELECT stream.xrun('repair-many', 'g', array_agg(id))
FROM stream.xrange('repair-many') WHERE (fields->>'n')::int % 3 = 2;
SELECT (fields->>'n')::int % 3 AS remainder, count(*)
FROM stream.xreadgroup('repair-many', 'g', 'c', count => 601) GROUP BY 1 ORDER BY 1;
SELECT * FROM stream.xcheck('repair-many');
SELECT stream.xdrop('repair-many');
