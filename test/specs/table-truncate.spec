# TRUNCATE of a foreign table removes the entries of a transaction for which it has waited, as it
# does the rows of a heap table.

setup
{
	CREATE FOREIGN TABLE emptied(n int) SERVER stream;
	CREATE TABLE emptied_heap(n int);
	INSERT INTO emptied VALUES (1);
}
teardown
{
	DROP TABLE emptied_heap;
	DROP FOREIGN TABLE emptied;
	DO $$ BEGIN PERFORM stream.xdrop('emptied'); END $$;
}

session writer
setup			{ BEGIN; }
step insert		{ INSERT INTO emptied VALUES (2); INSERT INTO emptied_heap VALUES (2); }
step append		{ DO $$ BEGIN PERFORM stream.xadd('emptied', stream.fields('n', 2)); END $$; INSERT INTO emptied_heap VALUES (2); }
step commit		{ COMMIT; }

session cleaner
step truncate	{ TRUNCATE emptied, emptied_heap; }
step count		{ SELECT (SELECT count(*) FROM emptied) AS entries, (SELECT count(*) FROM emptied_heap) AS rows; }

permutation insert truncate commit count
# An append does not lock the foreign table, so the wait is for the other one.
permutation append truncate commit count
