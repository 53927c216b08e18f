-- The monitoring views, under load.

-- Lateness counts from the start of the session at the earliest, as the server may have been down,
-- and from the end of a fence.  Each limit allows ten seconds for a worker that gets no CPU.
CREATE PROCEDURE assert_nothing_overdue() LANGUAGE plpgsql AS $$
DECLARE
	available interval = (SELECT now() - least(now(), greatest(backend_start, ended))
		FROM pg_stat_get_activity(pg_backend_pid()), outage);
BEGIN
	ASSERT NOT EXISTS (
		SELECT FROM stream.overdue WHERE entries > 0 AND least(since, available) > interval '20 s'),
		'a delayed entry is more than 20 s overdue';
	ASSERT NOT EXISTS (
		SELECT FROM stream.tasks
		WHERE database = current_database() AND late > interval '30 s' AND available > interval '30 s'),
		(SELECT format('a background task is stuck: %s', jsonb_agg(t)) FROM stream.tasks t);
END $$;

CREATE PROCEDURE read_views() LANGUAGE plpgsql AS $$
DECLARE
	v regclass;
BEGIN
	FOR v IN SELECT oid FROM pg_class WHERE relnamespace = 'stream'::regnamespace AND relkind = 'v'
	LOOP
		EXECUTE format('SELECT count(v) FROM %s v', v);
	END LOOP;
	ASSERT NOT EXISTS (SELECT queue FROM subscription
		WHERE queue NOT IN ('renamed', 'inbox', 'moved', 'exported')
		EXCEPT SELECT stream::text FROM stream.streams), 'stream.streams omits a stream';
END $$;

INSERT INTO action VALUES
	('admin', 1, 'CALL assert_nothing_overdue()'),
	('admin', 1, 'CALL read_views()');

CREATE VIEW covered.checkpoints AS SELECT FROM stream.folds WHERE last_round IS NOT NULL;

CREATE VIEW drained.background_tasks_succeed AS
	SELECT * FROM stream.tasks WHERE database = current_database() AND state = 'failing';

CREATE VIEW drained.checkpoints_succeed AS SELECT * FROM stream.folds WHERE error IS NOT NULL;
