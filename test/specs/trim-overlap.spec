# A trim that returns a count waits for the removals that were open when it began to wait.  It
# passes later ones, of which a busy stream always has some, and counts no deleted entry twice.

setup
{
	SELECT count(stream.xadd('t', stream.fields('a', '1'), n || '-0')) FROM generate_series(1, 6) n;
	CREATE FOREIGN TABLE t(id stream.streamid, a int) SERVER stream OPTIONS (stream 't');
}
teardown
{
	DROP FOREIGN TABLE t;
	SELECT stream.xdrop('t');
}

session early
step early_add { BEGIN; SELECT stream.xadd('t', stream.fields('a', 2), '7-0', maxlen => 6); }
step early_commit { COMMIT; }

session late
step late_add { BEGIN; SELECT stream.xadd('t', stream.fields('a', 3), '8-0', maxlen => 4); }
step late_del { BEGIN; SELECT stream.xdel('t', '3-0'); }
step late_commit { COMMIT; }
step late_rollback { ROLLBACK; }

session admin
step trim { SELECT stream.xtrim('t', 0); }
step trim_some { SELECT stream.xtrim('t', minid => '5-0'); }
step delete { DELETE FROM t WHERE id < '6-0'; }
step range { SELECT id FROM stream.xrange('t'); }

permutation early_add trim late_add early_commit late_commit range
permutation early_add trim late_del early_commit late_commit range
permutation early_add delete late_add early_commit late_commit range
permutation early_add delete late_del early_commit late_commit range

# If a later deletion rolls back, the trim has removed that entry without counting it.
permutation early_add trim_some late_del early_commit late_rollback range

# It waits for an earlier deletion, even after another wait, so it counts the entry.
permutation late_del early_add trim_some early_commit late_rollback range
