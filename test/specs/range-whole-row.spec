# A plain SELECT with a whole-row reference reads its range at once, so its cursor keeps the entries
# that are trimmed meanwhile, and can move backward.

setup
{
	SELECT count(stream.xadd('exported', stream.fields('n', n), n || '-0')) FROM generate_series(1, 5000) n;
}
teardown
{
	DO $$ BEGIN PERFORM stream.xdrop('exported'); END $$;
}

session reader
setup			{ BEGIN; DECLARE c CURSOR FOR SELECT to_json(e) FROM stream.xrange('exported') e; }
step first		{ FETCH c; }
step trimmed	{ MOVE 4000 c; FETCH c; }
step prior		{ FETCH PRIOR c; }
teardown		{ COMMIT; }

session trimmer
step trim		{ SELECT stream.xtrim('exported', 100); }

permutation first trim trimmed prior
