# The race: a group has run ahead of an open producer, or of a snapshot, and is then changed.  A
# move to `$` stops there too, but must not replay the finished jobs above.  A group that gets
# in_order must not pass the producer again, or it would lose its entry.

setup
{
	SELECT FROM stream.xgroup_declare('payouts', 'g', jsonb_build_object('in_order', false)),
		stream.xadd('payouts', stream.fields('n', 1), '1-0');
}
teardown
{
	SELECT FROM stream.xdrop('payouts');
}

session producer
step open { BEGIN; SELECT stream.xadd('payouts', stream.fields('n', 2), '2-0'); }
step commit { COMMIT; }
step rollback { ROLLBACK; }

session worker
step add
{
	SELECT count(stream.xadd('payouts', stream.fields('n', 3), n || '-0'))
	FROM generate_series(3, 5) n;
}
step add_last { SELECT stream.xadd('payouts', stream.fields('n', 7), '7-0'); }
step run { SELECT array_agg(id) FROM stream.xconsume('payouts', 'g', 'c', count => 100); }
step run_two { SELECT array_agg(id) FROM stream.xconsume('payouts', 'g', 'c', count => 2); }
step fail { BEGIN; SELECT array_agg(id) FROM stream.xconsume('payouts', 'g', 'c', count => 100); ROLLBACK; }
step suspects
{
	SELECT array_agg(id) FROM stream.xtake('payouts', 'g', 'c', 1, suspects => 5, consume => true);
}

session admin
step snapshot { BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT stream.xlen('payouts'); }
step begin { BEGIN; }
step add_late { SELECT stream.xadd('payouts', stream.fields('n', 6), '6-0'); }
step to_end { SELECT FROM stream.xgroup_setid('payouts', 'g', '$'); }
step to_third { SELECT FROM stream.xgroup_setid('payouts', 'g', '3-0'); }
step to_future { SELECT FROM stream.xgroup_setid('payouts', 'g', '100-0'); }
step in_order
{
	SELECT FROM stream.xgroup_declare('payouts', 'g', jsonb_build_object('in_order', true));
}
step done { COMMIT; }
step check
{
	SELECT lag, (SELECT count(*) FROM stream.xcheck('payouts')) AS problems
	FROM stream.xinfo_groups('payouts');
}

permutation open add run to_end run commit run check
permutation snapshot add run_two to_end done run check

# A job that waits among the finished ones stays in the lag, also for the moving transaction.
permutation open add begin add_late add_last run done begin to_end check done check rollback run

# A rewind afterwards still replays the jobs above its position.
permutation open add run to_end rollback to_third run check

# From beyond the last id, `$` moves the group back.
permutation to_future to_end add run check

# Rollbacks have made suspects of the jobs above the producer's.
permutation run open add fail fail fail in_order suspects commit run check
