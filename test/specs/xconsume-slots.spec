# Rows that a consuming query leaves unread do not count against max_active.

setup
{
	SELECT stream.xadd('slots', stream.fields('n', n)) FROM generate_series(1, 50) n;
	SELECT stream.xgroup_declare('slots', 'g', jsonb_build_object('max_active', 10));
}
teardown { SELECT stream.xdrop('slots'); }

session first
setup { BEGIN; }
step one { SELECT fields->>'n' AS n FROM stream.xconsume('slots', 'g', 'a', count => 100) WHERE deliveries = 0 LIMIT 1; }
step more { SELECT count(*) FROM stream.xconsume('slots', 'g', 'a', 4); }
teardown { COMMIT; }

session second
step rest { SELECT count(*) FROM stream.xconsume('slots', 'g', 'b', count => 100); }

permutation one rest
permutation one more rest
