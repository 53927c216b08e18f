# The race: a transaction adds an entry and commits after others have added above it.
# A group that delivers in order stops before it, as a cursor does; one that does not
# goes on, and hands the entry out when it is there, before what is new.

setup
{
	SELECT stream.xadd('g', stream.fields('a', '1'), '1-0');
	SELECT stream.xgroup_create('g', 'strict', '0'), stream.xgroup_create('g', 'loose', '0', in_order => false);
}
teardown
{
	SELECT stream.xdrop('g');
}

session s1
step b1 { BEGIN; }
step a1 { SELECT stream.xadd('g', stream.fields('a', '1'), '2-0'); }
step loose1 { SELECT id FROM stream.xreadgroup('g', 'loose', 'c1'); }
step strict1 { SELECT id FROM stream.xreadgroup('g', 'strict', 'c1'); }
step c1 { COMMIT; }
step r1 { ROLLBACK; }

session s2
step a2 { SELECT stream.xadd('g', stream.fields('a', '2'), '3-0'); }
step b2 { BEGIN; }
step rr2 { BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1; }
step c2 { COMMIT; }
step r2 { ROLLBACK; }
step loose2 { SELECT id, deliveries FROM stream.xreadgroup('g', 'loose', 'c2'); }
step strict2 { SELECT id, deliveries FROM stream.xreadgroup('g', 'strict', 'c2'); }

session s3
step a3 { SELECT stream.xadd('g', stream.fields('a', '3'), '4-0'); }
step loose3 { SELECT id, deliveries FROM stream.xreadgroup('g', 'loose', 'c3', count => 1); }
step strict3 { SELECT id, deliveries FROM stream.xreadgroup('g', 'strict', 'c3', count => 1); }

step inorder3 { SELECT stream.xgroup_declare('g', 'loose', jsonb_build_object('in_order', true)); }

session watch
step groups { SELECT name, last_delivered_id, lag, pending FROM stream.xinfo_groups('g'); }

permutation b1 a1 a2 loose2 strict2 groups c1 a3 loose3 strict3 groups
permutation b1 a1 a2 loose2 strict2 r1 a3 loose3 strict3 groups
# The one who delivered beyond it rolls back, after and before the entry is there.
permutation b1 a1 a2 b2 loose2 c1 loose3 r2 loose2 groups
permutation b1 a1 a2 b2 loose2 r2 c1 loose3 loose2 groups
permutation b1 a1 a2 b2 loose2 c1 c2 loose3 groups
# The adder is given its own entry, and what others have added.
permutation b1 a1 a2 loose1 loose2 strict2 c1 loose2 strict2 groups
permutation b1 a1 a2 strict1 strict2 c1 strict2 groups
permutation b1 a1 a2 loose1 strict1 r1 loose2 strict2 groups
# Nobody is given what his snapshot does not see.
permutation rr2 a3 loose2 strict2 groups c2 loose2 strict2 groups
permutation rr2 a3 loose3 loose2 c2 loose2 groups
# A group that begins to deliver in order waits for what may still come below its cursor.
permutation b1 a1 a2 loose2 inorder3 c1 loose2 groups
permutation b1 a1 a2 loose2 inorder3 r1 a3 loose2 groups
permutation b1 a1 inorder3 a2 loose2 c1 loose2
