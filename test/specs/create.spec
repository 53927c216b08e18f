# The race: two transactions add to the same stream that does not exist.  Neither
# waits: they share a stream that is there once one of them commits.  xdeclare says
# whether the stream existed, so it waits for whoever is making it.

setup
{
	SELECT 1;
}
teardown
{
	SELECT stream.xdrop('n');
}

session s1
step b1 { BEGIN; }
step a1 { SELECT stream.xadd('n', stream.fields('by', '1'), '1-0'); }
step x1 { SELECT stream.xdeclare('n'); }
step c1 { COMMIT; }
step r1 { ROLLBACK; }

session s2
step b2 { BEGIN; }
step a2 { SELECT stream.xadd('n', stream.fields('by', '2'), '2-0'); }
step x2 { INSERT INTO stream.streams (stream) VALUES ('n'); }
step i2 { SELECT stream.xdeclare('n'); }
step nomk2 { SELECT stream.xadd('n', stream.fields('by', '2'), '2-0', mkstream => false); }
step c2 { COMMIT; }
step r2 { ROLLBACK; }

session reader
step range { SELECT stream.xexists('n'), array(SELECT fields FROM stream.xrange('n')) AS fields; }

permutation b1 a1 b2 a2 range c1 range c2 range
permutation b1 a1 b2 a2 c2 range c1 range
permutation b1 a1 b2 a2 r1 range c2 range
permutation b1 a1 b2 a2 r2 c1 range
permutation b1 a1 b2 a2 r1 r2 range
permutation b1 a1 b2 a2 c2 r1 range
# xdeclare and INSERT wait and look again.
permutation b1 a1 x2 c1 range
permutation b1 a1 x2 r1 range
permutation b1 x1 x2 c1 range
permutation b1 x1 x2 r1 range
permutation b1 x1 i2 c1 range
permutation b1 x1 i2 r1 range
# Who adds to one that is being made by xdeclare waits: it is to be the maker's.
permutation b1 x1 b2 a2 c1 range c2 range
permutation b1 x1 b2 a2 r1 c2 range
permutation b1 a1 nomk2 c1 range
