-- Tickets that are numbered by counting the earlier ones.  SERIALIZABLE must give no number twice.

CREATE FOREIGN TABLE tickets (id streamid, n bigint) SERVER stream;

-- The pause lets another clerk count before this one appends.
CREATE PROCEDURE issue_ticket() LANGUAGE plpgsql AS $$
DECLARE
	issued bigint;
BEGIN
	IF current_setting('transaction_isolation') <> 'serializable' THEN
		RETURN;
	END IF;
	issued := CASE upto(4)
		WHEN 1 THEN xlen('tickets')
		WHEN 2 THEN (SELECT count(*) FROM tickets)
		WHEN 3 THEN (SELECT count(fields->>'n') FROM xrange('tickets'))
		ELSE (SELECT n FROM tickets ORDER BY id DESC LIMIT 1) END;
	PERFORM pg_sleep(random() / 20);
	INSERT INTO tickets (n) VALUES (coalesce(issued, 0) + 1);
END $$;

INSERT INTO client VALUES ('clerk', 'produce', 2, 40);
INSERT INTO action VALUES ('clerk', 1, 'CALL issue_ticket()', 'transaction');

CREATE VIEW covered.tickets_are_issued AS SELECT FROM tickets WHERE n = 3;

CREATE VIEW checks.tickets_are_numbered_in_order AS
	SELECT * FROM (SELECT n, row_number() OVER (ORDER BY id) AS expected FROM tickets) t
	WHERE n <> expected;
