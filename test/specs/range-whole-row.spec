# A plain SELECT with a whole-row reference reads its range like any other: its cursor moves backward
# with SCROLL, and is not torn by a trim.

setup
{
	SELECT count(stream.xadd('exported', stream.fields('n', n), n || '-0')) FROM generate_series(1, 5000) n;
}
teardown
{
	DO $$ BEGIN PERFORM stream.xdrop('exported'); END $$;
}

session reader
setup			{ BEGIN; DECLARE c SCROLL CURSOR FOR SELECT to_json(e) FROM stream.xrange('exported') e; }
step first		{ FETCH c; }
step far		{ MOVE 4000 c; FETCH c; }
step prior		{ FETCH PRIOR c; }
teardown		{ COMMIT; }

session trimmer
step trim		{ SELECT stream.xtrim('exported', 100); }

permutation first far prior
permutation first trim far
