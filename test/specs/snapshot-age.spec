# Which commits make a job newer than the statement whose function takes it.  The statement reads a
# table, and waits at a gate while the job commits.

setup
{
	CREATE TABLE purchase(id int);
	SELECT stream.xgroup_declare('orders', 'g');
	CREATE FUNCTION gate() RETURNS boolean RETURN pg_advisory_xact_lock_shared(1) IS NOT NULL;
	CREATE FUNCTION record(id int) RETURNS void LANGUAGE sql AS 'INSERT INTO purchase VALUES (id)';
	CREATE FUNCTION next_job() RETURNS int LANGUAGE plpgsql AS $$ DECLARE n int; BEGIN
		SELECT fields->>'id' INTO n FROM stream.xconsume('orders', 'g', 'w'); RETURN n; END $$;
}
teardown
{
	SELECT stream.xdrop('orders');
	DROP FUNCTION gate, record, next_job;
	DROP TABLE purchase;
}

session shop
step close { BEGIN; SELECT FROM pg_advisory_xact_lock(1); }
step row { INSERT INTO purchase VALUES (1); }
step job { SELECT FROM stream.xadd('orders', stream.fields('id', 1)); COMMIT; }

session other
step younger { SELECT FROM pg_current_xact_id(); }

session worker
step take { SELECT (SELECT count(*) FROM purchase), gate(), next_job(); }
step write_and_take { SELECT (SELECT count(*) FROM purchase), record(9), gate(), next_job(); }

# A younger transaction has committed first, so the job's commit leaves the snapshots' xmax alone.
permutation close row younger take job take

# A row that the statement itself has written is no reason to deny it the job.
permutation close write_and_take job
