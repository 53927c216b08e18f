# stream.stalled names the session whose open transaction blocks a group.

setup
{
	SELECT stream.xgroup_declare('stall', 'ordered');
	SELECT stream.xgroup_create('stall', 'unordered', in_order => false);
	SELECT stream.xgroup_createconsumer('stall', g, 'c')
	FROM unnest(ARRAY['ordered', 'unordered']) g;
}

teardown { SELECT stream.xdrop('stall'); }

session a
setup { SET application_name = 'stalled/a'; }
step a_add { BEGIN; SELECT stream.xadd('stall', stream.fields('n', 1), '1-0'); }
step a_alter { BEGIN;
	SELECT stream.xgroup_declare('stall', 'unordered', jsonb_build_object('retry', '1h')); }
step a_commit { COMMIT; }

session b
step b_add { SELECT stream.xadd('stall', stream.fields('n', 2), '2-0'); }
step b_why
{
	SELECT grp, reason, regexp_replace(detail, 'n \d+', 'n N') AS detail, application_name
	FROM stream.stalled LEFT JOIN pg_stat_activity USING (pid) WHERE stream = 'stall';
}

permutation a_add b_why b_add b_why a_commit b_why
permutation b_add a_alter b_why a_commit b_why
