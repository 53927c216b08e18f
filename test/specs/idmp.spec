# The race: two transactions add with the same (producer, iid).  The second waits for
# the first and looks again: if that has committed, it gets the first one's id and adds
# nothing; if not, it adds.  Other pairs do not wait.

setup
{
	SELECT stream.xdeclare('i');
}
teardown
{
	SELECT stream.xdrop('i');
}

session s1
setup { SET search_path = public, stream; SET deadlock_timeout = '10ms'; }
step b1 { BEGIN; }
step rr1 { BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT xlen('i'); }
step a1 { SELECT xadd('i', fields('by', '1'), producer => 'p', iid => 'a') IS NOT NULL AS id; }
step other1 { SELECT xadd('i', fields('by', '1'), producer => 'p', iid => 'b') IS NOT NULL AS id; }
step sp1 { SAVEPOINT a; }
step rel1 { RELEASE a; }
step back1 { ROLLBACK TO a; }
step d1 { SELECT xdel('i', VARIADIC array(SELECT id FROM xrange('i'))::streamids[]); }
step cfg1 { SELECT xdeclare('i', jsonb_build_object('idmp_duration', '7 s')); }
step c1 { COMMIT; }
step r1 { ROLLBACK; }

session s2
setup { SET search_path = public, stream; SET deadlock_timeout = '100s'; }
step b2 { BEGIN; }
step sp2 { SAVEPOINT a; }
step a2 { SELECT xadd('i', fields('by', '2'), producer => 'p', iid => 'a') IS NOT NULL AS id; }
step other2 { SELECT xadd('i', fields('by', '2'), producer => 'p', iid => 'b') IS NOT NULL AS id; }
step q2 { SELECT xadd('i', fields('by', '2'), producer => 'q', iid => 'a') IS NOT NULL AS id; }
step plain2 { SELECT xadd('i', fields('by', '2')) IS NOT NULL AS id; }
step back2 { ROLLBACK TO a; }
step c2 { COMMIT; }
step r2 { ROLLBACK; }

session s3
setup { SET search_path = public, stream; }
step a3 { SELECT xadd('i', fields('by', '3'), producer => 'p', iid => 'a') IS NOT NULL AS id; }
step drop3 { SELECT xdrop('i'); }

session reader
setup { SET search_path = public, stream; }
step range { SELECT array(SELECT fields->>'by' FROM xrange('i')) AS by,
	xinfo_stream('i')->>'iids-tracked' AS tracked, xinfo_stream('i')->>'iids-added' AS added,
	xinfo_stream('i')->>'iids-duplicates' AS duplicates; }
step count { SELECT xlen('i'), xinfo_stream('i')->>'iids-added' AS added, xinfo_stream('i')->>'iids-duplicates' AS duplicates; }

permutation b1 a1 a2 c1 range
permutation b1 a1 a2 r1 range
# the second in a transaction of its own
permutation b1 a1 b2 a2 c1 c2 range
permutation b1 a1 b2 a2 c1 r2 range
permutation b1 a1 b2 a2 r1 c2 range
permutation b1 a1 b2 a2 r1 r2 range a3 range
permutation b1 b2 a2 a1 c2 c1 range
permutation b1 b2 a2 a1 r2 c1 range
# others do not wait
permutation b1 a1 other2 q2 plain2 c1 range
# three: one of those who wait adds, the other then waits for that one
permutation b1 a1 a2 a3(a2) r1 count
permutation b1 a1 a2 a3(a2) c1 range
# savepoints: the rollback to one is enough, its release is not
permutation b1 sp1 a1 a2 back1 range c1 range
permutation b1 sp1 a1 a2 rel1 c1 range
permutation b1 sp1 a1 rel1 a2 r1 range
permutation b1 a1 sp1 other1 other2 back1 a2 c1 range
permutation b1 a1 b2 sp2 a2 r1 back2 a3 c2 range
# a pair whose entry is deleted by the same transaction was added all the same
permutation b1 a1 d1 a2 c1 range
# a hit leaves nothing behind that others would wait for
permutation a1 b2 a2 drop3 c2 b1 a1 c1
# who does not see the first one's commit yet still gets its id
permutation rr1 a2 a1 c1 range
# all forgotten meanwhile
permutation b1 cfg1 a2 c1 a3 range
permutation a1 b1 cfg1 a2 c1 range
permutation a1 b1 cfg1 a2 r1 range
# each has what the other wants: a deadlock; a2 goes on because other1 fails
permutation b1 a1 b2 other2 a2 other1(a2) c1 c2 range
