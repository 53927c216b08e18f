# An xschedule that is ignored because of its dedup_key waits for no other such call, and its
# entry is appended only after the caller has committed.

setup
{
	CREATE FUNCTION ask(key text, n int, replace boolean DEFAULT false) RETURNS boolean
	RETURN stream.xschedule('d', stream.fields('n', n), '2900-01-01', key, replace) IS NOT NULL;
	SELECT ask('a', 1), ask('b', 2);
}
teardown
{
	DROP FUNCTION ask;
	SELECT stream.xdrop('d');
}

session s1
step b1 { BEGIN; }
step rr1 { BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1 AS snapshot; }
step ser1 { BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT 1 AS snapshot; }
step a1 { SELECT ask('a', 11); }
step k1 { SELECT ask('b', 12); }
step new1 { SELECT ask('c', 13); }
step c1 { COMMIT; }

session s2
step b2 { BEGIN; }
step a2 { SELECT ask('a', 21); }
step k2 { SELECT ask('b', 22); }
step new2 { SELECT ask('c', 23); }
step replace2 { SELECT ask('a', 24, true); }
step cancel2 { DELETE FROM stream.delayed WHERE dedup_key = 'a'; }
step c2 { COMMIT; }
step r2 { ROLLBACK; }

# It does the background worker's job, in the transaction that makes the entry due.
session clock
step due
{
	BEGIN;
	UPDATE stream.delayed SET due = '2000-01-01' WHERE dedup_key = 'a';
	SELECT FROM stream.add_due();
}
step tick { COMMIT; }
step await { SELECT fields FROM stream.xread('d', '0', block => '3 min'); }
step show
{
	SELECT dedup_key, fields FROM stream.delayed WHERE stream = 'd' ORDER BY id;
	SELECT stream.xlen('d');
}

# two keys in either order
permutation b1 b2 a1 k2 k1 a2 c1 c2 show
# rows that the snapshot does not see, or that have changed since
permutation rr1 a2 replace2 new2 a1 new1 c1 show
permutation ser1 replace2 new2 a1 new1 c1 show
# replace and an ignored call do not wait for each other
permutation b2 replace2 b1 a1 c2 replace2 c1 show
# Whether a call is ignored depends on an open transaction that inserts or deletes the row.
permutation b2 new2 rr1 new1 c2 c1 show
permutation b2 new2 rr1 new1 r2 c1 show
permutation b2 cancel2 rr1 a1 c2 c1 show
permutation due a1 tick show
# A due entry waits for the caller that it stands for, but not for later ones.
permutation b1 a1 due tick b2 a2 show c1 await c2 show
