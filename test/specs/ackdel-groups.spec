# The race: two groups finish the same entries with xackdel.  Its deletion waits for other groups
# that have the entry in flight.  If both had acknowledged by then, each would wait for the other.
# A reader of a third group holds both calls up, so that they overlap.
#
# Beside any other transaction the call acknowledges before it waits, or its jobs could time out.

setup
{
	SELECT count(stream.xadd('orders', stream.fields('n', n), n || '-0'))
	FROM generate_series(1, 2) n;
	SELECT stream.xgroup_create('orders', 'billing'),
		stream.xgroup_create('orders', 'shipping'), stream.xgroup_create('orders', 'audit', '1-0');
	SELECT count(*) FROM unnest(ARRAY['billing', 'shipping']) g,
		stream.xreadgroup('orders', g, 'c');
}
teardown
{
	SELECT FROM stream.xdrop('orders');
}

session audit
step read { BEGIN; SELECT id FROM stream.xconsume('orders', 'audit', 'c'); }
step commit { COMMIT; }
step finish { BEGIN; SELECT * FROM stream.xackdel('orders', 'shipping', ARRAY['2-0'], 'ACKED'); }
step length { SELECT stream.xlen('orders'); }

session billing
step bill { SELECT * FROM stream.xackdel('orders', 'billing', ARRAY['1-0', '2-0'], 'ACKED'); }

session shipping
step ship { SELECT * FROM stream.xackdel('orders', 'shipping', ARRAY['1-0', '2-0'], 'ACKED'); }
step shipped { }
step reclaim { SELECT id FROM stream.xautoclaim('orders', 'billing', 'other', '0s'); }

permutation read bill ship(bill) commit shipped length
permutation read bill reclaim commit
permutation finish bill reclaim commit
