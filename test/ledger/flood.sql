-- A stream that fills the memory while ledger.pl keeps a transaction open on it.  It has a round of
-- its own, in which only this stream may fail for lack of memory.

CALL subscribe('flood', 'g');
SELECT xdeclare('flood', '{"delete_acked": true}'), xowner('flood', 'flooder');

INSERT INTO client VALUES ('flooder', 'produce', 1, 10);
INSERT INTO action VALUES
	('flooder', 1, $$SELECT xadd('flood', f) FROM new_jobs('flood', upto(5), upto(50000)) f$$,
		'transaction', '{53200}'),
	('consumer', 1, $$CALL consume('flood', 'g', 50)$$, 'transaction', '{}');
