# A function that returns jobs gives a statement only those that the statement's snapshot sees, if
# it also reads a table.  Each statement takes its snapshot and then waits at a gate, while a second
# job commits together with its row.

setup
{
	CREATE TABLE purchase(id int);
	SELECT stream.xgroup_declare('orders', 'g');
	CREATE PROCEDURE buy(id int) LANGUAGE sql AS $$
		INSERT INTO purchase VALUES (id); SELECT stream.xadd('orders', stream.fields('id', id)) $$;
	CALL buy(1);
	CREATE FUNCTION gate() RETURNS boolean RETURN pg_advisory_xact_lock_shared(1) IS NOT NULL;
	CREATE VIEW job AS SELECT (fields->>'id')::int AS id FROM stream.xconsume('orders', 'g', 'w', count => 100);
	CREATE FUNCTION in_sql() RETURNS SETOF int LANGUAGE sql AS 'TABLE job';
	CREATE FUNCTION in_loop() RETURNS SETOF int LANGUAGE plpgsql AS $$ DECLARE n int; BEGIN
		FOR n IN SELECT * FROM in_sql() LOOP RETURN NEXT n; END LOOP; END $$;
	CREATE FUNCTION delivered() RETURNS SETOF int LANGUAGE sql AS $$
		SELECT (fields->>'id')::int FROM stream.xreadgroup('orders', 'g', 'w') $$;
	CREATE FUNCTION taken() RETURNS SETOF int LANGUAGE sql AS $$
		SELECT (fields->>'id')::int FROM stream.xtake('orders', 'g', 'w') $$;
	CREATE FUNCTION entries() RETURNS SETOF int LANGUAGE sql AS $$
		SELECT (fields->>'id')::int FROM stream.xread('orders', '0') $$;
	CREATE FUNCTION as_array() RETURNS int[] LANGUAGE plpgsql AS 'BEGIN RETURN ARRAY(TABLE job); END';
	CREATE FUNCTION next_job() RETURNS int LANGUAGE plpgsql AS $$ DECLARE n int; BEGIN
		SELECT id INTO n FROM job; RETURN n; END $$;
	CREATE FUNCTION worker() RETURNS boolean LANGUAGE plpgsql AS $$ DECLARE n int; sum int = 0; BEGIN
		FOR n IN TABLE job LOOP sum = sum + n; END LOOP; RETURN sum = 3; END $$;
	CREATE FUNCTION collector() RETURNS int[] LANGUAGE plpgsql AS $$ DECLARE n int; a int[]; BEGIN
		FOR n IN TABLE job LOOP a = a || n; END LOOP; RETURN a; END $$;
	CREATE FUNCTION performer() RETURNS boolean LANGUAGE plpgsql
		AS 'BEGIN PERFORM FROM job; RETURN FOUND; END';
	CREATE FUNCTION with_own() RETURNS SETOF int LANGUAGE sql AS 'CALL buy(3); TABLE job';
	CREATE FUNCTION from_cursor(c refcursor) RETURNS SETOF int LANGUAGE plpgsql AS $$
		DECLARE n int; BEGIN LOOP FETCH c INTO n; EXIT WHEN NOT FOUND; RETURN NEXT n; END LOOP; END $$;
}
teardown
{
	SELECT stream.xdrop('orders');
	DROP ROUTINE buy, gate, in_sql, in_loop, delivered, taken, entries, as_array, next_job, worker,
		collector, performer, with_own, from_cursor;
	DROP VIEW job;
	DROP TABLE purchase;
}

session shop
step close { BEGIN; SELECT FROM pg_advisory_xact_lock(1); }
step other { INSERT INTO purchase VALUES (9); COMMIT; }
step buy { CALL buy(2); COMMIT; }

session worker
step sql { SELECT id, p FROM in_sql() id LEFT JOIN purchase p USING (id) WHERE (SELECT gate()); }
step nested { SELECT id, p FROM in_loop() id LEFT JOIN purchase p USING (id) WHERE (SELECT gate()); }
step delivered { SELECT id, p FROM delivered() id LEFT JOIN purchase p USING (id) WHERE (SELECT gate()); }
step taken { SELECT id, p FROM taken() id LEFT JOIN purchase p USING (id) WHERE (SELECT gate()); }
step entries { SELECT id, p FROM entries() id LEFT JOIN purchase p USING (id) WHERE (SELECT gate()); }
step as_array { SELECT id, p FROM unnest(as_array()) id LEFT JOIN purchase p USING (id) WHERE (SELECT gate()); }
step collected { SELECT id, p FROM unnest(collector()) id LEFT JOIN purchase p USING (id) WHERE (SELECT gate()); }
step one_by_one { SELECT next_job(), next_job(), count(*) FROM purchase HAVING (SELECT gate()); }
step own { SELECT id, p FROM with_own() id LEFT JOIN purchase p USING (id) WHERE (SELECT gate()); }
step listed { SELECT count(*) FROM stream.xjobs('orders', 'g', 'waiting') WHERE (SELECT gate()); }
step listed_whole { SELECT count(j) FROM stream.xjobs('orders', 'g', 'waiting') j WHERE (SELECT gate()); }
step alone { SELECT * FROM in_sql() WHERE (SELECT gate()); }
step works { SELECT worker() FROM purchase WHERE (SELECT gate()); }
step performs { SELECT performer() FROM purchase WHERE (SELECT gate()); }
step open { BEGIN; DECLARE c NO SCROLL CURSOR FOR SELECT p.id FROM job LEFT JOIN purchase p USING (id); }
step fetch { SELECT id, p FROM from_cursor('c') id LEFT JOIN purchase p USING (id); COMMIT; }
step rest { TABLE job; }

permutation close sql buy rest
permutation close nested buy rest
permutation close delivered buy rest
permutation close taken buy rest
permutation close entries buy
permutation close as_array buy rest
permutation close collected buy rest
permutation close one_by_one buy rest
permutation close listed buy
permutation close listed_whole buy

# A function still gets the jobs that it has added itself.
permutation close own other rest

# A cursor's snapshot is older than that of the statement that fetches from it.
permutation close open buy fetch rest

# Nothing is joined with these jobs.
permutation close alone buy rest
permutation close works buy rest
permutation close performs buy rest
