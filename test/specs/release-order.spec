# A worker hands a job back while a producer's commit is under way.  Commits are applied in order,
# so the worker's next read must wait for that one, or it would pass the job as still in flight.

setup
{
	SELECT stream.xgroup_declare('line', 'g'), stream.xgroup_declare('line', 'other');
	SELECT count(stream.xadd('line', stream.fields('n', n), n || '-0')) FROM generate_series(1, 4) n;
}
teardown
{
	SELECT stream.xdrop('line');
}

session gate
setup { SELECT FROM pg_advisory_lock(0); }
step open { SELECT FROM pg_advisory_unlock(0); }

session producer
setup { SET stream.test_point = 'pause:xact-numbered'; }
step add { SELECT FROM stream.xadd('line', stream.fields('n', 5), '5-0'); }

session worker
step stop_early
{
	DO 'DECLARE r record;
	BEGIN
		FOR r IN SELECT FROM stream.xconsume(''line'', ''g'', ''c'', count => 2) LOOP EXIT; END LOOP;
	END';
}
step fail
{
	SELECT stream.xnack('line', 'g', 'FAIL', id) FROM stream.xconsume('line', 'g', 'c', count => 1);
}
step read { SELECT id FROM stream.xconsume('line', 'g', 'c', count => 1); }
step join_and_read
{
	SELECT FROM stream.xgroup_createconsumer('line', 'g', 'd');
	SELECT id FROM stream.xconsume('line', 'g', 'd', count => 1);
}
step others
{
	SELECT id, stream.xlen('line') FROM stream.xconsume('line', 'other', 'c', count => 1);
}

permutation add stop_early read(add) open
permutation add fail read(add) open
permutation add fail join_and_read(add) open

# Other groups and plain reads do not wait, and finished jobs hold up nobody.
permutation add fail others open
permutation add read read open
