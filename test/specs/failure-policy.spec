# max_deliveries, backoff and jitter change without waiting for running jobs.

setup
{
	DO $$ BEGIN
		PERFORM stream.xadd('f', stream.fields('n', n), n || '-0') FROM generate_series(1, 3) n;
		PERFORM stream.xgroup_declare('f', 'g', jsonb_build_object('max_deliveries', 5));
	END $$;
}

teardown { DO $$ BEGIN PERFORM stream.xdrop('f'); END $$; }

session a
step a_begin { BEGIN; }
step a_read { SELECT id FROM stream.xreadgroup('f', 'g', 'a', count => 1); }
step a_fail { SELECT stream.xnack('f', 'g', 'FAIL', '1-0'); }
step a_jitter { SELECT stream.xgroup_declare('f', 'g', jsonb_build_object('jitter', 0.25)); }
step a_options { SELECT options FROM stream.options WHERE stream = 'f' AND grp = 'g'; }
step a_save { SAVEPOINT s; }
step a_undo { ROLLBACK TO s; }
step a_commit { COMMIT; }

session b
step b_begin { BEGIN; }
step b_once { SELECT stream.xgroup_declare('f', 'g', jsonb_build_object('max_deliveries', 1)); }
step b_backoff { SELECT stream.xgroup_declare('f', 'g',
	jsonb_build_object('backoff', ARRAY['1d'])); }
step b_reset { SELECT stream.xgroup_declare('f', 'g', jsonb_build_object('backoff', NULL)); }
step b_retry { SELECT stream.xgroup_declare('f', 'g', jsonb_build_object('retry', '1h')); }
step b_commit { COMMIT; }

session c
step c_read { SELECT id FROM stream.xreadgroup('f', 'g', 'c', count => 1); }
step c_jobs { SELECT id, state FROM stream.xjobs('f', 'g') ORDER BY id; }

# Neither the change nor other workers wait, and the running job fails under the new policy.
permutation a_begin a_read b_begin b_once c_read b_commit a_fail a_commit c_read c_jobs
permutation a_begin a_read b_backoff a_fail a_commit c_read c_jobs

# A job that has already failed is not delivered beyond the new limit.
permutation a_begin a_read a_fail b_once a_commit c_read c_jobs

# Concurrent changes keep each other's options.
permutation a_begin a_jitter b_begin b_backoff b_once b_commit a_options a_commit b_reset a_options

# A change of another option waits, and keeps this one.
permutation a_begin a_jitter b_retry a_commit a_options

# A change that is rolled back applies to nobody.
permutation a_begin a_read a_save a_jitter a_options a_undo a_options a_commit a_options
