# A listing skips the jobs that are newer than its snapshot, so that a repair does not take them for
# jobs without fields.  A job whose entry has been deleted stays listed.

setup
{
	SELECT stream.xqueue('newer', 'g', jsonb_build_object('backoff', ARRAY['1h']));
	SELECT stream.xadd('newer', stream.fields('other', n), (n || '-0')::stream.streamid)
	FROM generate_series(1, 2) n;
	SELECT stream.xfail('newer', 'g', 'w', id, 'failed') FROM stream.xreadgroup('newer', 'g', 'w');
}
teardown
{
	SELECT stream.xdrop('newer');
}

session worker
setup { SET search_path = stream; }
step lock { SELECT pg_advisory_lock(1); }
step delete { SELECT result FROM xdelex('newer', '1-0', 'KEEPREF'); }
step add { SELECT xadd('newer', fields('n', 3), '3-0'); }
step read { SELECT id FROM xreadgroup('newer', 'g', 'w'); }
step fail { SELECT xfail('newer', 'g', 'w', '3-0', 'failed'); }
step unlock { SELECT pg_advisory_unlock(1); }
step left { SELECT id, state, fields FROM xjobs('newer', 'g'); }

session operator
setup { SET search_path = stream; }
# The lock stands for the time that a long listing takes.
step cancel
{
	SELECT xcancel('newer', 'g', array_agg(id)) FROM xjobs_range('newer', 'g', 'retrying')
	WHERE fields->>'n' IS NULL AND (SELECT pg_advisory_xact_lock(1)) IS NOT NULL;
}
step list
{
	SELECT id, state, fields FROM xjobs('newer', 'g')
	WHERE (SELECT pg_advisory_xact_lock(1)) IS NOT NULL;
}

permutation lock cancel add read fail unlock left
permutation delete lock list add read unlock
permutation delete lock list add read fail unlock
