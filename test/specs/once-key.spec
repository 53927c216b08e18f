# xadd_once beside a transaction that inserts, changes or deletes the row of its key.  It adds a job
# only if the key is free in the end.  test/t/delayed_races.pl has commits during its search.

setup { SELECT FROM stream.xgroup_declare('q', 'g'); }
teardown { SELECT stream.xdrop('q'); }

session other
setup { SET search_path = public, stream; }
step begin { BEGIN; }
step first { SELECT FROM xadd_once('q', fields('n', 'first'), 'key', '2900-01-01'); }
step append { SELECT FROM xadd_once('q', fields('n', 'appended'), 'key'); }
step replace
{
	SELECT FROM xadd_once('q', fields('n', 'replaced'), 'key', '2901-01-01', replace => true);
}
step postpone { UPDATE delayed SET due = '2902-01-01' WHERE stream = 'q'; }
step cancel { DELETE FROM delayed WHERE stream = 'q'; }
step commit { COMMIT; }
step rollback { ROLLBACK; }

session producer
setup { SET search_path = public, stream; }
step snapshot { BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT xexists('q'); }
step end { COMMIT; }
step now { SELECT FROM xadd_once('q', fields('n', 'now'), 'key'); }
step later { SELECT FROM xadd_once('q', fields('n', 'later'), 'key', '2900-01-01'); }
step show
{
	SELECT 'delayed' AS state, fields->>'n' AS n FROM delayed WHERE stream = 'q'
	UNION ALL SELECT 'appended', fields->>'n' FROM xrange('q');
}

# The first row of the key is not committed yet.
permutation begin first now commit show
permutation begin first later commit show
permutation begin first now rollback show
permutation begin first later rollback show
permutation begin append later commit show

# The row has a new version, which is not committed yet.
permutation first begin replace now later commit show
permutation first begin postpone now later rollback show

# It is being deleted, or has been.
permutation first begin cancel later rollback show
permutation first cancel later show
permutation first cancel now show

# The caller's snapshot shows no row, or one that is gone.
permutation snapshot first now later end show
permutation snapshot first postpone now later end show
permutation first snapshot cancel later end show

# A replacement waits for the first row.
permutation snapshot later replace end show
