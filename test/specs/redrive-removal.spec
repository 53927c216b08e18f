# A dead letter is redriven while another transaction would remove its original.  The job must
# be delivered, or counted as missed if a later xtrim takes it.  No redrive waits for a trim.

setup
{
	SELECT stream.xadd('jobs', stream.fields('n', 1), '1-0'), stream.xgroup_create('jobs', 'g'), stream.xgroup_create('jobs', 'h');
	SELECT stream.xgroup_declare('jobs', 'g', jsonb_build_object('dead_letter', 'dlq'));
	SELECT id FROM stream.xreadgroup('jobs', 'g', 'c');
	SELECT dead FROM stream.xreclaim('jobs', 'g', '0', 1);
}
teardown
{
	SELECT stream.xdrop('jobs'), stream.xdrop('dlq');
}

session s1
step b1 { BEGIN; }
step redrive { SELECT stream.xredrive('jobs', 'g'); }
step run { SELECT stream.xrun('jobs', 'g', '1-0'); }
step queues { SELECT grp, waiting, dead FROM stream.queues WHERE stream = 'jobs' ORDER BY grp; }
step c1 { COMMIT; }
step result { SELECT missed, ARRAY(SELECT fields->>'n' FROM stream.xreadgroup('jobs', 'g', 'c')) FROM stream.groups WHERE stream = 'jobs' AND grp = 'g'; }

session s2
step delete_acked { SELECT stream.xdeclare('jobs', jsonb_build_object('delete_acked', true)); }
step maxlen { SELECT stream.xdeclare('jobs',
	jsonb_build_object('maxlen', 1, 'node_max_entries', 1, 'refs', 'ACKED')); }
step cap { SELECT stream.xdeclare('jobs', jsonb_build_object('maxlen', 200)); }
step flood { SELECT count(stream.xadd('jobs', stream.fields('n', 0))) FROM generate_series(1, 200); }
step r2 { ROLLBACK; }
step b2 { BEGIN; }
step ack { SELECT stream.xack('jobs', 'h', id) FROM stream.xreadgroup('jobs', 'h', 'c'); }
step noack { SELECT count(*) FROM stream.xreadgroup('jobs', 'h', 'c', noack => true); }
step add { SELECT count(stream.xadd('jobs', stream.fields('n', n))) FROM generate_series(2, 3) n; }
step trim { SELECT stream.xtrim('jobs', 0); }
step c2 { COMMIT; }

permutation delete_acked b1 redrive ack c1 result
permutation delete_acked b2 ack redrive c2 result
permutation delete_acked b1 redrive noack c1 noack result
permutation ack maxlen b1 redrive add c1 result
permutation ack maxlen b2 add redrive c2 result
permutation b1 redrive trim c1 result
permutation ack cap b2 flood redrive c2 queues
permutation ack cap b2 flood run r2 queues result
