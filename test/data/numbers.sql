-- Each node of the stream "numbers" has many spellings of the fields i, p and x, and some entries
-- that lack or repeat one.  It ends before keys that reject little would begin to sample nodes.
CREATE TABLE number_field(name text, spellings text[]);
INSERT INTO number_field VALUES
	('i', '{0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1, -1, 41, 42, 43, 042, -42, 2147483647}'),
	('p', '{0, 0, 0, 0, 0.10, 0.1, -0.0, 7.25, -7.25, 41.5, 41.99, 41.994, 41.995, 42, 42.00,
		42.004, 42.005, -0.005, 4.2e1, +42.5, 45, 16777217, NaN}'),
	('x', '{0, 0, 0.1, 0.3, 0.30000000000000004, .3, 3., -0.3, 1e-300, -1E300, 0.0000000000001,
		0.29999999999999999999, 999999999999999, 1000000000000000, 9007199254740992,
		9007199254740993, -9223372036854775808, 9223372036854775807, 9223372036854775808,
		NaN, Infinity, -Infinity, inf}');

CREATE FUNCTION spelled(field text) RETURNS text[] LANGUAGE sql AS $$
	SELECT ARRAY[name, spellings[1 + floor(random() * cardinality(spellings))]]
	FROM number_field WHERE name = field $$;

-- Most entries share their node's names, among which p occurs twice.
SELECT count(xadd('numbers', CASE
	WHEN n = 555 THEN '{b, x}'
	WHEN n % 10 = 3 THEN spelled('x') || spelled('x') || spelled('i') || spelled('i')
	WHEN n % 10 = 7 THEN spelled('p')
	ELSE spelled('p') || spelled('i') || spelled('x') || spelled('p') END::streamfields))
FROM generate_series(1, 900) n;

CREATE FOREIGN TABLE numbers(id streamid, fields streamfields,
	i_int int OPTIONS (field 'i'),
	p_cents numeric(10, 2) OPTIONS (field 'p'), p_units numeric(10) OPTIONS (field 'p'),
	p_tens numeric(10, -1) OPTIONS (field 'p'), p_real real OPTIONS (field 'p'),
	x_numeric numeric OPTIONS (field 'x'), x_float float8 OPTIONS (field 'x')) SERVER stream;
CREATE TABLE numbers_copy AS TABLE numbers;

-- What to compare with what.  Some bounds differ from a stored number, but have the same double.
CREATE TABLE bound AS
SELECT operand, format('%L::%s', value, type) AS bound FROM (VALUES
	('{i_int, (fields->>''i'')::bigint}'::text[], 'bigint', '{0, 42, -42, 2147483648}'::text[]),
	('{i_int}', 'numeric', '{41.5}'),
	('{p_cents, p_units, p_tens, (fields->>''p'')::numeric, "(fields->>''p'')::numeric(10,2)"}',
		'numeric', '{0, -0.01, 41.99, 42, 42.001, 42.01, 50}'),
	('{p_real}', 'float8', '{0.1, 16777216}'),
	('{x_numeric, (fields->>''x'')::numeric}', 'numeric', '{0, 0.3, 0.29999999999999999999,
		0.30000000000000000001, 1e-400, 1e400, 999999999999999, 9007199254740992, 9007199254740993,
		-9223372036854775807, NaN, Infinity, -Infinity}'),
	('{x_float, (fields->>''x'')::float8}', 'float8', '{-0, 0.3, 0.30000000000000004, 1e-13,
		9007199254740992, NaN, Infinity, -Infinity}')) b(operands, type, bounds),
	unnest(operands) operand, unnest(bounds) value;
