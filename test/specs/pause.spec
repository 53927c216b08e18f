# Pausing concerns only later reads, so it neither waits for running jobs nor blocks them.

setup
{
	SELECT count(stream.xadd('p', stream.fields('n', n), n || '-0')) FROM generate_series(1, 5) n;
	SELECT stream.xgroup_create('p', 'g');
	SELECT count(*) FROM stream.xreadgroup('p', 'g', 'other', count => 1);
}
teardown
{
	SELECT stream.xdrop('p');
}

session a
setup { SET search_path = public, stream; }
step job_a { BEGIN; SELECT id FROM xconsume('p', 'g', 'a', count => 1); }
step release_a { SELECT xnack('p', 'g', 'SILENT', '2-0'); }
step pause_a { SELECT xgroup_declare('p', 'g', jsonb_build_object('paused', true)); }
step more_a { SELECT id FROM xconsume('p', 'g', 'a', count => 1); }
step commit_a { COMMIT; }
step rollback_a { ROLLBACK; }

session b
setup { SET search_path = public, stream; }
step job_b { BEGIN; SELECT id FROM xconsume('p', 'g', 'b', count => 1); }
step pause_b { SELECT xgroup_declare('p', 'g', jsonb_build_object('paused', true)); }
step commit_b { COMMIT; }

session operator
setup { SET search_path = public, stream; }
step begin { BEGIN; }
step pause { SELECT xgroup_declare('p', 'g',
	jsonb_build_object('paused', true, 'max_deliveries', NULL)); }
step resume { SELECT xgroup_declare('p', 'g', jsonb_build_object('paused', false)); }
step savepoint { SAVEPOINT s; }
step undo { ROLLBACK TO s; }
step try { SELECT id FROM xconsume('p', 'g', 'operator', count => 1); }
step prepare { PREPARE TRANSACTION 'pause'; }
step commit_prepared { COMMIT PREPARED 'pause'; }
step rollback_prepared { ROLLBACK PREPARED 'pause'; }
step commit { COMMIT; }

session other
setup { SET search_path = public, stream; }
step ack { SELECT xextend('p', 'g', 'other', '1-0'), xack('p', 'g', '1-0'); }
step read { SELECT id FROM xconsume('p', 'g', 'other', count => 1); }
step set { SELECT xgroup_declare('p', 'g', jsonb_build_object('retry', '1 hour')); }
step destroy { SELECT xgroup_destroy('p', 'g'); }
step show { SELECT paused, retry, acked FROM stream.groups WHERE stream = 'p'; }

# an operator pauses and resumes beside a running job; each takes effect at its commit
permutation job_a begin pause ack read commit read more_a resume more_a commit_a show
# workers pause from inside their jobs
permutation job_a job_b release_a pause_a pause_b commit_a commit_b read resume read
permutation job_a pause_a more_a rollback_a show
# the last commit wins
permutation job_a pause_a pause resume commit_a show
# savepoints
permutation begin pause savepoint resume try undo try commit show
permutation begin savepoint pause try undo try commit show
# prepared transactions
permutation job_a begin pause prepare read commit_prepared read commit_a show
permutation begin pause prepare rollback_prepared read
# A change of the whole policy does not overwrite a pause, and one that waits does not delay it.
permutation begin pause set commit show
permutation job_a set pause commit_a show
permutation begin pause destroy commit show
