# Ownership checks, job states and xconsume, against concurrent transactions.

setup
{
	SELECT stream.xadd('jobs', stream.fields('n', 1), '1-0'), stream.xgroup_create('jobs', 'g');
}
teardown
{
	SELECT stream.xdrop('jobs'), stream.xdrop('dlq');
}

session a
setup { SET search_path = stream; }
step read { SELECT id FROM xreadgroup('jobs', 'g', 'a'); }
step extend { SELECT xextend('jobs', 'g', 'a', '1-0'); }
step ack { SELECT xack_owned('jobs', 'g', 'a', '1-0'); }
step nack { SELECT xnack_owned('jobs', 'g', 'a', 'FAIL', '1-0'); }
step consume_h { SELECT id FROM xconsume('jobs', 'h', 'a', count => 100); }
step bury
{
	SELECT xgroup_create('jobs', 'h'), xdeclare('jobs', jsonb_build_object('delete_acked', true)),
		xgroup_declare('jobs', 'g', jsonb_build_object('dead_letter', 'dlq'))
	FROM xreclaim('jobs', 'g', '0', 1, 'dlq');
}
step jobs
{
	SELECT waiting, active, retrying,
		ARRAY(SELECT concat_ws(':', state, fields->>'n', consumer) FROM xjobs('jobs', 'g'))
	FROM queues WHERE stream = 'jobs' AND grp = 'g';
}

session b
setup { SET search_path = stream; BEGIN; }
step claim { SELECT id FROM xreadgroup('jobs', 'g', 'b', claim => '0'); }
step add { SELECT xadd('jobs', fields('n', 2), '2-0'); }
step consume { SELECT id FROM xconsume('jobs', 'g', 'b', count => 100); }
step redrive { SELECT xredrive('jobs', 'g'); }
step commit { COMMIT; }
step rollback { ROLLBACK; }

# The late worker waits for the outcome of the takeover.
permutation read claim ack commit jobs
permutation read claim nack commit jobs
permutation read claim extend commit jobs
permutation read claim ack rollback jobs

# A job in an open transaction is active, unless the job itself is uncommitted.
permutation add consume jobs commit jobs
permutation consume rollback jobs
permutation read nack consume jobs rollback jobs

# An acknowledgement at commit must not delete an entry that another group is redriving.
permutation read bury redrive consume_h commit jobs
