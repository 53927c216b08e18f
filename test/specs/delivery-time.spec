# The race: a read or claim waits for another transaction, and then delivers a job.  If the delivery
# were dated before the wait, the job could have timed out already, and a second worker would get
# it.  So the job must have been idle for no longer than the other transaction has been over.

setup
{
	CREATE TABLE ended(moment timestamptz);
	SELECT FROM stream.xgroup_declare('mails', 'g', jsonb_build_object('retry', '1h')),
		stream.xadd('mails', stream.fields('n', 1), '1-0');
}
teardown
{
	DROP TABLE ended;
	SELECT FROM stream.xdrop('mails');
}

session other
step own { SELECT id FROM stream.xreadgroup('mails', 'g', 'owner'); }
step migrate
{
	BEGIN; SELECT FROM stream.xgroup_declare('mails', 'g', jsonb_build_object('retry', '2h'));
}
step ack { BEGIN; SELECT stream.xack('mails', 'g', '1-0'); }
step commit { COMMIT; }
step rollback { ROLLBACK; }

session worker
step read { SELECT id FROM stream.xreadgroup('mails', 'g', 'worker'); }
step reread { SELECT id FROM stream.xreadgroup('mails', 'g', 'owner', '0'); }
step claim { SELECT id FROM stream.xclaim('mails', 'g', 'worker', '0', '1-0'); }
step autoclaim { SELECT id FROM stream.xautoclaim('mails', 'g', 'owner', '0'); }
step extend { SELECT stream.xextend('mails', 'g', 'owner', '1-0'); }

session watch
step note { INSERT INTO ended VALUES (clock_timestamp()); }

# The groups' clock counts whole milliseconds, and can be slightly ahead.
step dated
{
	SELECT consumer, idle <= clock_timestamp() - moment + '4ms' AS after_the_wait
	FROM stream.xpending('mails', 'g'), ended;
}

permutation migrate read note commit dated
permutation own migrate reread note commit dated
permutation own migrate autoclaim note commit dated
permutation own ack claim note rollback dated
permutation own ack extend note rollback dated
