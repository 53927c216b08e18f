-- A cap trims through the evicted gaps of a backlog that urgent jobs overtake.  Views and
-- checkpoints recount the lag in steps, beside producers and consumers.

CALL subscribe('overtaken', 'g', 'once or missed');
SELECT xgroup_declare('overtaken', 'g', '{"priority_key": "size"}');

CREATE PROCEDURE add_alternating(count int) LANGUAGE sql AS $$
	SELECT xadd_many('overtaken', array_agg(f), maxlen => 600)
	FROM generate_series(1, count) n, new_jobs('overtaken', 1, 1 + n % 2) f
$$;
CALL add_alternating(600);

CREATE PROCEDURE recount_overtaken() LANGUAGE plpgsql AS $$
BEGIN
	PERFORM xinfo_groups('overtaken');
	ASSERT NOT EXISTS (SELECT FROM xcheck('overtaken')), 'a lag is wrong after a recount';
END $$;

INSERT INTO action VALUES
	('producer', 1, 'CALL add_alternating(upto(150))', 'transaction'),
	('consumer', 1, $$SELECT settle('overtaken', 'g', 'done', id, fields)
		FROM xconsume('overtaken', 'g', me(), upto(40))$$, 'transaction'),
	('admin', 1, 'CALL recount_overtaken()', 'autocommit');
