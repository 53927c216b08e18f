-- A cursor that outlives a rollback to a savepoint returns no entry that was rolled back, and all
-- the others.
\pset format unaligned
\pset tuples_only on
SET search_path = stream;
CREATE ROLE regress_cursor;
GRANT USAGE ON SCHEMA stream TO regress_cursor;
GRANT INSERT ON streams TO regress_cursor;
SET ROLE regress_cursor;

CREATE FUNCTION pg_temp.add(VARIADIC times int[]) RETURNS bigint LANGUAGE sql AS $$
    SELECT count(xadd('undone', fields('n', n), (n || '-0')::streamid)) FROM unnest(times) n $$;
SELECT pg_temp.add(1);

-- A scan begins at its first fetch.  These stop within the rolled-back entries.
BEGIN;
DECLARE up CURSOR FOR SELECT id FROM xrange('undone');
DECLARE down CURSOR FOR SELECT id FROM xrevrange('undone');
SELECT pg_temp.add(2);
SAVEPOINT s;
SELECT pg_temp.add(3, 4, 5);
MOVE 3 up;
FETCH 1 down;
ROLLBACK TO s;
FETCH ALL up;
FETCH ALL down;
ROLLBACK;

-- The rollback takes the entries of several savepoints.
BEGIN;
DECLARE down CURSOR FOR SELECT id FROM xrevrange('undone');
SELECT pg_temp.add(2);
SAVEPOINT s;
SELECT pg_temp.add(3);
SAVEPOINT t;
SELECT pg_temp.add(4, 5);
FETCH 1 down;
ROLLBACK TO s;
FETCH ALL down;
ROLLBACK;

-- The cursors' last ids are added again.
BEGIN;
DECLARE up CURSOR FOR SELECT id FROM xrange('undone');
DECLARE down CURSOR FOR SELECT id FROM xrevrange('undone');
SELECT pg_temp.add(2);
SAVEPOINT s;
SELECT pg_temp.add(3, 4, 5);
MOVE 3 up;
FETCH 1 down;
ROLLBACK TO s;
SELECT pg_temp.add(3, 5);
FETCH ALL up;
FETCH ALL down;
ROLLBACK;

-- The rollback takes all own entries, to which one cursor has only looked ahead.
BEGIN;
DECLARE up CURSOR FOR SELECT id FROM xrange('undone');
DECLARE down CURSOR FOR SELECT id FROM xrevrange('undone');
SAVEPOINT s;
SELECT pg_temp.add(3, 4, 5);
FETCH 1 up;
FETCH 1 down;
ROLLBACK TO s;
FETCH ALL up;
FETCH ALL down;
ROLLBACK;

-- The cursors stop within entries that stay.
BEGIN;
DECLARE up CURSOR FOR SELECT id FROM xrange('undone');
DECLARE down CURSOR FOR SELECT id FROM xrevrange('undone');
SELECT pg_temp.add(2, 3);
SAVEPOINT s;
SELECT pg_temp.add(4);
MOVE 2 up;
MOVE 2 down;
ROLLBACK TO s;
FETCH ALL up;
FETCH ALL down;
ROLLBACK;

SELECT xdrop('undone');
RESET ROLE;
DROP OWNED BY regress_cursor;
DROP ROLE regress_cursor;
