# The race: two sessions bring back the same dead letter.  Its entry is gone, so each
# would add it anew.  Who removes the letter first brings it back, and the other nothing.

setup
{
	SELECT stream.xadd('jobs', stream.fields('n', 1), '1-0'), stream.xgroup_create('jobs', 'g');
	SELECT stream.xgroup_declare('jobs', 'g',
		jsonb_build_object('max_deliveries', 1, 'dead_letter', 'jobs-dead'));
	SELECT stream.xnack('jobs', 'g', 'FATAL', '1-0', force => true);
}
setup
{
	SELECT id FROM stream.xreadgroup('jobs', 'g', 'c');
}
setup
{
	SELECT stream.xdel('jobs', '1-0');
}
teardown
{
	SELECT stream.xdrop('jobs'), stream.xdrop('jobs-dead');
}

session s1
step b1 { BEGIN; }
step back1 { SELECT stream.xredrive('jobs', 'g'); }
step c1 { COMMIT; }
step r1 { ROLLBACK; }

session s2
step back2 { SELECT stream.xredrive('jobs', 'g'); }
step see2 { SELECT fields FROM stream.xrange('jobs'); }

permutation b1 back1 back2 c1 see2
permutation b1 back1 back2 r1 see2
