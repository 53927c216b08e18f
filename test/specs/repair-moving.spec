# A repair waits for a read that is moving its job to the dead-letter queue, and then follows it.

setup
{
	SELECT stream.xdeclare('moving-dead'), stream.xgroup_declare('moving', 'g');
	SELECT stream.xgroup_declare('moving', 'g',
		jsonb_build_object('max_deliveries', 1, 'dead_letter', 'moving-dead'));
	SELECT stream.xadd('moving', stream.fields('n', 'bad'), '1-0');
}
setup
{
	SELECT stream.xnack('moving', 'g', 'FAIL', id) FROM stream.xreadgroup('moving', 'g', 'c');
}
teardown
{
	SELECT stream.xdrop('moving'), stream.xdrop('moving-dead');
}

session worker
step read { BEGIN; SELECT id FROM stream.xconsume('moving', 'g', 'c'); }
step commit { COMMIT; }
step rollback { ROLLBACK; }

session operator
step repeatable { SET default_transaction_isolation = 'repeatable read'; }
step redrive { SELECT stream.xredrive('moving', 'g', '1-0'); }
step run { SELECT stream.xrun('moving', 'g', '1-0'); }
step cancel { SELECT stream.xcancel('moving', 'g', '1-0'); }
step discard { SELECT stream.xdiscard('moving', 'g', '1-0'); }
step replace
{
	SELECT stream.xreplace('moving', 'g', '1-0', stream.fields('n', 'good')) IS NOT NULL AS done;
}
step count { SELECT waiting, retrying, dead FROM stream.queues WHERE stream = 'moving'; }

permutation read redrive commit count
permutation read run commit count
permutation read cancel commit count
permutation read discard commit count
permutation read replace commit count

# The job has no attempts left, so it is dead although no read has moved it.
permutation read redrive rollback count
permutation read discard rollback count

permutation repeatable read redrive commit count
permutation repeatable read cancel commit count
