# A group's limits count what other open transactions have taken.

setup
{
	DO $$ BEGIN
		PERFORM stream.xadd('l', stream.fields('n', n), n || '-0') FROM generate_series(1, 9) n;
		PERFORM stream.xgroup_declare('l', 'g');
	END $$;
}

teardown { DO $$ BEGIN PERFORM stream.xdrop('l'); END $$; }

session a
step two_slots { SELECT stream.xgroup_declare('l', 'g', jsonb_build_object('max_active', 2)); }
step two_tokens
{
	SELECT stream.xgroup_declare('l', 'g',
		jsonb_build_object('rate', 1, 'rate_period', '1d', 'burst', 2));
}
step backoff { SELECT stream.xgroup_declare('l', 'g', jsonb_build_object('backoff', ARRAY['1d'])); }
step a_begin { BEGIN; }
step a_read { SELECT id FROM stream.xreadgroup('l', 'g', 'a', count => 1); }
step a_extend { SELECT stream.xextend('l', 'g', 'a', '1-0'); }
step a_ack { SELECT stream.xack('l', 'g', '1-0'); }
step a_pause
{
	SELECT stream.xgroup_declare('l', 'g', jsonb_build_object('paused_until', now() + '1 h'));
}
step a_slow_down
{
	SELECT stream.xgroup_declare('l', 'g', jsonb_build_object('rate', 5, 'rate_period', '1s'));
}
step a_save { SAVEPOINT s; }
step a_undo { ROLLBACK TO s; }
step a_commit { COMMIT; }
step a_rollback { ROLLBACK; }

session b
step b_begin { BEGIN; }
step b_read { SELECT id FROM stream.xreadgroup('l', 'g', 'b', count => 4); }
step b_slow_down
{
	SELECT stream.xgroup_declare('l', 'g',
		jsonb_build_object('rate', 60, 'rate_period', '1min', 'max_active', 7));
}
step b_retry { SELECT stream.xgroup_declare('l', 'g', jsonb_build_object('retry', '1h')); }
step b_options { SELECT options FROM stream.options WHERE stream = 'l' AND grp = 'g'; }
step b_commit { COMMIT; }

session c
step three_slots { SELECT stream.xgroup_declare('l', 'g', jsonb_build_object('max_active', 3)); }

# A rollback frees a slot, but returns no token.
permutation two_slots a_begin a_read b_read b_read a_rollback b_read
permutation two_tokens a_begin a_read b_read a_rollback b_read

# A held entry that is also in flight has one slot, until its acknowledgement commits.
permutation two_slots a_read a_begin a_extend a_ack b_read b_read a_commit b_read

# A read that records the backoff of a failed entry takes no slot for it.
permutation two_slots backoff a_begin a_read a_rollback a_begin a_read b_read a_commit

# A job pauses the group without waiting for another job.
permutation b_begin b_read a_begin a_read a_pause a_commit b_read b_commit

# A limit is raised while open transactions hold every slot.
permutation two_slots a_begin a_read a_read three_slots b_read a_commit

# Two jobs change limits at once.  The last commit decides the options that it names.
permutation a_begin a_read b_begin b_read a_slow_down b_slow_down b_commit a_commit b_options

# A change of another option waits for a limit, and keeps it.
permutation a_begin two_slots b_retry a_commit b_options

# A limit that is rolled back applies to nobody.
permutation a_begin a_save two_slots a_undo a_read a_read a_read a_commit b_options
