# A read skips a released job that another transaction has in flight.  If that one rolls back, the
# next read finds it again, also if its entry was trimmed and only its record is left to remove.

setup
{
	SELECT stream.xadd('jobs', stream.fields('key', 1), (n || '-0')::stream.streampos)
	FROM generate_series(1, 2) n;
}
teardown
{
	SELECT stream.xdrop('jobs');
}

session reader
step fair
{
	SELECT FROM stream.xgroup_declare('jobs', 'g', jsonb_build_object('fair_key', 'key'));
}
step priority
{
	SELECT FROM stream.xgroup_declare('jobs', 'g', jsonb_build_object('priority_key', 'key'));
}
step read { SELECT id FROM stream.xreadgroup('jobs', 'g', 'r', count => 9); }
step trim { SELECT stream.xtrim('jobs', 1, refs => 'KEEPREF'); }
step delete { SELECT FROM stream.xdelex('jobs', '1-0', 'KEEPREF'); }
step release
{
	SELECT count(stream.xnack('jobs', 'g', 'FAIL', id)) FROM stream.xpending('jobs', 'g');
}
step check { SELECT count(*) AS problems FROM stream.xcheck('jobs'); }
step pending { SELECT id FROM stream.xpending('jobs', 'g'); }

session other
step ack { BEGIN; SAVEPOINT s; SELECT stream.xack('jobs', 'g', '1-0'); }
step nack { BEGIN; SAVEPOINT s; SELECT stream.xnack('jobs', 'g', 'FAIL', '1-0'); }
step rollback { ROLLBACK; }
step rollback_to { ROLLBACK TO s; COMMIT; }

permutation fair read trim release ack read rollback check read pending
permutation fair read release ack read trim rollback check read pending
permutation fair read delete release ack read rollback check read pending
permutation priority read trim release nack read rollback_to check read pending
