# A trim deletes the finished jobs 2 to 30 as a run, and the same transaction deletes a pending
# record at 5, before or after that.  Its own claim of the record outlasts another's deletion.
# Rolling back many deletions sorts the transaction's list of them anew.

setup
{
	SELECT stream.xgroup_create('runs', 'g', mkstream => true);
	SELECT count(stream.xadd('runs', stream.fields('n', n), (n || '-0')::stream.streamid))
	FROM generate_series(1, 60) n;
}
setup { SELECT count(*) FROM stream.xreadgroup('runs', 'g', 'c', count => 30); }
setup
{
	SELECT stream.xack('runs', 'g', array_agg(id)) FROM stream.xpending('runs', 'g')
	WHERE id NOT IN ('1-0', '5-0');
}

teardown { SELECT stream.xdrop('runs'); }

session trimmer
setup { SET search_path = stream; BEGIN; }
step t_delete	{ SELECT xdel('runs', '5-0'); }
step t_claim	{ SELECT id FROM xclaim('runs', 'g', 'd', '0', '5-0'); }
step t_nack		{ SELECT xnack('runs', 'g', 'SILENT', '5-0'); }
step t_trim		{ SELECT xtrim('runs', 0, refs => 'ACKED'); }
step t_sort
{
	SAVEPOINT s;
	SELECT xdel('runs', ARRAY(SELECT id FROM xrange('runs', '31-0')));
	ROLLBACK TO s;
}
step t_look		{ SELECT array_agg(id) FROM xrange('runs', '-', '30-0'); }
step t_commit	{ COMMIT; }

session other
setup { SET search_path = stream; }
step o_delete	{ BEGIN; SELECT xdel('runs', '5-0'); }
step o_commit	{ COMMIT; }
step o_remove	{ SELECT result FROM xdelex('runs', '5-0', 'KEEPREF'); }
step o_ack		{ SELECT xack('runs', 'g', '5-0'); }
step o_group	{ SELECT xgroup_create('runs', 'late', '4-0'); }
step o_read		{ SELECT id FROM xreadgroup('runs', 'late', 'c', count => 1); }
step o_claim	{ SELECT id FROM xclaim('runs', 'g', 'c', '0', '5-0', force => true); }
step o_check
{
	SELECT array_agg(id), (SELECT count(*) FROM xcheck('runs')) AS problems
	FROM xrange('runs', '-', '30-0');
}

permutation o_remove t_delete o_ack t_trim t_sort t_look t_trim t_commit o_check
permutation o_ack t_trim o_group o_read o_claim t_delete t_sort t_look t_trim t_commit o_check
permutation o_delete t_claim o_commit t_trim t_delete t_sort t_look t_trim t_commit o_check
permutation o_delete t_nack o_commit t_trim t_delete t_sort t_look t_trim t_commit o_check
