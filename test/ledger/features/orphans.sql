-- Trims with KEEPREF overtake entries that are pending, backing off or abandoned.  The group must
-- drain all the same, keep each key in order, and count what it missed.

CALL subscribe('orphaned', 'g', 'once or missed');
SELECT xgroup_declare('orphaned', 'g',
	'{"order_key": "key", "retry": "200 ms", "backoff": ["50 ms"]}');

-- The pending ids that a trim has left without an entry.
CREATE TABLE orphan (id streamid);

INSERT INTO action VALUES
	('producer', 1, $$SELECT xadd('orphaned', f, maxlen => 60, refs => 'KEEPREF')
		FROM new_jobs('orphaned', upto(20)) f$$),
	('consumer', 2, $$CALL consume('orphaned', 'g', 10, failure_rate => 0.8)$$),
	('admin', 2, $$SELECT FROM xreadgroup('orphaned', 'g', 'gone', count => 5)$$),
	('admin', 2, $$WITH p AS (SELECT id FROM xpending('orphaned', 'g'))
		INSERT INTO orphan SELECT id FROM p WHERE id < (SELECT max(id) FROM p) AND 0 < (
			SELECT xtrim('orphaned', minid => max(id)::text::streampos, refs => 'KEEPREF')
			FROM p HAVING count(*) > 0)$$);

CREATE VIEW covered.pending_entries_are_trimmed AS SELECT FROM orphan;

CREATE VIEW checks.trims_keep_the_jobs_of_a_key_in_order AS
	SELECT * FROM (
		SELECT job, entry, lag(entry) OVER (PARTITION BY key_of(job) ORDER BY seq) previous
		FROM outcome WHERE queue = 'orphaned') o
	WHERE entry <= previous;
