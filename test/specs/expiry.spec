# Deadlines under concurrency: changes exclude nobody and apply in commit order.  A transaction that
# began before the deadline keeps the stream alive, which test/t/expiry.pl covers.

setup
{
	SELECT stream.xadd(key, stream.fields('n', 1), '1-0') FROM unnest(ARRAY['a', 'b']) key;
}
teardown
{
	SELECT stream.xdrop('a'), stream.xdrop('b');
}

session s1
setup { SET search_path = public, stream; BEGIN; }
step a1 { SELECT xadd('a', fields('n', 1)) IS NOT NULL AS added, xexpire('a', '5 days'); }
step b1 { SELECT xadd('b', fields('n', 1)) IS NOT NULL AS added, xexpire('b', '5 days'); }
step c1 { COMMIT; }

session s2
setup { SET search_path = public, stream; BEGIN; }
step a2 { SELECT xadd('a', fields('n', 2)) IS NOT NULL AS added, xexpire('a', '9 days'); }
step b2 { SELECT xadd('b', fields('n', 2)) IS NOT NULL AS added, xexpire('b', '9 days'); }
step nx2 { SELECT xexpire('a', '9 days', 'NX'); }
step lt2 { SELECT xexpire('a', '9 days', 'LT'); }
step now2 { SELECT xexpire('a', '0'); }
step cfg2 { SELECT xdeclare('a', jsonb_build_object('maxlen', 10)); }
step c2 { COMMIT; }

session s3
setup { SET search_path = public, stream; }
step see
{
	SELECT key, xlen(key), round(extract(epoch FROM xttl(key)) / 86400) AS days
	FROM unnest(ARRAY['a', 'b']) key;
}

# Opposite orders do not deadlock, and the last commit wins.
permutation a1 b2 b1 a2 see c2 see c1 see

# A condition that held at the call is tested again at commit.
permutation a1 nx2 c1 c2 see
permutation a1 lt2 c1 c2 see

# A time that has passed is a drop; a new header keeps the deadline that it has waited for.
permutation a1 now2 c1 c2 see
permutation a1 cfg2 c1 c2 see
