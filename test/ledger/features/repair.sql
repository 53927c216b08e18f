-- Looking up, discarding and replacing dead jobs.  A replacement is a new job in the ledger.

CALL subscribe('repaired:parked', 'g');
CALL subscribe('repaired:moved', 'g');
SELECT xdeclare('repaired:dead');
SELECT xgroup_declare('repaired:parked', 'g', '{"max_deliveries": 2}');
SELECT xgroup_declare('repaired:moved', 'g',
	'{"max_deliveries": 2, "dead_letter": "repaired:dead"}');

CREATE TABLE repair (queue text, replaced boolean);

CREATE PROCEDURE repair_dead_jobs(queue text) LANGUAGE plpgsql AS $$
DECLARE
	j record;
	replacing boolean;
	-- Discarding a parked job counts as its acknowledgement.
	kind text = CASE queue WHEN 'repaired:parked' THEN 'done' ELSE 'cancelled' END;
BEGIN
	-- An old snapshot may not see the entry of a parked job.
	FOR j IN SELECT * FROM xjobs_range(queue, 'g', 'dead', count => upto(5))
		WHERE fields IS NOT NULL
	LOOP
		ASSERT (SELECT state FROM xjob(queue, j.id)) = 'dead', 'xjob disagrees with xjobs_range';
		replacing = random() < 0.5;
		IF replacing THEN
			PERFORM xreplace(queue, 'g', j.id, f) FROM new_jobs(queue, 1) f;
		ELSE
			ASSERT xdiscard(queue, 'g', j.id) = 1, 'xdiscard found no job';
		END IF;
		PERFORM settle(queue, 'g', kind, j.id, j.fields);
		INSERT INTO repair VALUES (queue, replacing);
	END LOOP;
END $$;

INSERT INTO action
	SELECT client, 1, format(statement, queue)
	FROM unnest('{repaired:parked,repaired:moved}'::text[]) queue, (VALUES
		('producer', 'CALL produce(%L, 20)'),
		('consumer', $$CALL consume(%L, 'g', 30, failure_rate => 0.9)$$),
		('admin', 'CALL repair_dead_jobs(%L)')) a(client, statement);

INSERT INTO audit
	SELECT format($$SELECT settle(%1$L, 'g', 'dead', id, fields)
		FROM xjobs_range(%1$L, 'g', 'dead')$$, queue)
	FROM unnest('{repaired:parked,repaired:moved}'::text[]) queue;

CREATE VIEW covered.dead_jobs_are_discarded_and_replaced AS
	SELECT FROM repair HAVING count(DISTINCT replaced) = 2;
