# The race: a stream is renamed while others use it, its new name or its old one.
# Others see nothing of it before the commit.  Who would change the stream, or make
# something under the new name, waits and looks again; the rename waits for who has
# changed the stream or is making one of the new name.

setup
{
	SELECT stream.xadd('a', stream.fields('n', '1'), '1-0'), stream.xadd('c', stream.fields('n', '1'), '2-0');
}
teardown
{
	SELECT count(stream.xdrop(n)) FROM unnest(array['a', 'b', 'c', 'd', 't']) n;
}

session s1
step b1 { BEGIN; }
step ren1 { SELECT stream.xrename('a', 'b'); }
step away1 { SELECT stream.xrename('a', 'd'); }
step swap1 { SELECT stream.xrename('a', 't'), stream.xrename('c', 'a'), stream.xrename('t', 'c'); }
step create1 { SELECT stream.xdeclare('b'); }
step new1 { SELECT stream.xadd('b', stream.fields('by', '1'), '3-0'); }
step there1 { SELECT stream.xadd('c', stream.fields('by', '1'), '7-0'); }
step old1 { SELECT stream.xadd('a', stream.fields('by', '1'), '4-0'); }
step drop1 { SELECT stream.xdrop('a'); }
step sp1 { SAVEPOINT s; }
step back1 { ROLLBACK TO s; }
step c1 { COMMIT; }
step r1 { ROLLBACK; }

session s2
step b2 { BEGIN; }
step ren2 { SELECT stream.xrename('c', 'b'); }
step same2 { SELECT stream.xrename('a', 'b'); }
step other2 { SELECT stream.xrename('a', 'd'); }
step onto2 { SELECT stream.xrename('c', 'a'); }
step create2 { SELECT stream.xdeclare('b'); }
step new2 { SELECT stream.xadd('b', stream.fields('by', '2'), '5-0'); }
step old2 { SELECT stream.xadd('a', stream.fields('by', '2'), '6-0'); }
step nomk2 { SELECT stream.xadd('a', stream.fields('by', '2'), '6-0', mkstream => false); }
step del2 { SELECT stream.xdel('a', '1-0', '2-0'); }
step trim2 { SELECT stream.xtrim('a', 0); }
step drop2 { SELECT stream.xdrop('a'); }
step grant2 { SELECT stream.xgrant('a', 'SELECT', '-'); }
step c2 { COMMIT; }
step r2 { ROLLBACK; }

session reader
step seen { SELECT n, stream.xexists(n), array(SELECT id FROM stream.xrange(n)) AS ids FROM unnest(array['a', 'b', 'c', 'd']) n; }

session repeatable
step rb { BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT stream.xlen('a'), stream.xlen('b'); }
step rr { SELECT stream.xlen('a'), stream.xlen('b'); }
step rc { COMMIT; }

permutation b1 ren1 seen c1 seen
permutation b1 ren1 seen r1 seen
# two renames to one name
permutation b1 ren1 ren2 c1 seen
permutation b1 ren1 ren2 r1 seen
permutation b1 ren1 b2 ren2 c1 r2 seen
permutation b1 ren1 b2 ren2 r1 r2 seen
# two of one stream, to one name and to two
permutation b1 ren1 same2 c1 seen
permutation b1 ren1 same2 r1 seen
permutation b1 ren1 other2 c1 seen
permutation b1 ren1 other2 r1 seen
# a rename, then somebody creates the name or adds to it
permutation b1 ren1 create2 c1 seen
permutation b1 ren1 create2 r1 seen
permutation b1 ren1 new2 c1 seen
permutation b1 ren1 new2 r1 seen
# the other way round
permutation b1 create1 ren2 c1 seen
permutation b1 create1 ren2 r1 seen
permutation b1 new1 ren2 c1 seen
permutation b1 new1 ren2 r1 seen
# the old name, while it is open
permutation b1 ren1 old2 c1 seen
permutation b1 ren1 old2 r1 seen
permutation b1 ren1 nomk2 c1 seen
permutation b1 ren1 nomk2 r1 seen
permutation b1 ren1 del2 c1 seen
permutation b1 ren1 del2 r1 seen
permutation b1 ren1 trim2 c1 seen
permutation b1 ren1 drop2 c1 seen
permutation b1 ren1 drop2 r1 seen
permutation b1 ren1 grant2 c1 seen
# a rename waits for who has changed the stream
permutation b1 old1 same2 c1 seen
permutation b1 old1 same2 r1 seen
permutation b1 drop1 same2 c1 seen
permutation b1 drop1 same2 r1 seen
# onto a name that another frees
permutation b1 away1 onto2 c1 seen
permutation b1 away1 onto2 r1 seen
permutation b1 drop1 onto2 c1 seen
permutation b1 drop1 onto2 r1 seen
# what waits for the old name finds what has it then
permutation b1 swap1 old2 c1 seen
permutation b1 swap1 old2 r1 seen
permutation b1 swap1 del2 c1 seen
permutation b1 swap1 trim2 c1 seen
# who waits for one name holds no other: no deadlock
permutation b1 new1 ren2 there1 c1 seen
# savepoints
permutation b1 sp1 ren1 old2 back1 c1 seen
permutation b1 sp1 ren1 new2 back1 seen c1
permutation b1 sp1 ren1 ren2 back1 seen c1
# names are not of the snapshot
permutation rb b1 ren1 rr c1 rr rc
