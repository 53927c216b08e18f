# A service repeats its declarations at every start, while other instances run jobs.  What
# changes nothing must wait for nobody, and hold nothing that others wait for.

setup
{
	CREATE ROLE regress_declared;
	CREATE PROCEDURE declare_queue() LANGUAGE sql SET search_path = stream AS $$
		SELECT xdeclare('q');
		SELECT xdeclare('q',
			jsonb_build_object('maxlen', 1000, 'delete_acked', true, 'idmp_duration', '1 hour'));
		SELECT xgroup_create('q', 'g', mkstream => true, if_not_exists => true);
		SELECT xgroup_declare('q', 'g',
			jsonb_build_object('max_deliveries', 5, 'dead_letter', 'q-dead', 'paused', false));
		SELECT xgroup_declare('q', 'g', jsonb_build_object('consumer_ttl', '1 day'));
		SELECT xgroup_createconsumer('q', 'g', 'declared');
		SELECT xgrant('q', 'SELECT', 'regress_declared');
		SELECT xrevoke('q', 'DELETE', 'regress_declared');
		SELECT xowner('q', current_user::regrole);
		SELECT xgrant_default('SELECT', 'regress_declared');
		SELECT xrevoke_default('DELETE', 'regress_declared');
	$$;
	CALL declare_queue();
}
setup
{
	SELECT count(stream.xadd('q', stream.fields('n', n), n || '-0')) FROM generate_series(1, 3) n;
}
teardown
{
	SELECT stream.xdrop('q'), stream.xrevoke_default('ALL', 'regress_declared');
	DROP PROCEDURE declare_queue;
	DROP ROLE regress_declared;
}

session worker
setup { SET search_path = public, stream; }
step job { BEGIN; SELECT id FROM xconsume('q', 'g', 'old', count => 1); }
step done { COMMIT; }

session first
setup { SET search_path = public, stream; }
step b1 { BEGIN; }
step declare1 { CALL declare_queue(); }
step configure1 { SELECT xdeclare('q', jsonb_build_object('maxlen', 2000)); }
step grant1
{
	SELECT xgrant('q', 'INSERT', 'regress_declared'), xgrant_default('INSERT', 'regress_declared');
}
step c1 { COMMIT; }

session second
setup { SET search_path = public, stream; }
step declare2 { CALL declare_queue(); }
step xid2 { SELECT pg_current_xact_id_if_assigned() IS NULL AS wrote_nothing; }
step b2 { BEGIN; }
step configure2 { SELECT xdeclare('q', jsonb_build_object('maxlen', 2000)); }
step c2 { COMMIT; }

session producer
step add { SELECT stream.xadd('q', stream.fields('n', 4), '4-0'); }

# beside a running job, and beside another instance that is declaring
permutation job b1 declare1 b2 declare2 xid2 add done c1 c2
# beside changes that are not committed
permutation b1 grant1 declare2 c1
permutation b1 configure1 declare2 c1
# beside a change that waits for a job
permutation job configure1 declare2 done
# Two instances make the same change.  The second does not go on to wait for a job.
permutation b1 configure1 job configure2 c1 add done
