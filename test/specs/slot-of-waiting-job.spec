# A takeover that was rolled back leaves its job waiting for the backoff.  That job has no slot of
# max_active, also while another transaction records its wait.  Nor has a dead job that another
# transaction moves to the dead-letter queue.  Only a delivery gives such a job a slot again.

setup
{
	SELECT stream.xadd('slots', stream.fields('n', n), n || '-0') FROM generate_series(1, 3) n;
	SELECT stream.xgroup_declare('slots', 'g',
		jsonb_build_object('max_active', 2, 'max_deliveries', 5, 'dead_letter', 'slots-dead',
			'retry', '1h', 'backoff', ARRAY['1h']));
}
setup { SELECT count(*) FROM stream.xreadgroup('slots', 'g', 'gone', count => 2); }
teardown { SELECT stream.xdrop('slots'), stream.xdrop('slots-dead'); }

session first
step time_out_1 { SELECT id FROM stream.xclaim('slots', 'g', 'gone', '0', '1-0', idle => '2h', justid => true); }
step take_over { BEGIN; SELECT id FROM stream.xreadgroup('slots', 'g', 'a', count => 1); ROLLBACK; }
step fail_1 { SELECT stream.xnack('slots', 'g', 'FATAL', '1-0'); }
step use_free_slot { BEGIN; SELECT id FROM stream.xreadgroup('slots', 'g', 'a', count => 3); }
step run_1 { SELECT stream.xrun('slots', 'g', '1-0'); }
step release_1 { SELECT stream.xnack('slots', 'g', 'FAIL', '1-0'); }
step commit { COMMIT; }

session second
step time_out_2 { SELECT id FROM stream.xclaim('slots', 'g', 'gone', '0', '2-0', idle => '2h', justid => true); }
step read { SELECT id FROM stream.xreadgroup('slots', 'g', 'b', count => 3); }

permutation time_out_1 take_over use_free_slot time_out_2 read commit
permutation fail_1 use_free_slot time_out_2 read commit
permutation time_out_1 take_over use_free_slot run_1 time_out_2 read commit
permutation time_out_1 take_over use_free_slot release_1 time_out_2 read commit
