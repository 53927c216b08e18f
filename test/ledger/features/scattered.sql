-- With delete_acked, groups that finish the same jobs in different orders leave empty rows between
-- the evicted ones that are still needed, in the shared cache too.

CALL subscribe('scattered', 'ranked');
CALL subscribe('scattered', 'fair');
SELECT xdeclare('scattered', '{"delete_acked": true}');
SELECT xgroup_declare('scattered', 'ranked', '{"priority_key": "size"}');
SELECT xgroup_declare('scattered', 'fair', '{"fair_key": "key"}');

INSERT INTO action VALUES
	('producer', 2, $$SELECT xadd('scattered', f)
		FROM new_jobs('scattered', batch('scattered', 20, 200), upto(50)) f$$),
	('consumer', 1, $$SELECT settle('scattered', 'ranked', 'done', id, fields)
		FROM generate_series(1, 5) n, xconsume('scattered', 'ranked', me(), count => n)$$),
	('consumer', 1, $$CALL consume('scattered', 'fair', 30)$$);
