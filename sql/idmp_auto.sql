-- A producer without an iid deduplicates by the entry's fields, as Redis' IDMPAUTO does.
SET search_path = stream, public;
SELECT xadd('auto', fields('a', 1, 'b', 'x'), producer => 'p') AS first \gset
SELECT xadd('auto', fields('a', 1, 'b', 'x'), producer => 'p') = :'first' AS same,
	xadd('auto', fields('b', 'x', 'a', '1'), producer => 'p') = :'first' AS other_order,
	xadd('auto', fields('a', 1, 'b', 'x'), producer => 'q') = :'first' AS other_producer,
	xadd('auto', fields('a', 1, 'b', 'x'), producer => 'p', iid => 'i') = :'first' AS with_iid;

-- Boundaries, roles and repetitions of names and values all count.
SELECT count(*) AS entries, count(DISTINCT xadd('auto', f, producer => 'p')) AS ids
FROM unnest(ARRAY[
	fields('ab', 'c'), fields('a', 'bc'), fields('c', 'ab'), fields('abc', ''), fields('', 'abc'),
	fields('ab', 'c', 'ab', 'c'), fields('a', 1, 'b', 2), fields('a', 2, 'b', 1),
	fields('a', '01', 'b', 2), fields('a', repeat('x', 5000)), fields('a', repeat('x', 5001))
]) f;

-- A batch, also against single adds.
SELECT dense_rank() OVER (ORDER BY id) AS entry, id = :'first' AS is_first
FROM xadd_many('auto', ARRAY[fields('n', 1), fields('a', 1, 'b', 'x'), fields('n', 2), fields('n', 1)],
	producer => 'p') WITH ORDINALITY AS added(id, n)
ORDER BY n;
SELECT xlen('auto'), xinfo_stream('auto')->'iids-duplicates' AS duplicates;

-- Nor does the order of the members that $json lists.  All orders have the digest of jsonb.
WITH member(m) AS (
	VALUES ('"note": null'), ('"zip": "10115"'), ('"\"\n": "true"'), ('"zap": null'))
SELECT count(*) AS orders, count(DISTINCT id) AS ids
FROM member a, member b, member c, member d,
	format('{%s, %s, %s, %s}', a.m, b.m, c.m, d.m) message, LATERAL (VALUES
		(xadd('auto', message::jsonb, producer => 'j')),
		(xadd('auto', message::json, producer => 'j')),
		(xadd('auto', message, producer => 'j')),
		((SELECT xadd_many('auto', ARRAY[pack_text(message::json)], producer => 'j')))) added(id)
WHERE a.m NOT IN (b.m, c.m, d.m) AND b.m NOT IN (c.m, d.m) AND c.m <> d.m;

-- The entry is stored as it was given.  Other types count, and so does any byte of a malformed list.
SELECT xadd('auto', '{"b": null, "a": null}', producer => 'j') AS unsorted \gset
SELECT fields FROM xrange('auto', :'unsorted');
SELECT count(*) AS entries, count(DISTINCT xadd('auto', fields('$json', list), producer => 'k')) AS ids
FROM unnest(ARRAY['{"b":"null","a":"string"}', '{"b":"string","a":"null"}', '{"b":"null","a":"null"',
	'{"a":"null","b":"null"', '{"b":"null","a":"null"}x', '{"a":"null","b":"null"}x', '{', '{}', '7',
	'{"\u0000":"null","a":"null"}', '[2,1]', '[1,2]']) list;

SELECT xadd('auto', fields('a', 1), '9-9', producer => 'p');
SELECT xadd_many('auto', ARRAY[fields('a', 1)], '{9-9}', producer => 'p');
SELECT xdrop('auto');
