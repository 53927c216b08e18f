# The race: two transactions change the rights of one stream, or one changes them
# while another uses the stream.  A second change waits for the first and then
# looks again, so none is lost; adds do not wait for a change, and are refused
# from its commit on.

setup
{
	CREATE ROLE granted1; CREATE ROLE granted2; CREATE ROLE owner1; CREATE ROLE owner2;
	GRANT INSERT ON stream.streams TO owner1, owner2;
	SELECT stream.xadd('g', stream.fields('n', 1), '1-0'), stream.xowner('g', 'owner1');
}
teardown
{
	SELECT stream.xdrop('g'), stream.xdrop('new'), stream.xrevoke_default('ALL', 'granted1', 'owner1');
	REVOKE INSERT ON stream.streams FROM owner1, owner2;
	DROP ROLE granted1; DROP ROLE granted2; DROP ROLE owner1; DROP ROLE owner2;
}

session s1
step b1 { BEGIN; }
step g1 { SELECT stream.xgrant('g', 'SELECT', 'granted1'); }
step i1 { SELECT stream.xgrant('g', 'INSERT', 'granted2'); }
step v1 { SELECT stream.xrevoke('g', 'INSERT', 'granted2'); }
step o1 { SELECT stream.xowner('g', 'owner2'); }
step d1 { SELECT stream.xgrant_default('SELECT', 'granted1', 'owner1'); }
step sp1 { SAVEPOINT a; }
step back1 { ROLLBACK TO a; }
step x1 { SELECT stream.xdrop('g'); }
step c1 { COMMIT; }
step r1 { ROLLBACK; }

session s2
step b2 { BEGIN; }
step g2 { SELECT stream.xgrant('g', 'ALL', 'granted2'); }
step d2 { SELECT stream.xgrant_default('INSERT', 'granted1', 'owner1'); }
step a2 { SELECT stream.xadd('g', stream.fields('by', 2), '2-0'); }
step c2 { COMMIT; }

session s3
step role3 { SET ROLE owner1; }
step new3 { SELECT stream.xdeclare('new'); }
step g3 { SELECT stream.xgrant('g', 'UPDATE', 'granted1'); }
step reset3 { RESET ROLE; }

session user
setup { SET ROLE granted2; }
step bu { BEGIN; }
step add { SELECT stream.xadd('g', stream.fields('by', 'user')) IS NOT NULL AS added; }
step cu { COMMIT; }
step ru { ROLLBACK; }
teardown { RESET ROLE; }

session reader
step rights { SELECT owner::regrole OPERATOR(pg_catalog.=) 'owner2'::regrole AS given, g.grantee, g.privileges FROM stream.streams s LEFT JOIN stream.grants g USING (stream)
	WHERE s.stream OPERATOR(pg_catalog.=) 'g' ORDER BY g.grantee::text; }

step defaults { SELECT grantee, privileges FROM stream.default_privilege; }
step begins { SELECT grantee, privileges FROM stream.grants WHERE stream OPERATOR(pg_catalog.=) 'new'; }

# two that grant: both count
permutation b1 g1 g2 rights c1 rights
permutation b1 g1 g2 r1 rights
permutation b1 g1 b2 g2 c1 c2 rights
# the savepoint that granted is rolled back: the second goes on
permutation b1 sp1 g1 g2 back1 rights c1 rights
# a grant waits for a change of owner, and then it is the new one who may
permutation b1 o1 role3 g3 c1 reset3 rights
permutation b1 o1 role3 g3 r1 reset3 rights
permutation b1 o1 g2 c1 rights
# an add and a grant do not wait for each other
permutation b2 a2 g1 c2 rights
permutation b1 g1 a2 c1 rights
# grant and add, revoke and add
permutation b1 i1 add c1 add
permutation i1 bu add b1 v1 add c1 add ru
permutation i1 bu add v1 cu add
# a drop waits for a grant, a grant for a drop
permutation b1 x1 g2 c1 rights
permutation b1 x1 g2 r1 rights
# default grants: two that change them, and a stream made meanwhile
permutation b1 d1 d2 defaults c1 defaults
permutation b1 d1 d2 r1 defaults
permutation b1 d1 role3 new3 c1 reset3 begins defaults
permutation d2 role3 new3 reset3 begins
