-- stream.health, under load.

CREATE PROCEDURE assert_late_is_not_ok() LANGUAGE plpgsql AS $$
BEGIN
	ASSERT NOT EXISTS (SELECT FROM stream.health
		WHERE status = 'ok' AND age > target OR (status = 'ok') <> (reason IS NULL)),
		'a verdict contradicts its age or reason';
END $$;

INSERT INTO action VALUES ('admin', 1, 'CALL assert_late_is_not_ok()');

CREATE VIEW drained.no_job_is_due AS
	SELECT h.* FROM stream.health h JOIN stream.queues q USING (stream, grp)
	WHERE h.age IS NOT NULL AND q.waiting + q.active + q.retrying + q.delayed = 0;
