-- Two-phase commit.  clients.py prepares a fifth of all transactions, and after a kill it commits
-- or rolls back the one that it finds in doubt.

CREATE VIEW covered.prepared_transactions_are_finished AS
	SELECT n_tup_del FROM pg_stat_all_tables
	WHERE relid = 'stream.prepared'::regclass AND n_tup_del > 0;

CREATE VIEW drained.no_prepared_transaction_is_left AS
	SELECT xid FROM stream.prepared
	UNION ALL SELECT xid::text::bigint FROM stream.activity WHERE state = 'prepared';
