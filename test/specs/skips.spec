# Skips, and the shortcuts of a transaction that makes many calls, beside other transactions.

setup
{
	SELECT stream.xgroup_declare('skips', 'g',
		jsonb_build_object('max_deliveries', 5, 'dead_letter', 'skips-dead'));
	SELECT stream.xdeclare('skips', jsonb_build_object('node_max_entries', 1));
	SELECT count(stream.xadd('skips', stream.fields('n', n), n || '-0')) FROM generate_series(1, 100) n;
}
teardown
{
	SELECT stream.xdrop('skips'), stream.xdrop('skips-dead');
}

session s1
setup { SET search_path = stream; SET client_min_messages = warning; }
step begin1 { BEGIN; }
step add1 { SELECT xadd('skips', fields('n', 'open')) IS NOT NULL AS added; }
step read_each
{
	SELECT min(id), max(id)
	FROM generate_series(1, 40) i, xreadgroup('skips', 'g', 'c', count => least(i, 1));
}
step discard_none
{
	SELECT sum(xdiscard('skips', 'g', (n || '-0')::streamid)) FROM generate_series(21, 40) n;
}
step discard_each
{
	SELECT sum(xdiscard('skips', 'g', (n || '-0')::streamid)) FROM generate_series(1, 20) n;
}
step add_capped
{
	SELECT count(xadd('skips', fields('n', n), maxlen => 100, refs => 'DELREF'))
	FROM generate_series(1, 10) n;
	SELECT xlen('skips');
}
step commit1 { COMMIT; }
step rollback1 { ROLLBACK; }

session s2
setup { SET search_path = stream; SET client_min_messages = warning; }
step begin2 { BEGIN; }
step commit2 { COMMIT; }
step cancel_all
{
	SELECT xadd('skips', fields('n', 'last')) IS NOT NULL AS added;
	SELECT xcancel('skips', 'g', array_agg(id)) FROM xrange('skips');
}
step retain { SELECT xdeclare('skips', jsonb_build_object('maxlen', 1, 'refs', 'ACKED')); }
step add2 { SELECT xadd('skips', fields('n', 'new')) IS NOT NULL AS added; }
step show { SELECT string_agg(fields->>'n', ' ') AS entries FROM xrange('skips'); }
step take_all { SELECT count(*) FROM xreadgroup('skips', 'g', 'c', count => 100); }
step release_rest
{
	SELECT xnack('skips', 'g', 'SILENT', array_agg(id)) FROM xrange('skips', '2-0');
}
step release_first { SELECT xnack('skips', 'g', 'SILENT', '1-0'); }
step kill2
{
	SELECT xnack('skips', 'g', 'FATAL', array_agg(id))
	FROM xreadgroup('skips', 'g', 'c', count => 20);
	SELECT * FROM xreclaim('skips', 'g', '1 hour');
}
step trim2 { SELECT xtrim('skips', 95, refs => 'DELREF'); }

session s3
setup { SET search_path = stream; }
step add_above { SELECT xadd('skips-dead', fields('not', 'a letter')) IS NOT NULL AS added; }

# A skip passes a producer that rolls back.  The empty gap does not hold back retention.
permutation retain begin1 add1 cancel_all rollback1 add2 show

# The gap is not empty for the producer itself.
permutation retain begin1 add1 cancel_all add1 commit1 show

# A job that is released meanwhile is found, though it lies below those that were read.
permutation take_all release_rest begin1 read_each release_first read_each commit1

# So are letters that commit late, below others.
permutation add_above begin2 kill2 add_above begin1 discard_none commit2 discard_each commit1

# Entries that another transaction has trimmed are not counted twice.
permutation begin2 trim2 begin1 add_capped commit2 add_capped commit1
