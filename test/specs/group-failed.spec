# The race: a consumer reads its history, and another session deletes an entry of it.  The
# read is rolled back.  What is gone has not failed.  A trim does not even wait for who is
# given an entry.

setup
{
	SELECT count(stream.xadd('g', stream.fields('a', n), n || '-0')) FROM generate_series(1, 2) n;
	SELECT stream.xgroup_create('g', 'one');
}
setup
{
	SELECT id FROM stream.xreadgroup('g', 'one', 'c');
}
teardown
{
	SELECT stream.xdrop('g');
}

session s1
step b1 { BEGIN; }
step history1 { SELECT id FROM stream.xreadgroup('g', 'one', 'c', '0'); }
step read1 { SELECT id FROM stream.xreadgroup('g', 'one', 'c'); }
step r1 { ROLLBACK; }

session s2
step b2 { BEGIN; }
step delete2 { SELECT stream.xdel('g', '1-0'); }
step add2 { SELECT stream.xadd('g', stream.fields('a', 3), '3-0'); }
step trim2 { SELECT stream.xtrim('g', 0); }
step c2 { COMMIT; }
step see2 { SELECT pending, failing, (SELECT sum(deliveries) FROM stream.pending) FROM stream.groups; }

permutation b2 delete2 b1 history1 c2 r1 see2
permutation add2 b1 read1 trim2 r1 see2
