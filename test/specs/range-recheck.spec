# A statement that waited for a concurrent update checks its conditions again, with the entry that
# it had joined.  The result is that of a heap table.
#
# Three sessions run each statement on jobs of their own: with nested loops that look entries up,
# with hash joins, and with a heap table.  In a statement, @ is the source and $1 names the session.

setup
{
	CREATE TABLE heap_entries AS
	SELECT stream.xadd('joined', f, n || '-0') AS id, f AS fields
	FROM generate_series(1, 2000) n, stream.fields('n', n) f;
	CREATE TABLE job AS
	SELECT side, nr, (nr || '0-0')::stream.streamid AS pos, text '' AS note
	FROM unnest(ARRAY['looped', 'hashed', 'heap']) side, generate_series(1, 3) nr;
	CREATE TABLE anchor AS SELECT 1 AS n;
	CREATE TABLE chosen(statement text);
	ANALYZE heap_entries, job, anchor;

	CREATE FUNCTION run(name text, source text) RETURNS text LANGUAGE plpgsql AS $$
	BEGIN
		EXECUTE (SELECT replace(statement, '@', source) FROM chosen) USING name;
		RETURN (SELECT string_agg(concat_ws(' ', nr, pos, note), '; ' ORDER BY nr, pos)
			FROM job WHERE side = name);
	END $$;
}
teardown
{
	DROP FUNCTION run;
	DROP TABLE heap_entries, job, anchor, chosen;
	DO $$ BEGIN PERFORM stream.xdrop('joined'); END $$;
}

session chooser
step point
{
	INSERT INTO chosen VALUES ($$UPDATE job SET note = note || (fields->>'n') FROM @ e
		WHERE side = $1 AND id = pos$$);
}
step period
{
	INSERT INTO chosen VALUES ($$UPDATE job SET note = note || (fields->>'n') FROM @ e
		WHERE side = $1 AND id >= pos AND id::timestamptz < pos::timestamptz + '10 ms'
			AND fields->>'n' LIKE '%2'$$);
}
step list
{
	INSERT INTO chosen VALUES ($$UPDATE job SET note = note || (fields->>'n') FROM @ e
		WHERE side = $1 AND id = ANY (ARRAY[pos, '1-0']) AND fields->>'n' <> '1'$$);
}
step field
{
	INSERT INTO chosen VALUES ($$UPDATE job SET note = note || id::text FROM @ e
		WHERE side = $1 AND id < '25-0' AND fields->>'n' = nr || '0'$$);
}
step whole_rows
{
	INSERT INTO chosen VALUES ($$UPDATE job SET note = note || to_json(e) || f::text FROM @ e, @ f
		WHERE side = $1 AND e.id = pos AND f.id = e.id$$);
}
step semijoin
{
	INSERT INTO chosen VALUES ($$DELETE FROM job WHERE side = $1 AND pos IN (SELECT id FROM @ e)$$);
}
step antijoin
{
	INSERT INTO chosen VALUES ($$DELETE FROM job
		WHERE side = $1 AND NOT EXISTS (SELECT FROM @ e WHERE id = pos AND fields->>'n' IN ('15', '20'))$$);
}
step merge
{
	INSERT INTO chosen VALUES ($$MERGE INTO job
		USING (SELECT * FROM @ e WHERE id IN ('10-0', '20-0', '40-0')) e ON side = $1 AND id = pos
		WHEN MATCHED THEN UPDATE SET note = note || (fields->>'n')
		WHEN NOT MATCHED THEN INSERT VALUES ($1, 4, id, 'new')$$);
}
step outer_join
{
	INSERT INTO chosen VALUES ($$INSERT INTO job SELECT side, nr + 3, pos, coalesce(fields->>'n', 'none')
		FROM job LEFT JOIN @ e ON id = pos WHERE side = $1 FOR UPDATE OF job$$);
}
step subquery
{
	INSERT INTO chosen VALUES ($$UPDATE job
		SET note = (SELECT fields->>'n' FROM anchor, @ e WHERE id = pos FOR SHARE OF anchor)
		WHERE side = $1$$);
}
step second_job
{
	INSERT INTO chosen VALUES ($$UPDATE job SET note = note || (fields->>'n') FROM @ e
		WHERE side = $1 AND id = pos AND nr = 2$$);
}

# The first job moves past its entry and the third one back.  The second stays where it is.
session writer
step change
{
	BEGIN;
	UPDATE job SET pos = (ARRAY['15-0', '20-0', '29-0'])[nr]::stream.streamid, note = '*';
}
step trim	{ DO $$ BEGIN PERFORM stream.xtrim('joined', 1); END $$; DELETE FROM heap_entries; }
step commit	{ COMMIT; }

session looped
setup		{ SET enable_hashjoin = off; SET enable_mergejoin = off; }
step looped	{ SELECT run('looped', $$stream.xrange('joined')$$); }

session hashed
setup		{ SET enable_nestloop = off; SET enable_mergejoin = off; SET jit = off; }
step hashed	{ SELECT run('hashed', $$stream.xrevrange('joined')$$); }

session heap
step heap	{ SELECT run('heap', 'heap_entries'); }

permutation point change looped hashed heap commit
permutation period change looped hashed heap commit
permutation list change looped hashed heap commit
permutation field change looped hashed heap commit
permutation whole_rows change looped hashed heap commit
permutation semijoin change looped hashed heap commit
permutation antijoin change looped hashed heap commit
permutation merge change looped hashed heap commit
permutation outer_join change looped hashed heap commit
permutation subquery change looped hashed heap commit
# The recheck has the entry although it has been removed meanwhile.
permutation second_job change trim looped hashed heap commit
