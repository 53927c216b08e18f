# UPDATE and DELETE on stream.delayed never act on a row that has changed since they read it.

setup
{
	SELECT stream.xschedule('digest', stream.fields('items', 'a', 'user', 'Ada'), '2900-01-01', 'k')
		IS NOT NULL AS scheduled;
}
teardown { SELECT stream.xdrop('digest'); }

session s1
setup { SET search_path = stream; BEGIN; }
step append1
{
	UPDATE delayed SET fields = fields('items', (fields->>'items') || 'b', 'user', 'Ada')
	WHERE stream = 'digest';
}
step postpone1 { UPDATE delayed SET due = '2901-01-01' WHERE stream = 'digest'; }
step delete1 { DELETE FROM delayed WHERE stream = 'digest'; }
step commit1 { COMMIT; }
step rollback1 { ROLLBACK; }

session s2
setup { SET search_path = stream; SET client_min_messages = warning; }
step lock2 { BEGIN; SELECT FROM delayed WHERE stream = 'digest' FOR UPDATE; }
step append2
{
	UPDATE delayed SET fields = fields('items', (fields->>'items') || 'c') WHERE stream = 'digest';
}
step twice2
{
	UPDATE delayed SET fields = fields('items', (fields->>'items') || n)
	FROM generate_series(1, 2) n WHERE stream = 'digest' RETURNING fields;
}
step delete2
{
	DELETE FROM delayed WHERE stream = 'digest' AND fields->>'items' = 'a' AND due < '2900-06-01'
	RETURNING fields;
}
step erase2 { CALL erase('digest', ARRAY['user'], 'Ada'); }
step commit2 { COMMIT; }
step show2 { SELECT fields FROM delayed WHERE stream = 'digest'; }

permutation append1 append2 commit1 append2 show2
permutation append1 append2 rollback1 show2
permutation append1 lock2 commit1 append2 commit2 show2
permutation append1 delete2 commit1 show2
permutation postpone1 delete2 commit1 show2
permutation delete1 append2 commit1 show2
permutation append1 erase2 commit1 show2
permutation commit1 twice2 show2
