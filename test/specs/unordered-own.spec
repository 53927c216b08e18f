# An unordered group skips a transaction's uncommitted entries.  That transaction counts them.

setup { SELECT stream.xgroup_declare('unordered', 'g', jsonb_build_object('in_order', false)); }
teardown { SELECT stream.xdrop('unordered'); }

session s1
setup { SET search_path = stream; BEGIN; }
step add1 { SELECT count(xadd('unordered', fields('n', n))) FROM generate_series(1, 2) n; }
step read1 { SELECT count(*) FROM xreadgroup('unordered', 'g', 'c1', count => 1); }
step release1
{
	SELECT xnack('unordered', 'g', 'SILENT',
		ARRAY(SELECT id FROM xpending('unordered', 'g', consumer => 'c1')));
}
step forward1 { SELECT xgroup_setid('unordered', 'g', '$'); }
step count1
{
	SELECT waiting, (SELECT count(*) FROM xjobs('unordered', 'g', 'waiting')) AS listed
	FROM queues WHERE stream = 'unordered';
}
teardown { COMMIT; }

session s2
setup { SET search_path = stream; }
step add2 { SELECT xadd('unordered', fields('n', 3)) IS NOT NULL AS added; }
step read2 { SELECT count(*) FROM xreadgroup('unordered', 'g', 'c2'); }

permutation add1 add2 read2 count1 add1 count1 read1 count1 release1 count1
permutation add1 add2 read2 forward1 count1
