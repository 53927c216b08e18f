# With order_key, no later job overtakes a redriven one that a read has to pass over.
#
# Jobs 1 and 3 are running.  Of the other key, 2 has been redriven, 4 is done, and 5 waits.

setup
{
	SET search_path = stream;
	SELECT xgroup_declare('s', 'g', jsonb_build_object('order_key', 'k', 'max_deliveries', 5));
	SELECT xadd('s', fields('k', k), n || '-0')
	FROM unnest(ARRAY['b', 'a', 'c', 'a', 'a']) WITH ORDINALITY j(k, n);
}
setup { SELECT FROM xreadgroup('s', 'g', 'other'); }
setup { SELECT xnack('s', 'g', 'FATAL', '2-0'); }
setup { SELECT FROM xconsume('s', 'g', 'other'); }
setup { SELECT xredrive('s', 'g'); }

teardown { SELECT xdrop('s'); }

session other
setup { SET search_path = stream; }
step lock { BEGIN; SELECT pg_advisory_xact_lock(1); }
step fail { SELECT xnack('s', 'g', 'FAIL', ARRAY['1-0', '3-0'], delay => '1h'); }
step run { SELECT xrun('s', 'g', '2-0'); }
step snooze { SELECT xnack('s', 'g', 'SILENT', '2-0', delay => '1h'); }
step commit { COMMIT; }

session reader
setup { SET search_path = stream; }
step read_late { SELECT id FROM xreadgroup('s', 'g', 'c' || pg_advisory_xact_lock(1)::text); }
step read { SELECT id FROM xreadgroup('s', 'g', 'c'); }

# The snapshot does not see a release whose range of ids includes the job.
permutation lock fail read_late commit read

# Another transaction has the job in flight.
permutation lock run read commit read

# The job is snoozed before its first delivery.
permutation snooze read run read
