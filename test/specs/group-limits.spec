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
step backoff { SELECT stream.xgroup_set('l', 'g', backoff => ARRAY[interval '1d']); }
step a_begin { BEGIN; }
step a_read { SELECT id FROM stream.xreadgroup('l', 'g', 'a', count => 1); }
step a_extend { SELECT stream.xextend('l', 'g', 'a', '1-0'); }
step a_ack { SELECT stream.xack('l', 'g', '1-0'); }
step a_pause
{
	SELECT stream.xgroup_declare('l', 'g', jsonb_build_object('paused_until', now() + '1 h'));
}
step a_commit { COMMIT; }
step a_rollback { ROLLBACK; }

session b
step b_begin { BEGIN; }
step b_read { SELECT id FROM stream.xreadgroup('l', 'g', 'b', count => 4); }
step b_commit { COMMIT; }

# A rollback frees a slot, but returns no token.
permutation two_slots a_begin a_read b_read b_read a_rollback b_read
permutation two_tokens a_begin a_read b_read a_rollback b_read

# A held entry that is also in flight has one slot, until its acknowledgement commits.
permutation two_slots a_read a_begin a_extend a_ack b_read b_read a_commit b_read

# A read that records the backoff of a failed entry takes no slot for it.
permutation two_slots backoff a_begin a_read a_rollback a_begin a_read b_read a_commit

# A job pauses the group without waiting for another job.
permutation b_begin b_read a_begin a_read a_pause a_commit b_read b_commit
