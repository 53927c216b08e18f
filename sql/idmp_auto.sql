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

SELECT xadd('auto', fields('a', 1), '9-9', producer => 'p');
SELECT xadd_many('auto', ARRAY[fields('a', 1)], '{9-9}', producer => 'p');
SELECT xdrop('auto');
