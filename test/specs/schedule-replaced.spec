# Scheduling waits for a transaction that drops or renames the stream, as xadd does.  Its entry then
# goes to the stream that has the name.  test/t/delayed_races.pl has a stream that is expiring.

setup
{
	SELECT stream.xadd_once('q', stream.fields('n', 'old'), 'key', '2900-01-01') IS NOT NULL;
}
teardown
{
	SELECT stream.xdrop('q'), stream.xdrop('archive');
}

session admin
setup { SET search_path = public, stream; BEGIN; }
step drop { SELECT xdrop('q'); }
step rename { SELECT FROM xrename('q', 'archive'); }
step create { SELECT xdeclare('q'); }
step restore { SELECT FROM xrestore('q', xdump('q'), replace => true); }
step configure { SELECT FROM xdeclare('q', jsonb_build_object('maxlen', 10)); }
step expire { SELECT xexpire('archive', '1 day'); }
step own
{
	SELECT count(xschedule(key, fields('n', key), '2900-01-01'))
	FROM unnest(ARRAY['q', 'archive']) key;
}
step commit { COMMIT; }
step rollback { ROLLBACK; }

session producer
setup { SET search_path = public, stream; }
step snapshot { BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT xexists('q'); }
step end { COMMIT; }
step schedule { SELECT FROM xschedule('q', fields('n', 'new'), '2900-01-01'); }
step existing { SELECT xschedule('q', fields('n', 'new'), '2900-01-01', mkstream => false); }
step once { SELECT FROM xadd_once('q', fields('n', 'new'), 'key', '2900-01-01'); }
step show { SELECT stream, fields FROM delayed WHERE stream IN ('q', 'archive') ORDER BY id; }

permutation drop schedule commit show
permutation drop schedule rollback show
permutation drop existing commit show
permutation restore schedule commit show
permutation rename create schedule commit show

# The old stream's key makes a job a duplicate only if that stream stays.
permutation drop create once commit show
permutation drop create once rollback show

# A snapshot from before the change does not lead to the old stream.
permutation snapshot drop commit schedule end show
permutation snapshot rename commit schedule end show

# A transaction does not wait for its own changes.
permutation rename expire own commit show

# Other changes do not hold it up.
permutation configure schedule commit show
