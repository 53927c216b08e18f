# The race: xsetid and xdeclare while others change the stream.  They wait until they
# are alone in it, and who comes later waits for them and looks again; readers do not
# wait and see nothing of it before it is committed.

setup
{
	SELECT count(stream.xadd('h', stream.fields('by', 'setup'), (n || '-0'))) FROM generate_series(1, 3) n;
}
teardown
{
	SELECT stream.xdrop('h');
}

session s1
setup { SET search_path = public, stream; SET deadlock_timeout = '10ms'; }
step b1 { BEGIN; }
step a1 { SELECT xadd('h', fields('by', '1'), '4-0'); }
step d1 { SELECT xdel('h', '1-0'); }
step set1 { SELECT xsetid('h', '10-0', 20); }
step cfg1 { SELECT xdeclare('h', jsonb_build_object('node_max_entries', 2)); }
step same1 { SELECT xdeclare('h', jsonb_build_object('node_max_entries', 100)); }
step more1 { SELECT xadd('h', fields('by', '1'), '10-*'); }
step sp1 { SAVEPOINT a; }
step back1 { ROLLBACK TO a; }
step bad1 { SELECT xsetid('h', '1-0'); }
step c1 { COMMIT; }
step r1 { ROLLBACK; }

session s2
setup { SET search_path = public, stream; SET deadlock_timeout = '100s'; }
step b2 { BEGIN; }
step a2 { SELECT xadd('h', fields('by', '2'), '5-0'); }
step d2 { SELECT xdel('h', '2-0'); }
step t2 { SELECT xtrim('h', 1); }
step set2 { SELECT xsetid('h', '8-0'); }
step cfg2 { SELECT xdeclare('h', jsonb_build_object('idmp_duration', '9 s')); }
step drop2 { SELECT xdrop('h'); }
step create2 { SELECT xdeclare('h'); }
step none2 { SELECT xdel('h', '99-0'); }
step sp2 { SAVEPOINT a; }
step try2 { SET LOCAL lock_timeout = '10ms';
	SELECT xdeclare('h', jsonb_build_object('idmp_duration', '9 s')); }
step back2 { ROLLBACK TO a; }
step c2 { COMMIT; }

session s3
setup { SET search_path = public, stream; }
step b3 { BEGIN; }
step a3 { SELECT xadd('h', fields('by', '3'), '6-0'); }
step set3 { SELECT xsetid('h', '9-0'); }
step c3 { COMMIT; }

session reader
setup { SET search_path = public, stream; }
step look { SELECT array(SELECT id FROM xrange('h')) AS ids, xtail('h') AS tail, xinfo_stream('h')->>'entries-added' AS added,
	xinfo_stream('h')->>'node-max-entries' AS entries, xinfo_stream('h')->>'idmp-duration' AS duration; }
step activity { SELECT state FROM activity WHERE stream = 'h'; }

# who comes later waits, and looks again
permutation b1 set1 look a2 c1 look
permutation b1 set1 activity a2 r1 look
permutation b1 set1 d2 c1 look
permutation b1 set1 t2 c1 look
permutation b1 set1 set2 c1 look
permutation b1 set1 set2 r1 look
permutation b1 set1 cfg2 c1 look
permutation b1 set1 drop2 c1
permutation b1 cfg1 a2 c1 look
permutation b1 cfg1 a2 r1 look
permutation b1 cfg1 set2 c1 look
permutation b1 set1 more1 a2 c1 look
# a savepoint
permutation b1 sp1 set1 a2 back1 look c1
# it waits for who has changed the stream before
permutation b1 a1 set2 c1 look
permutation b1 a1 set2 r1 look
permutation b1 d1 cfg2 c1 look
permutation b1 a1 drop2 c1
# what is refused, or changes nothing, holds nobody up
permutation b1 sp1 bad1 back1 a2 c1 look
permutation b1 same1 a2 c1 look
permutation b1 set1 create2 c1
# two who have added and set the id: a deadlock, found by the server
permutation b1 a1 b2 a2 set2 set1(set2) c1 c2 look
# who waits to be alone keeps out those who have not begun, and nobody once it is over
permutation b1 a1 cfg2 a3 d1 c1 look
permutation b1 a1 cfg2 set3 c1 look
permutation b1 a1 b2 sp2 try2(*) back2 a3 c1 c2 look
permutation b1 a1 b2 none2 sp2 try2(*) back2 a3 c1 c2 look
permutation b1 a1 drop2 a3 c1
# two who wait so, one with something of its own there, do not wait for each other
permutation b1 a1 b3 a3 cfg2 set3 c1 c3 look
