# The jobs that an open rewind has made waiting stay until it ends, and a replay never runs a job
# whose cancellation it has waited for.

setup
{
	SET search_path = stream;
	SELECT xqueue('scans', 'g'), xgroup_declare('scans', 'late');
	SELECT xadd('scans', fields('n', n), (n || '-0')::streampos) FROM generate_series(1, 4) n;
	SELECT xdeclare('scans', jsonb_build_object('maxage', NULL));
}
setup
{
	SELECT FROM xconsume('scans', 'g', 'w', count => 3);
	SELECT xnack('scans', 'g', 'FATAL', id) FROM xreadgroup('scans', 'g', 'w');
}
setup { SELECT FROM xreclaim('scans', 'g'); }
teardown { SELECT xdrop('scans'), xdrop('scans-dead'); }

session operator
setup { SET search_path = stream; SET client_min_messages = warning; }
step rewind { BEGIN; SELECT FROM xgroup_setid('scans', 'g', '1-0'); }
step replay { BEGIN; SELECT xreplay('scans', 'g', '-', '+'); }
step undo { BEGIN; SELECT xrun('scans', 'g', '4-0'); }
step waiting { SELECT string_agg(id::text, ' ') FROM xjobs_range('scans', 'g', 'waiting'); }
step commit { COMMIT; }
step rollback { ROLLBACK; }

session other
setup { SET search_path = stream; }
step catch_up { SELECT count(*) FROM xconsume('scans', 'late', 'w', count => 0); }
step delete_acked { SELECT FROM xdeclare('scans', jsonb_build_object('delete_acked', true)); }
step begin { BEGIN; }
step trim { SELECT xtrim('scans', 0, refs => 'ACKED'); }
step delete_below { SELECT xdel('scans', '1-0'); }
step delete { SELECT xdel('scans', '3-0'); }
step discard { SELECT xdiscard('scans', 'g', '4-0'); }
step run { SELECT xrun('scans', 'g', '4-0'); SELECT count(*) FROM xconsume('scans', 'g', 'w'); }
step end { COMMIT; }

permutation rewind catch_up trim commit waiting
permutation rewind catch_up trim rollback trim
permutation rewind delete_below delete waiting commit
permutation catch_up begin trim rewind end waiting commit
permutation begin delete rewind end waiting commit
permutation delete_acked rewind catch_up commit waiting
permutation begin discard replay end commit waiting
permutation begin discard rewind end commit waiting
permutation discard begin run undo end commit waiting
