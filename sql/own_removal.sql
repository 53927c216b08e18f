-- A read fails if its own statement has already removed the entries, instead of missing them.
\pset format unaligned
\set VERBOSITY terse
CREATE ROLE regress_mover;
CREATE SCHEMA own_removal AUTHORIZATION regress_mover;
GRANT INSERT ON stream.streams TO regress_mover;
SET ROLE regress_mover;
SET search_path = own_removal, stream;

CREATE FOREIGN TABLE visits(id streamid, fields streamfields) SERVER stream
	OPTIONS (stream 'or-visits');
CREATE TABLE saved(LIKE visits);
SELECT count(xadd('or-visits', fields('n', n), n || '-0')) FROM generate_series(1, 100) n;
SELECT xgroup_declare('or-visits', 'g');
CREATE FUNCTION purge() RETURNS bigint LANGUAGE plpgsql AS $$
BEGIN
	RETURN xtrim('or-visits', 0);
END $$;

-- Runs statements, and undoes them.  Returns how many entries they have saved, or the SQLSTATE.
CREATE FUNCTION saves(VARIADIC statements text[]) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
	statement text;
	n bigint;
BEGIN
	FOREACH statement IN ARRAY statements LOOP
		EXECUTE replace(statement, '@', '''or-visits''');
	END LOOP;
	SELECT count(*) INTO n FROM saved;
	RAISE SQLSTATE 'UNDO1';
EXCEPTION WHEN OTHERS THEN
	RETURN coalesce(n::text, SQLSTATE);
END $$;

WITH c AS (INSERT INTO saved SELECT * FROM xrange('or-visits')) SELECT purge();

-- Each would lose entries.
SELECT saves(s), s FROM unnest(ARRAY[
	'WITH c AS (INSERT INTO saved SELECT * FROM xrange(@)) SELECT purge()',
	'WITH c AS (INSERT INTO saved SELECT id FROM xrange(@) WITH ORDINALITY) SELECT purge()',
	'WITH c AS (INSERT INTO saved SELECT * FROM xrevrange(@)) '
		'DELETE FROM visits WHERE id = ''7-0'' RETURNING purge()',
	'WITH c AS (INSERT INTO saved SELECT id FROM xread(@, ''0'')) SELECT xtrim(@, 0)',
	'WITH c AS (INSERT INTO saved SELECT id FROM xread_many(ARRAY[@], ''{0}'')) SELECT xdrop(@)',
	'WITH c AS (INSERT INTO saved SELECT id FROM xjobs(@, ''g'', ''waiting'')) SELECT purge()',
	'WITH c AS (INSERT INTO saved SELECT * FROM xrange(@)) SELECT xrename(@, ''or-old'')',
	'WITH c AS (INSERT INTO saved SELECT * FROM xrange(@)) '
		'SELECT xadd(@, ''{"n": 0}'', maxlen => 10)',
	'WITH c AS (INSERT INTO saved SELECT * FROM xrange(@, ''3'', ''4'')) '
		'SELECT xadd(@, ''{"n": 0}'', maxlen => 100) FROM generate_series(1, 5)',
	'WITH c AS (INSERT INTO saved SELECT * FROM xrange(@)) '
		'SELECT xadd_many(@, ARRAY[fields(''n'', 0)], minid => ''50'')',
	'WITH d AS (SELECT xtrim(@, 0)) INSERT INTO saved SELECT e.* FROM d, xrange(@) e',
	'SELECT xtrim(@, 50), (SELECT count(*) FROM xrange(@))',
	'SELECT xtrim(@, 50, refs => ''KEEPREF''), (SELECT min(id) FROM xrange(@))']) s;

-- So would a copy of the transaction's own entries.
SELECT saves($$SELECT xadd(@, '{"n": 101}', '101-0')$$,
	$$WITH c AS (INSERT INTO saved SELECT * FROM xrange(@, '101')) SELECT purge()$$);

-- An append's trim that has to skip a job deletes runs of entries.
SELECT saves($$SELECT count(*) FROM xreadgroup(@, 'g', 'c')$$,
	$$SELECT xack(@, 'g', id) FROM xrange(@, '2')$$,
	$$WITH c AS (INSERT INTO saved SELECT * FROM xrange(@))
	SELECT xadd(@, '{"n": 0}', maxlen => 10, refs => 'ACKED')$$);
SELECT saves($$SELECT count(*) FROM xreadgroup(@, 'g', 'c', count => 1)$$,
	$$SELECT xgroup_setid(@, 'g', '$')$$,
	$$WITH c AS (INSERT INTO saved SELECT * FROM xrange(@, '40', '50'))
	SELECT xadd(@, '{"n": 0}', maxlen => 10, refs => 'ACKED')$$);

-- A read sees what its statement's DELETE has removed, as it would in a table.
SELECT saves(s), s FROM unnest(ARRAY[
	'WITH c AS (INSERT INTO saved SELECT * FROM xrange(@)) DELETE FROM visits',
	'WITH c AS (INSERT INTO saved SELECT * FROM xrevrange(@)) DELETE FROM visits WHERE id = ''7-0''',
	'WITH c AS (INSERT INTO saved SELECT id FROM xread(@, ''0'')) DELETE FROM visits',
	'WITH d AS (DELETE FROM visits RETURNING id) '
		'INSERT INTO saved SELECT e.* FROM d JOIN xrange(@) e USING (id)']) s;

-- Each subquery first runs when nine entries are deleted.
SELECT saves(format($$WITH d AS (DELETE FROM visits WHERE length(fields->>'n') = 1 OR %s
	RETURNING *) INSERT INTO saved TABLE d$$, s)), s FROM unnest(ARRAY[
	$$id = (SELECT min(id) FROM xrange(@) WHERE fields->>'n' = '50')$$,
	$$id = (SELECT id FROM xrange(@) WITH ORDINALITY WHERE ordinality = 100)$$,
	$$(fields->>'n')::int <= (SELECT count(*) FROM xrange(@))$$]) s;

-- But it does not see what earlier statements have removed.
SELECT saves($$DELETE FROM visits WHERE id <= '10-0'$$, $$DELETE FROM visits WHERE id = '50-0'$$,
	'WITH c AS (INSERT INTO saved SELECT * FROM xrange(@)) DELETE FROM visits');

-- Dead jobs are in another stream.
BEGIN;
SELECT xqueue('or-jobs', 'g');
SELECT xadd('or-jobs', '{"n": 1}', '1-0');
SELECT xnack('or-jobs', 'g', 'FATAL', id) FROM xreadgroup('or-jobs', 'g', 'c');
SELECT count(*) FROM xreadgroup('or-jobs', 'g', 'c');
SELECT saves($$WITH d AS (SELECT xdiscard('or-jobs', 'g', '1-0'))
	INSERT INTO saved SELECT id FROM d, xjobs('or-jobs', 'g', 'dead')$$);
ROLLBACK;

-- These miss nothing that their statement has removed, apart from retention.
SELECT saves(s), s FROM unnest(ARRAY[
	'WITH c AS (INSERT INTO saved TABLE visits) SELECT purge()',
	'WITH d AS (DELETE FROM visits RETURNING *) INSERT INTO saved TABLE d',
	'WITH d AS (SELECT xtrim(@, 50)) INSERT INTO saved SELECT e.* FROM d, xrange(@, ''51'') e',
	'WITH d AS (SELECT xtrim(@, 50)) INSERT INTO saved SELECT e.* FROM d, xrevrange(@, count => 50) e',
	'WITH d AS (SELECT xdel(@, ''1-0'', ''9-0'')) '
		'INSERT INTO saved SELECT e.* FROM d, xrange(@, ''2'', ''8'') e',
	'WITH a AS (SELECT xadd(@, ''{"n": 0}'', maxlen => 3)) '
		'INSERT INTO saved SELECT e.* FROM a, xrange(@, ''99'') e']) s;
SELECT saves($$SELECT xdeclare(@, '{"maxlen": 3, "refs": "DELREF"}')$$,
	$$WITH a AS (SELECT count(xadd(@, '{"n": 0}')) FROM generate_series(1, 500))
	INSERT INTO saved SELECT e.* FROM a, xrange(@, '-', '100') e$$);

-- Nor do earlier statements count, or removals that were rolled back.
SELECT saves('SELECT xtrim(@, 50), xdel(@, ''60-0'')',
	$$WITH d AS (SELECT xdel(@, '100-0')) INSERT INTO saved SELECT e.* FROM d, xrange(@, '-', '99') e$$);
SELECT saves($$SELECT xadd(@, '{"n": 0}', maxlen => 91)$$,
	$$WITH a AS (SELECT xadd(@, '{"n": 0}', maxlen => 81))
	INSERT INTO saved SELECT e.* FROM a, xrange(@, '-', '10') e$$);
SELECT saves($$WITH d AS (SELECT saves('SELECT purge()')) INSERT INTO saved
	SELECT e.* FROM d, xrange(@) e$$);

-- A function's statement is not its caller's.
CREATE FUNCTION save() RETURNS void LANGUAGE sql
	AS $$ INSERT INTO saved SELECT * FROM xrange('or-visits') $$;
SELECT saves('SELECT xtrim(@, 30), save()');

RESET ROLE;
SET client_min_messages = warning;
SELECT xdrop('or-visits');
DROP OWNED BY regress_mover;
DROP ROLE regress_mover;
