# The race: a trim while others are adding.  It is resolved at the call: what others
# have taken and not committed stays, whichever of them commits first.  maxlen counts only the
# entries below those.

setup
{
	SELECT count(stream.xadd('t', stream.fields('a', '1'), (n || '-0'))) FROM generate_series(1, 4) n;
}
teardown
{
	SELECT stream.xdrop('t');
}

session s1
step b1 { BEGIN; }
step a1 { SELECT stream.xadd('t', stream.fields('by', '1'), '5-0'); }
step c1 { COMMIT; }
step r1 { ROLLBACK; }

session s2
step b2 { BEGIN; }
step t2 { SELECT stream.xtrim('t', maxlen => 0); }
step m2 { SELECT stream.xtrim('t', minid => '9'); }
step at2 { SELECT stream.xadd('t', stream.fields('by', '2'), '6-0', maxlen => 1); }
step len2 { SELECT stream.xlen('t'); }
step c2 { COMMIT; }
step r2 { ROLLBACK; }

session reader
step range { SELECT id FROM stream.xrange('t'); }

permutation b1 a1 t2 range c1 range
permutation b1 a1 m2 c1 range
permutation b1 a1 b2 at2 len2 c2 range c1 range
permutation b1 a1 b2 at2 c1 range c2 range
permutation b2 t2 b1 a1 c1 range c2 range
permutation b2 t2 b1 a1 c2 range r1 range
permutation b2 t2 range r2 range
