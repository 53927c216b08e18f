-- Calls in the forms of 0.1.0, also stored in a view, which the dump must restore.

CALL subscribe('legacy', 'g');

CREATE VIEW legacy_view AS
	SELECT count(*), stream.max(id) FROM xrange('legacy')
	WHERE id OPERATOR(stream.>) '0-0'::streamid AND fields ? 'job'
		AND fields OPERATOR(stream.->>) 'size'::text = '20';

INSERT INTO action VALUES
	-- refs comes before trim_limit.
	('producer', 1, $$SELECT xadd_many('legacy', array(SELECT new_jobs('legacy', upto(10))),
		NULL, true, 100, NULL, false, 'ACKED'::text)$$),
	('producer', 1, $$SELECT xadd_0_1('legacy', f) FROM new_jobs('legacy', upto(5)) f$$),
	('consumer', 1, $$CALL consume('legacy', 'g', 50)$$),
	('admin', 1, $$SELECT xnack_0_1('legacy', 'g', 'SILENT', id)
		FROM xreadgroup('legacy', 'g', me(), count => 3)$$),
	('admin', 1, 'SELECT * FROM legacy_view, groups_rows()');

CREATE VIEW checks.legacy_operators_find_every_entry AS
	SELECT * FROM legacy_view WHERE count <> xlen('legacy');
