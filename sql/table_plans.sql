-- The plans of a foreign table below a join's alias, and under a user's operator class.
\pset format unaligned
\set VERBOSITY terse
CREATE SCHEMA table_plans;
SET search_path = table_plans, stream;
SET timezone = 'UTC';

CREATE FOREIGN TABLE shifts(id streamid, at timestamptz, kind int) SERVER stream;
INSERT INTO shifts(at, kind) VALUES ('2026-01-01 20:00', 1), ('2026-01-02 08:00', 2);
CREATE TABLE kinds(kind int PRIMARY KEY);

-- The planner removes these joins, and the stream counts its range.
SET cpu_tuple_cost = 1;
EXPLAIN (COSTS OFF) SELECT count(*) FROM (shifts LEFT JOIN kinds USING (kind)) j WHERE at < now();
EXPLAIN (COSTS OFF) SELECT count(*) FROM (kinds RIGHT JOIN shifts USING (kind)) j(k, i, t)
WHERE t < now() AND i > '5-0';
RESET cpu_tuple_cost;

-- Ids are in the order of their times, but not in that of the hour of the day.
CREATE FUNCTION hour_cmp(a timestamptz, b timestamptz) RETURNS int IMMUTABLE
	RETURN extract(hour FROM a AT TIME ZONE 'UTC') - extract(hour FROM b AT TIME ZONE 'UTC');
CREATE FUNCTION hour_lt(a timestamptz, b timestamptz) RETURNS boolean IMMUTABLE RETURN hour_cmp(a, b) < 0;
CREATE FUNCTION hour_eq(a timestamptz, b timestamptz) RETURNS boolean IMMUTABLE RETURN hour_cmp(a, b) = 0;
CREATE OPERATOR <<< (LEFTARG = timestamptz, RIGHTARG = timestamptz, FUNCTION = hour_lt);
CREATE OPERATOR === (LEFTARG = timestamptz, RIGHTARG = timestamptz, FUNCTION = hour_eq);
CREATE OPERATOR CLASS hour_ops FOR TYPE timestamptz USING btree AS
	OPERATOR 1 <<<, OPERATOR 3 ===, FUNCTION 1 hour_cmp(timestamptz, timestamptz);
SELECT kind FROM shifts ORDER BY at USING <<<;
SELECT fields->>'kind' AS kind FROM xrange('shifts') ORDER BY id::timestamptz USING <<<;
SELECT fields->>'kind' AS kind FROM xrange('shifts')
ORDER BY date_bin('1 hour', id::timestamptz, '2026-01-01') USING <<<;

-- The default operators need no sort.
EXPLAIN (COSTS OFF) SELECT kind FROM shifts ORDER BY at USING >;

SELECT xdrop('shifts');
SET client_min_messages = warning;
DROP SCHEMA table_plans CASCADE;
