# The race: one transaction changes a group while others work with it.  A delivery
# to a group that another destroys could not be carried out when it is merged.  So
# changing a group waits for those who work with it, and they for whoever changes
# it, to the end of the transaction or of the savepoint; another group of the same
# stream is not concerned.

setup
{
	SELECT count(stream.xadd('g', stream.fields('a', n), n || '-0')) FROM generate_series(1, 4) n;
	SELECT stream.xgroup_create('g', 'one', '0'), stream.xgroup_create('g', 'two', '0');
}
teardown
{
	SELECT stream.xdrop('g');
}

session s1
setup { SET deadlock_timeout = '10ms'; }
step b1 { BEGIN; }
step sp1 { SAVEPOINT a; }
step make1 { SELECT stream.xgroup_create('g', 'new', '2-0'); }
step read1 { SELECT id FROM stream.xreadgroup('g', 'one', 'c1', count => 1); }
step destroy1 { SELECT stream.xgroup_destroy('g', 'one'); }
step wait1 { SELECT id FROM stream.xreadgroup('g', 'two', 'c1', count => 1, block => '1 h'); }
step back1 { ROLLBACK TO a; }
step c1 { COMMIT; }
step r1 { ROLLBACK; }

session s2
setup { SET deadlock_timeout = '100s'; }
step b2 { BEGIN; }
step make2 { SELECT stream.xgroup_create('g', 'new', '3-0'); }
step maybe2 { SELECT stream.xgroup_create('g', 'new', '3-0', if_not_exists => true); }
step destroy2 { SELECT stream.xgroup_destroy('g', 'one'); }
step setid2 { SELECT stream.xgroup_setid('g', 'one', '3-0'); }
step del2 { SELECT stream.xgroup_delconsumer('g', 'one', 'c1'); }
step set2 { SELECT stream.xgroup_declare('g', 'one', jsonb_build_object('retry', '1 hour')); }
step other2 { SELECT stream.xgroup_destroy('g', 'two'); }
step read2 { SELECT id FROM stream.xreadgroup('g', 'one', 'c2', count => 1); }
step consumer2 { SELECT stream.xgroup_createconsumer('g', 'one', 'c2'); }
step both2 { BEGIN; SELECT stream.xgroup_destroy('g', 'one'); SELECT stream.xgroup_create('g', 'one', '0'); COMMIT; }
step c2 { COMMIT; }
step r2 { ROLLBACK; }

session watch
step groups { SELECT name, pending, last_delivered_id, lag, consumers FROM stream.xinfo_groups('g'); }

# Two make the same group: there is one, or the second's if the first gives up.
permutation b1 make1 make2 c1 groups
permutation b1 make1 make2 r1 groups
permutation b1 make1 maybe2 c1 groups
permutation b1 make1 maybe2 r1 groups
permutation b1 sp1 make1 make2 back1 groups c1
# What is not committed shows nowhere else.
permutation b1 make1 groups c1 groups
# A reader is waited for, whatever becomes of it.
permutation b1 read1 destroy2 c1 groups
permutation b1 read1 destroy2 r1 groups
permutation b1 read1 both2 c1 groups
permutation b1 read1 setid2 c1 groups
permutation b1 read1 setid2 r1 groups
permutation b1 read1 del2 c1 groups
permutation b1 read1 set2 c1 groups
permutation b1 sp1 read1 destroy2 back1 groups c1
# Another reader and the other group are not.
permutation b1 read1 read2 consumer2 other2 groups c1 groups
# Readers wait for whoever changes the group.
permutation b1 destroy1 read2 c1 groups
permutation b1 destroy1 read2 r1 groups
permutation b1 destroy1 consumer2 c1
permutation b1 destroy1 destroy2 c1
permutation b1 destroy1 destroy2 r1
permutation b1 sp1 destroy1 read2 back1 c1 groups
# With block as well; and if they wait for each other, one of them hears of it.
permutation b2 other2 wait1 r2
permutation b1 read1 b2 other2 destroy2 wait1(destroy2) r1 c2
