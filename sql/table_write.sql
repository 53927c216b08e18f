-- A stream as a foreign table: INSERT, DELETE, TRUNCATE, privileges, xcapture
\set VERBOSITY terse
SET search_path = public, stream;
SET timezone = 'UTC';
SET datestyle = 'ISO, MDY';
CREATE FOREIGN TABLE orders(id streamid, at timestamptz, customer text, amount numeric, paid date, f streamfields) SERVER stream;
SELECT count(*) FROM orders;
SELECT xexists('orders');
INSERT INTO orders(id, customer, amount, paid) VALUES ('1-0', 'Ada', 12.50, '2026-12-01'), ('1-1', 'Bob', NULL, NULL) RETURNING *;
INSERT INTO orders(at, customer) VALUES ('2026-12-01 12:00', 'Eve') RETURNING id, at;
INSERT INTO orders(customer) VALUES ('Zoe') RETURNING id > '1796126400000-0' AS later, at = id AS same, customer;
INSERT INTO orders(id, customer) VALUES ('1-0', 'late');
INSERT INTO orders DEFAULT VALUES;
INSERT INTO orders(customer) VALUES (NULL);
-- all fields at once; a column says more than they
INSERT INTO orders(f, amount) VALUES ('{"customer": "Kim", "amount": 1, "note": "x"}', 2), ('{"note": "y"}', NULL);
SELECT customer, amount, f FROM orders ORDER BY id DESC LIMIT 2;
-- dates are written so that every session reads them alike
SET datestyle = 'German';
SET intervalstyle = 'sql_standard';
SET extra_float_digits = 0;
INSERT INTO orders(customer, paid) VALUES ('Max', '31.12.2026');
SELECT paid, f, fields('t', timestamptz '2026-12-31 00:00+00', 'i', interval '1 day 2 h', 'f', 0.1::float8 + 0.2) FROM orders ORDER BY id DESC LIMIT 1;
SET datestyle = 'ISO, MDY';
RESET intervalstyle;
RESET extra_float_digits;
COPY orders(customer, amount) FROM stdin;
copied	1
copied	2
\.
SELECT count(*), sum(amount) FROM orders WHERE customer = 'copied';
COPY (SELECT customer, amount FROM orders WHERE customer = 'copied') TO stdout;
COPY orders TO stdout;

-- constraints and defaults hold for what goes through the table
CREATE FOREIGN TABLE strict(id streamid NOT NULL, customer text NOT NULL DEFAULT 'nobody', amount numeric CHECK (amount > 0),
	twice numeric GENERATED ALWAYS AS (amount * 2) STORED) SERVER stream OPTIONS (stream 'orders');
INSERT INTO strict(amount) VALUES (5) RETURNING customer, twice;
INSERT INTO strict(amount) VALUES (-5);
INSERT INTO strict(customer, amount) VALUES (NULL, 5);
SELECT count(*) FROM strict WHERE twice IS NOT NULL;
CREATE VIEW cheap AS SELECT id, customer, amount FROM orders WHERE amount < 10 WITH CHECK OPTION;
INSERT INTO cheap(customer, amount) VALUES ('view', 9) RETURNING id IS NOT NULL AS has_id;
INSERT INTO cheap(customer, amount) VALUES ('view', 10);
SELECT count(*) FROM orders WHERE customer = 'view';

-- triggers see the id
CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
	RAISE NOTICE '% %: old %, new %, has id %', TG_WHEN, TG_OP, OLD.customer, NEW.customer, coalesce(NEW.id, OLD.id) IS NOT NULL;
	RETURN coalesce(NEW, OLD);
END $$;
CREATE TRIGGER before BEFORE INSERT OR DELETE ON orders FOR EACH ROW EXECUTE FUNCTION note();
CREATE TRIGGER after AFTER INSERT OR DELETE ON orders FOR EACH ROW EXECUTE FUNCTION note();
INSERT INTO orders(customer) VALUES ('trigger');
DELETE FROM orders WHERE customer = 'trigger';
DROP TRIGGER before ON orders;
DROP TRIGGER after ON orders;

-- what a statement does, it does not see
BEGIN;
TRUNCATE orders;
SELECT count(*) FROM orders;
INSERT INTO orders(customer, amount) SELECT 'c' || n % 10, n FROM generate_series(1, 1000) n;
INSERT INTO orders(customer, amount) SELECT customer, amount FROM orders;
SELECT count(*) FROM orders;
WITH i AS (INSERT INTO orders(customer) VALUES ('new') RETURNING id), d AS (DELETE FROM orders WHERE amount <= 500 RETURNING id)
SELECT (SELECT count(*) FROM i), (SELECT count(*) FROM d), (SELECT count(*) FROM orders), (SELECT count(*) FROM orders WHERE amount > 0);
SELECT count(*) FROM orders;
-- of equal orders only the first stays, however that is planned
SET LOCAL enable_hashjoin = off;
SET LOCAL enable_mergejoin = off;
SET LOCAL enable_material = off;
DELETE FROM orders a USING orders b WHERE a.customer = b.customer AND a.id > b.id;
SELECT count(*), count(DISTINCT customer) FROM orders;
ROLLBACK;

-- DELETE: a range goes at once, the rest row by row
SELECT count(xadd('log', fields('n', n), id => (n || '-0')::streamid)) FROM generate_series(1, 3000) n;
CREATE FOREIGN TABLE log(id streamid, at timestamptz, n int) SERVER stream;
EXPLAIN (COSTS OFF) DELETE FROM log WHERE at < '1970-01-01 00:00:01';
EXPLAIN (COSTS OFF) DELETE FROM log WHERE n = 5;
BEGIN;
DELETE FROM log WHERE at < '1970-01-01 00:00:01';
DELETE FROM log WHERE id BETWEEN '1001-0' AND '2500-0';
DELETE FROM log WHERE id IN ('1-0', '2501-0', '2501-0');
DELETE FROM log WHERE n = 2502 RETURNING *;
DELETE FROM log WHERE n = 2502;
SELECT count(*), min(n) FROM log;
WITH d AS (DELETE FROM log WHERE id < '2600-0') SELECT count(*) FROM log;
SAVEPOINT s;
DELETE FROM log;
SELECT count(*) FROM log;
INSERT INTO log(n) VALUES (1);
SELECT count(*) FROM log;
ROLLBACK TO s;
SELECT count(*), min(n) FROM log;
ROLLBACK;
SELECT count(*), min(n) FROM log;
DELETE FROM log WHERE false;
DELETE FROM log WHERE id < NULL;
DELETE FROM log WHERE at < '1970-01-01 00:00:01.0005';
SELECT min(id), xlen('log') FROM log;
CREATE FOREIGN TABLE no_id(n int) SERVER stream OPTIONS (stream 'log');
DELETE FROM no_id WHERE n = 2000;
DELETE FROM no_id;
DROP FOREIGN TABLE no_id;

-- what entries cannot do
INSERT INTO log(n) VALUES (1);
UPDATE log SET n = 2;
INSERT INTO log(id, n) VALUES ('1-0', 1) ON CONFLICT (id) DO NOTHING;

-- the user needs the table's privileges, the owner those of the stream
CREATE ROLE regress_owner;
CREATE ROLE regress_analyst;
GRANT USAGE ON SCHEMA stream TO regress_owner, regress_analyst;
GRANT CREATE ON SCHEMA public TO regress_owner, regress_analyst;
SET ROLE regress_analyst;
SELECT n FROM log;
CREATE FOREIGN TABLE steal(n int) SERVER stream OPTIONS (stream 'log');
SELECT * FROM steal;
SELECT count(*) FROM steal;
INSERT INTO steal VALUES (1);
DELETE FROM steal;
TRUNCATE steal;
ANALYZE steal;
IMPORT FOREIGN SCHEMA streams LIMIT TO (log) FROM SERVER stream INTO public;
DROP FOREIGN TABLE steal;
RESET ROLE;
GRANT SELECT (n) ON log TO regress_analyst;
GRANT INSERT ON log TO regress_analyst;
SET ROLE regress_analyst;
SELECT max(n) FROM log;
SELECT id FROM log;
INSERT INTO log(n) VALUES (2);
DELETE FROM log;
SELECT count(*) FROM xrange('log');
RESET ROLE;
ALTER FOREIGN TABLE log OWNER TO regress_owner;
SELECT n FROM log;
SELECT xgrant('log', 'SELECT', 'regress_owner');
SELECT max(n) FROM log;
INSERT INTO log(n) VALUES (3);
-- conditions go through a view that is a barrier
CREATE VIEW barrier WITH (security_barrier) AS SELECT * FROM log WHERE n < 3;
EXPLAIN (COSTS OFF) SELECT n FROM barrier WHERE id > '5-0' AND at < now();

-- nobody is told of streams that he may not read
SELECT xgroup_create('log', 'g', '0');
SET ROLE regress_analyst;
CREATE FOREIGN TABLE steal(id streamid, n int) SERVER stream OPTIONS (stream 'log');
EXPLAIN SELECT * FROM steal;
DROP FOREIGN TABLE steal;
RESET ROLE;
-- a view that hides rows tells nothing of their values, and does not fail for them
SELECT xadd('tenants', '{"tenant": "regress_owner", "amount": "secret"}', '1-0'), xadd('tenants', '{"tenant": "regress_analyst", "amount": 5}', '2-0');
CREATE FOREIGN TABLE tenants(tenant text, amount int) SERVER stream;
CREATE VIEW mine WITH (security_barrier) AS SELECT * FROM tenants WHERE tenant = current_user;
GRANT SELECT ON mine TO regress_analyst;
SET ROLE regress_analyst;
SELECT * FROM mine;
SELECT * FROM mine WHERE amount < 10;
RESET ROLE;
SELECT tenant FROM tenants WHERE amount > 3;
DROP VIEW mine;
DROP FOREIGN TABLE tenants;
SELECT xdrop('tenants');

-- partitions with columns in another order, and their bounds
CREATE TABLE parted(id streamid, k int, v text) PARTITION BY LIST (k);
CREATE FOREIGN TABLE parted_1 PARTITION OF parted FOR VALUES IN (1) SERVER stream;
CREATE FOREIGN TABLE parted_2(v text, k int, id streamid) SERVER stream;
ALTER TABLE parted ATTACH PARTITION parted_2 FOR VALUES IN (2);
CREATE TABLE parted_3 PARTITION OF parted FOR VALUES IN (3);
INSERT INTO parted(k, v) SELECT n % 3 + 1, n FROM generate_series(1, 9) n;
SELECT tableoid::regclass, count(*) FROM parted GROUP BY 1 ORDER BY 1;
DELETE FROM parted WHERE v = '7';
DELETE FROM parted WHERE v > '7' RETURNING k, v, id IS NULL AS heap;
UPDATE parted SET v = 'x' RETURNING *;
UPDATE parted SET v = 'x' WHERE k = 3;
INSERT INTO parted_1(k, v) VALUES (7, 'bad');
SELECT count(*) FROM parted;
DELETE FROM parted;
SELECT count(*) FROM parted;
DROP TABLE parted;
-- of two columns of a type the first is the entry's
CREATE FOREIGN TABLE answers(id streamid, reply_to streamid, txt text) SERVER stream;
INSERT INTO answers(txt) VALUES ('question');
INSERT INTO answers(reply_to, txt) SELECT id, 'answer' FROM answers;
SELECT a.txt, q.txt AS reply_to FROM answers a JOIN answers q ON q.id = a.reply_to;
ALTER FOREIGN TABLE answers ALTER reply_to OPTIONS (entry 'id');
SELECT id IS NULL AS field, reply_to IS NULL AS entry FROM answers LIMIT 1;
ALTER FOREIGN TABLE answers ALTER id OPTIONS (entry 'id');
SELECT id FROM answers;
DROP FOREIGN TABLE answers;
SELECT xdrop('answers'), xdrop('parted_1'), xdrop('parted_2');

-- changes of a table, written with the rights of its owner
CREATE TABLE account(id int, owner text, balance numeric, since date);
CREATE TRIGGER changes AFTER INSERT OR UPDATE OR DELETE ON account FOR EACH ROW EXECUTE FUNCTION stream.xcapture('account-changes');
CREATE TRIGGER emptied AFTER TRUNCATE ON account EXECUTE FUNCTION stream.xcapture('account-changes');
GRANT ALL ON account TO regress_analyst;
SET datestyle = 'SQL, DMY';
SET ROLE regress_analyst;
INSERT INTO account VALUES (1, 'Ada', 5, '31/12/2026'), (2, 'Bob', NULL, NULL);
RESET ROLE;
SET datestyle = 'ISO, MDY';
UPDATE account SET balance = 7 WHERE id = 1;
DELETE FROM account WHERE id = 2;
ALTER TABLE account DROP owner, ADD note text;
INSERT INTO account VALUES (3, 1, NULL, 'new column');
TRUNCATE account;
BEGIN;
INSERT INTO account VALUES (4);
ROLLBACK;
SELECT fields FROM xrange('account-changes');
SET ROLE regress_analyst;
SELECT * FROM xrange('account-changes');
RESET ROLE;
CREATE TRIGGER wrong BEFORE INSERT ON account FOR EACH ROW EXECUTE FUNCTION stream.xcapture('x');
INSERT INTO account VALUES (5);
DROP TRIGGER wrong ON account;
CREATE TRIGGER wrong AFTER INSERT ON account EXECUTE FUNCTION stream.xcapture('x');
INSERT INTO account VALUES (5);
DROP TRIGGER wrong ON account;
CREATE TRIGGER wrong AFTER INSERT ON account FOR EACH ROW EXECUTE FUNCTION stream.xcapture('x', 'y');
SELECT stream.xcapture();

DROP TABLE account;
DROP VIEW barrier, cheap;
DROP FOREIGN TABLE log, orders, strict;
DROP FUNCTION note;
SELECT xdrop('log'), xdrop('orders'), xdrop('account-changes');
REVOKE ALL ON SCHEMA stream, public FROM regress_owner, regress_analyst;
DROP ROLE regress_owner, regress_analyst;
