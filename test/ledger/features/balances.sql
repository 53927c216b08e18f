-- Running balances, kept by workers that are one statement.  Each job must see its own posting, and
-- the balance that the account's previous job wrote.

CALL subscribe('postings', 'g');
SELECT xgroup_declare('postings', 'g', '{"order_key": "account"}');
SELECT xdeclare('postings', '{"delete_acked": true}');

CREATE TABLE posting (job bigint PRIMARY KEY, account int, amount int);
CREATE TABLE balance (
	account int, seq bigserial, job bigint, balance bigint, entry streamid, blocking boolean,
	PRIMARY KEY (account, seq)
);

CREATE PROCEDURE post() LANGUAGE sql AS $$
	WITH f AS MATERIALIZED (
		SELECT f, (f->>'job')::bigint AS job FROM new_jobs('postings', batch('postings', 3, 10)) f),
	p AS (INSERT INTO posting SELECT job, job % 3, upto(100) FROM f)
	SELECT xadd('postings',
		fields('job', job, 'account', job % 3, 'size', f->>'size', 'payload', f->>'payload'))
	FROM f
$$;

-- The pause lets other workers commit between the statement's snapshot and its read.
CREATE PROCEDURE book(pause float, block interval) LANGUAGE sql AS $$
	INSERT INTO balance (account, job, balance, entry, blocking)
	SELECT account, job, amount + coalesce(
			(SELECT balance FROM balance b WHERE b.account = p.account ORDER BY seq DESC LIMIT 1), 0),
		settle('postings', 'g', 'done', id, fields), block IS NOT NULL
	FROM xconsume('postings', 'g', me(), 2, block) JOIN posting p ON job = (fields->>'job')::bigint
	WHERE (SELECT pg_sleep(pause)) IS NOT NULL
$$;

INSERT INTO client VALUES ('teller', 'produce', 1, 60), ('bookkeeper', 'consume', 3, 20);
INSERT INTO action VALUES
	('teller', 1, 'CALL post()', 'transaction'),
	('bookkeeper', 2, 'CALL book(random() / 20, NULL)', 'transaction'),
	('bookkeeper', 1, $$CALL book(0, '100 ms')$$, 'autocommit');

CREATE VIEW covered.balances_are_kept_with_and_without_block AS
	SELECT FROM balance HAVING count(DISTINCT blocking) = 2;

CREATE VIEW checks.running_balances_are_exact AS
	SELECT * FROM (
		SELECT job, balance, sum(amount) OVER (PARTITION BY p.account ORDER BY entry) AS expected
		FROM posting p LEFT JOIN balance USING (job)) b
	WHERE balance IS DISTINCT FROM expected;
