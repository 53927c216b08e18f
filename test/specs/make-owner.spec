# xdeclare says that the stream is the caller's own, so who would add to it
# meanwhile waits: else he could commit first, and have made it.

setup
{
	CREATE ROLE stream_one;
	CREATE ROLE stream_two;
	GRANT INSERT ON stream.streams TO stream_one, stream_two;
	GRANT USAGE ON SCHEMA stream TO stream_one, stream_two;
}
teardown
{
	SELECT stream.xdrop('n');
	DROP OWNED BY stream_one, stream_two;
	DROP ROLE stream_one, stream_two;
}

session s1
step b1 { BEGIN; SET LOCAL ROLE stream_one; }
step x1 { INSERT INTO stream.streams (stream) VALUES ('n'); }
step i1 { SELECT stream.xdeclare('n'); }
step g1 { SELECT stream.xgrant('n', 'INSERT', '-'); }
step p1 { SAVEPOINT a; }
step q1 { ROLLBACK TO a; }
step a1 { SELECT stream.xadd('n', stream.fields('by', '1')) IS NOT NULL AS added; }
step c1 { COMMIT; }
step r1 { ROLLBACK; }

session s2
setup { SET ROLE stream_two; }
step a2 { SELECT stream.xadd('n', stream.fields('by', '2')) IS NOT NULL AS added; }
step m2 { SELECT stream.xgroup_create('n', 'g', mkstream => true); }

session reader
step owner { SELECT owner, length FROM stream.streams WHERE stream = 'n'; }

permutation b1 x1 a2 owner c1 owner
permutation b1 x1 g1 a2 owner c1 owner
permutation b1 i1 g1 a2 owner c1 owner
permutation b1 x1 g1 m2 owner c1 owner
permutation b1 x1 a2 r1 owner
# Where the making is rolled back to a savepoint the other goes on at once.
permutation b1 p1 x1 a2 q1 owner c1 owner
# Its own entries do not wait for themselves.
permutation b1 x1 a1 a2 c1 owner
