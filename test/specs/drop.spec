# The race: a stream is dropped while others use it.  The drop waits for who has
# changed it and not ended; who comes after the drop waits for the drop and looks
# again, finding no stream or a new one.  Readers read what is committed.

setup
{
	SELECT count(stream.xadd('p', stream.fields('a', '1'), (n || '-0'))) FROM generate_series(1, 3) n;
}
teardown
{
	SELECT stream.xdrop('p');
}

session s1
step b1 { BEGIN; }
step x1 { SELECT stream.xdrop('p'); }
step new1 { SELECT stream.xadd('p', stream.fields('by', '1'), '1-1'); }
step a1 { SELECT stream.xadd('p', stream.fields('by', '1'), '4-0'); }
step d1 { SELECT stream.xdel('p', '1-0'); }
step sp1 { SAVEPOINT a; }
step back1 { ROLLBACK TO a; }
step c1 { COMMIT; }
step r1 { ROLLBACK; }

session s2
step either2 { SELECT stream.xdrop('p') IS NOT NULL AS done; }
step x2 { SELECT stream.xdrop('p'); }
step a2 { SELECT stream.xadd('p', stream.fields('by', '2'), '5-0'); }
step d2 { SELECT stream.xdel('p', '2-0'); }
step create2 { SELECT stream.xdeclare('p'); }

session s3
# which of two waits longer is not said
step either3 { SELECT stream.xdrop('p') IS NOT NULL AS done; }

session reader
step range { SELECT stream.xexists('p'), array(SELECT id FROM stream.xrange('p')) AS ids; }

permutation b1 x1 range c1 range
permutation b1 x1 range r1 range
# two drops
permutation b1 x1 x2 c1 range
permutation b1 x1 x2 r1 range
# an add after the drop
permutation b1 x1 a2 c1 range
permutation b1 x1 a2 r1 range
permutation b1 x1 d2 c1 range
permutation b1 x1 d2 r1 range
permutation b1 x1 create2 c1 range
permutation b1 x1 create2 r1 range
# a drop after an add or a delete
permutation b1 a1 x2 c1 range
permutation b1 a1 x2 r1 range
permutation b1 d1 x2 c1 range
# two that wait do not wait for each other
permutation b1 a1 either2 either3(either2) c1 range
# a stream dropped and made again in one transaction
permutation b1 x1 new1 range c1 range
permutation b1 x1 new1 range r1 range
permutation b1 x1 new1 a2 c1 range
# a savepoint
permutation b1 sp1 x1 a2 back1 range c1
