-- The streams keep their identity through checkpoints, kills, dumps, switchovers and failovers.
-- A subscriber recognizes a stale copy by it.

SELECT xdeclare('identified');
CREATE TABLE first_identity AS SELECT stored_identity() AS bytes;

CREATE VIEW covered.streams_have_an_identity AS SELECT FROM first_identity WHERE bytes IS NOT NULL;

CREATE VIEW checks.streams_keep_their_identity AS
	SELECT bytes, stored_identity() FROM first_identity
	WHERE bytes IS DISTINCT FROM stored_identity();
