# Under SERIALIZABLE, scans and counts conflict with appends and removals as they would on a table.
#
# In each permutation, "reader" reads the stream and writes a table, and "writer" reads that table
# and writes the stream.  One of them must fail exactly if the write changes the read's result.

setup
{
	CREATE FOREIGN TABLE ledger(id stream.streamid, cents int) SERVER stream;
	CREATE FOREIGN TABLE unborn(id stream.streamid, cents int) SERVER stream;
	CREATE TABLE report(n bigint);
	INSERT INTO ledger SELECT (n || '-0')::stream.streamid, 10 FROM generate_series(1, 10) n;
	CREATE PROCEDURE run(statement text) LANGUAGE plpgsql SET search_path = public, stream AS $$
	BEGIN
		EXECUTE statement;
	END $$;
}
teardown
{
	CALL run($$SELECT xdrop(s) FROM unnest(ARRAY['ledger', 'unborn', 'elsewhere']) s$$);
	DROP FOREIGN TABLE ledger, unborn;
	DROP TABLE report;
	DROP PROCEDURE run;
}

session reader
setup			{ BEGIN ISOLATION LEVEL SERIALIZABLE; INSERT INTO report VALUES (1); }
step sum		{ CALL run($$SELECT sum(cents) FROM ledger$$); }
step count		{ CALL run($$SELECT count(*) FROM ledger$$); }
step xrange		{ CALL run($$SELECT * FROM xrange('ledger')$$); }
step stored		{ CALL run($$SELECT xrange('ledger')$$); }
step newest		{ CALL run($$SELECT * FROM xrevrange('ledger', count => 1)$$); }
step search		{ CALL run($$SELECT * FROM ledger WHERE cents < 0 LIMIT 1$$); }
step next_id	{ CALL run($$SELECT * FROM ledger WHERE id IN ('1-0', '11-0')$$); }
step xcount		{ CALL run($$SELECT xcount('ledger', '5')$$); }
step xlen		{ CALL run($$SELECT xlen('ledger')$$); }
step missing	{ CALL run($$SELECT * FROM unborn$$); }
step missing_n	{ CALL run($$SELECT xlen('unborn')$$); }
step clear		{ DELETE FROM unborn; }
step page
{
	CALL run($$SELECT * FROM ledger ORDER BY id LIMIT 3$$);
	CALL run($$SELECT * FROM xrange('ledger', '4') LIMIT 3$$);
	CALL run($$SELECT xrange('ledger', count => 3), xrevrange('ledger', '10-0')$$);
	CALL run($$SELECT xcount('ledger', '-', '10-0'), (SELECT min(id) FROM xrange('ledger'))$$);
}
step follow		{ CALL run($$SELECT * FROM xread('ledger', '0')$$); }
step forgetful	{ SET LOCAL stream.test_point = 'tiny-ring'; }
step rebuilding	{ SET LOCAL stream.test_point = 'rebuild'; }
step r_end		{ COMMIT; }

session writer
setup			{ BEGIN ISOLATION LEVEL SERIALIZABLE; CALL run('TABLE report'); }
step append		{ INSERT INTO ledger VALUES ('11-0', -80); }
step create		{ INSERT INTO unborn(cents) VALUES (1); }
step unrelated	{ CALL run($$SELECT xadd('elsewhere', fields('n', 1))$$); }
step xdel		{ CALL run($$SELECT xdel('ledger', '2-0')$$); }
step xtrim		{ CALL run($$SELECT xtrim('ledger', 5)$$); }
step delete		{ DELETE FROM ledger WHERE id = '2-0'; }
step xdrop		{ CALL run($$SELECT xdrop('ledger')$$); }
step xrename	{ CALL run($$SELECT xrename('ledger', 'unborn')$$); }
step bulky
{
	CALL run($$SELECT xdel('ledger', xadd('ledger', fields('pad', repeat('x', 3000))))$$);
}
step w_end		{ COMMIT; }
step prepare	{ PREPARE TRANSACTION 'serializable'; }
step finish		{ COMMIT PREPARED 'serializable'; }

# Every kind of read conflicts with an append.
permutation sum append w_end r_end
permutation count append w_end r_end
permutation xrange append w_end r_end
permutation stored append w_end r_end
permutation newest append w_end r_end
permutation search append w_end r_end
permutation next_id append w_end r_end
permutation xcount append w_end r_end
permutation xlen append w_end r_end

# The reader may commit first, or come when the writer is open, prepared or committed.
permutation sum r_end append w_end
permutation append sum w_end r_end
permutation append w_end sum r_end
permutation append prepare sum r_end finish
permutation xdel prepare page r_end finish
permutation xtrim prepare page r_end finish
permutation sum append prepare finish r_end

# A missing stream is locked by its name.
permutation missing create w_end r_end
permutation create w_end missing_n r_end
permutation clear create w_end r_end
permutation missing xrename w_end r_end

# Removals conflict with any read.  So do those that have committed since its snapshot.
permutation page xdel w_end r_end
permutation page xtrim w_end r_end
permutation page delete w_end r_end
permutation page xdrop w_end r_end
permutation page xrename w_end r_end
permutation xtrim w_end xlen r_end
permutation xdel w_end page r_end
permutation delete w_end sum r_end
permutation xdrop w_end page r_end
permutation xrename w_end page r_end
permutation xrename w_end missing r_end
permutation xtrim prepare finish page r_end
permutation bulky xdel w_end forgetful page r_end

# Both commit: the reads end among the settled ids, take no lock, or are of another stream.
permutation page append w_end r_end
permutation append w_end page r_end
permutation follow append w_end r_end
permutation sum unrelated w_end r_end
permutation unrelated w_end rebuilding sum r_end
