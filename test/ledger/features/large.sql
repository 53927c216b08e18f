-- Transactions larger than stream.memory, among small producers and consumers of the same stream.

CALL subscribe('large', 'keyed');
CALL subscribe('large', 'unordered');
SELECT xgroup_declare('large', 'keyed', '{"fair_key": "key"}');
SELECT xgroup_declare('large', 'unordered', '{"in_order": false}');
SELECT xdeclare('large', '{"delete_acked": true}');

-- Only one is in the queue at a time, which bounds the time to drain.
CREATE PROCEDURE produce_large() LANGUAGE sql AS $$
	SELECT count(xadd('large', f)) FROM new_jobs('large', 340 * batch('large', 1, 100), 50000) f
$$;

INSERT INTO client VALUES ('migration', 'produce', 1, 4000), ('bulk_reader', 'consume', 1, 50);

-- A large transaction cannot be prepared.
INSERT INTO action VALUES
	('migration', 2, 'CALL produce_large()', 'autocommit', '{}'),
	('migration', 1, 'CALL produce_large()', 'transaction', '{53200}'),
	('producer', 1, $$SELECT xadd('large', f) FROM new_jobs('large', upto(3)) f$$,
		'transaction', '{}'),
	('bulk_reader', 1, $$CALL consume('large', 'keyed', 40, 0.2)$$, 'transaction', '{}'),
	('bulk_reader', 1, $$CALL consume('large', 'unordered', 40)$$, 'transaction', '{}');

CREATE VIEW covered.large_transactions_commit AS
	SELECT FROM job WHERE queue = 'large' AND size = 50000 LIMIT 1;
