-- Running, cancelling and correcting jobs that are waiting or retrying.  They concern the group
-- "g" only: "bystander" must get every original job, and no correction.

CALL subscribe('mended', 'g');
CALL subscribe('mended', 'bystander');
SELECT xgroup_declare('mended', 'g', '{"backoff": ["200ms"]}');
SELECT xgroup_declare('mended', 'bystander', '{"fair_key": "key", "max_active_per_key": 3}');

-- Never reached, but every replacement records its headroom.
SELECT xdeclare('mended', '{"maxlen": 100000000}');

CREATE TABLE mending (kind text);

CREATE PROCEDURE mend(state text) LANGUAGE plpgsql AS $$
DECLARE
	j record;
	f streamfields;
	kind text = ('{run,cancel,undo,replace}'::text[])[upto(4)];
BEGIN
	SELECT * INTO j FROM xjobs('mended', 'g', state) WHERE fields IS NOT NULL
	OFFSET upto(5) - 1 LIMIT 1;
	IF NOT FOUND OR NOT may_cancel('mended') THEN
		RETURN;
	ELSIF kind = 'run' THEN
		PERFORM xrun('mended', 'g', j.id) WHERE runnable('mended', j.id);
	ELSIF kind = 'undo' THEN
		IF xcancel('mended', 'g', j.id) = 1 THEN
			ASSERT xrun('mended', 'g', j.id) = 1, 'xrun missed a cancelled job';
		END IF;
	ELSIF kind = 'cancel' THEN
		IF xcancel('mended', 'g', j.id) = 0 THEN
			RETURN;
		END IF;
		PERFORM settle('mended', 'g', 'cancelled', j.id, j.fields);
	ELSE
		f = new_jobs('mended', 1);
		PERFORM settle('mended', 'bystander', 'cancelled', xreplace('mended', 'g', j.id, f), f);
		PERFORM settle('mended', 'g', 'cancelled', j.id, j.fields);
	END IF;
	INSERT INTO mending VALUES (kind);
END $$;

-- Moves the newest jobs ahead in both groups, and withdraws a new one from both.
CREATE PROCEDURE mend_everywhere() LANGUAGE plpgsql AS $$
DECLARE
	f streamfields = new_jobs('mended', 1);
	added streamid;
BEGIN
	PERFORM xrun('mended', 'g', array_agg(id), all_groups => true)
	FROM xrevrange('mended', count => upto(20)) WHERE runnable('mended', id);
	added = xadd('mended', f);
	ASSERT xcancel('mended', 'g', added, all_groups => true) = 1, 'xcancel missed a new job';
	PERFORM settle('mended', grp, 'cancelled', added, f) FROM unnest('{g,bystander}'::text[]) grp;
	INSERT INTO mending VALUES ('everywhere');
END $$;

-- No repair moves the last_delivered_id of "idle", which is never read, or changes its counters.
SELECT xdeclare('mended:idle', '{"delete_acked": true}');
SELECT xgroup_declare('mended:idle', grp) FROM unnest('{g,idle}'::text[]) grp;

CREATE PROCEDURE mend_beside_idle() LANGUAGE plpgsql AS $$
DECLARE
	added streamid[] = ARRAY(
		SELECT xadd('mended:idle', fields('n', n)) FROM generate_series(1, upto(30)) n);
BEGIN
	PERFORM xcancel('mended:idle', 'g', xreplace('mended:idle', 'g', added[1], fields('n', 0)));
	PERFORM xcancel('mended:idle', 'g', added, all_groups => true);
	INSERT INTO mending VALUES ('idle');
END $$;

CREATE VIEW checks.repairs_move_no_cursor AS
	SELECT * FROM xinfo_groups('mended:idle')
	WHERE last_delivered_id <> '0-0' OR delivered > 0 OR lag > 0 OR pending > 0;

-- A job that is dead in several groups is replaced in all, so each runs only the replacement.
CALL subscribe('mended:dead', 'parks');
CALL subscribe('mended:dead', 'moves');
CALL subscribe('mended:dead', 'g');
SELECT xdeclare('mended:dead:letters');
SELECT xgroup_declare('mended:dead', 'moves',
	'{"max_deliveries": 1, "dead_letter": "mended:dead:letters"}');

-- Every other job dies in each group.
CREATE PROCEDURE finish_or_die(queue text, grp text) LANGUAGE plpgsql AS $$
DECLARE
	e record;
BEGIN
	FOR e IN SELECT * FROM xreadgroup(queue, grp, me(), count => 30) LOOP
		IF (e.fields->>'job')::bigint % 2 = 0 THEN
			PERFORM xnack(queue, grp, 'FATAL', e.id);
		ELSE
			PERFORM xack(queue, grp, settle(queue, grp, 'done', e.id, e.fields));
		END IF;
	END LOOP;
END $$;

CREATE PROCEDURE replace_dead() LANGUAGE plpgsql AS $$
DECLARE
	j record;
BEGIN
	SELECT * INTO j FROM xjobs('mended:dead', 'g', 'dead') d
	WHERE (SELECT count(*) FROM xjob('mended:dead', d.id) WHERE state = 'dead') = 3
		AND NOT EXISTS (SELECT FROM xpending('mended:dead', 'moves', d.id, d.id))
	LIMIT 1;
	IF FOUND THEN
		PERFORM xreplace('mended:dead', 'g', j.id, new_jobs('mended:dead', 1), all_groups => true);
		-- A group counts a discarded parked job as acknowledged.
		PERFORM settle(queue, grp, CASE grp WHEN 'moves' THEN 'cancelled' ELSE 'done' END, j.id,
			j.fields)
		FROM subscription WHERE queue = 'mended:dead';
		INSERT INTO mending VALUES ('dead');
	END IF;
END $$;

-- A dead job whose entry is gone is redriven for both groups.  It dies again, and is then dead only
-- once in each.
CALL subscribe('mended:gone', 'g');
CALL subscribe('mended:gone', 'h');
SELECT xdeclare('mended:gone:' || grp), xgroup_declare('mended:gone', grp,
	jsonb_build_object('max_deliveries', 1, 'dead_letter', 'mended:gone:' || grp))
FROM unnest('{g,h}'::text[]) grp;

CREATE PROCEDURE redrive_gone() LANGUAGE plpgsql AS $$
DECLARE
	ids streamid[] = ARRAY(
		SELECT (fields->>'dead-id')::streamid FROM xrange('mended:gone:g')
		INTERSECT SELECT (fields->>'dead-id')::streamid FROM xrange('mended:gone:h') LIMIT 3);
BEGIN
	PERFORM xdel('mended:gone', ids);
	IF xredrive('mended:gone', 'g', ids, all_groups => true) > 0 THEN
		INSERT INTO mending VALUES ('gone');
	END IF;
END $$;

INSERT INTO audit VALUES ($$
	SELECT settle(queue, grp, 'dead', id, fields) FROM subscription, xjobs(queue, grp, 'dead')
	WHERE queue IN ('mended:dead', 'mended:gone')$$);

-- A minute never has more than the running total.
CREATE PROCEDURE check_throughput() LANGUAGE plpgsql AS $$
DECLARE
	recent numeric = (SELECT sum(finished) FROM throughput WHERE stream = 'mended' AND grp = 'g');
BEGIN
	ASSERT coalesce(recent, 0) <= (SELECT finished FROM progress
		WHERE stream = 'mended' AND grp = 'g'),
		'stream.throughput exceeds stream.progress';
	PERFORM error_cause(error) FROM xfailures('mended', 'g');
END $$;

-- 55000: a consumer has taken the job first.
INSERT INTO action VALUES
	('producer', 2, $$CALL produce('mended', 20)$$, 'transaction', '{}'),
	('consumer', 1, $$CALL consume('mended', 'g', 30, failure_rate => 0.5)$$, 'transaction', '{}'),
	('consumer', 1, $$CALL consume('mended', 'bystander', 30)$$, 'transaction', '{}'),
	('admin', 2, $$CALL mend('waiting')$$, 'transaction', '{55000}'),
	('admin', 2, $$CALL mend('retrying')$$, 'transaction', '{55000}'),
	('admin', 1, 'CALL mend_everywhere()', 'transaction', '{}'),
	('admin', 1, 'CALL mend_beside_idle()', 'transaction', '{}'),
	('producer', 1, $$CALL produce('mended:dead', 4)$$, 'transaction', '{}'),
	('consumer', 1, $$CALL finish_or_die('mended:dead', 'g')$$, 'transaction', '{}'),
	('consumer', 1, $$CALL finish_or_die('mended:dead', 'moves')$$, 'transaction', '{}'),
	('consumer', 1, $$CALL finish_or_die('mended:dead', 'parks')$$, 'transaction', '{}'),
	('admin', 1, 'CALL replace_dead()', 'transaction', '{55000}'),
	('producer', 1, $$CALL produce('mended:gone', 4)$$, 'transaction', '{}'),
	('consumer', 1, $$CALL finish_or_die('mended:gone', 'g')$$, 'transaction', '{}'),
	('consumer', 1, $$CALL finish_or_die('mended:gone', 'h')$$, 'transaction', '{}'),
	('admin', 1, 'CALL redrive_gone()', 'transaction', '{}'),
	('admin', 1, 'CALL check_throughput()', 'autocommit', '{}');

CREATE VIEW covered.jobs_are_run_cancelled_and_corrected AS
	SELECT FROM mending HAVING count(DISTINCT kind) = 8;
