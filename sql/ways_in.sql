-- Every way into a stream needs the same privileges and enforces the same retention policy.
SET search_path = public, stream;
CREATE ROLE regress_sender;
GRANT USAGE ON SCHEMA stream TO regress_sender;
GRANT INSERT ON append TO regress_sender;

-- Tables, triggers and dead letters act as their owner.
CREATE FOREIGN TABLE target (n int) SERVER stream;
CREATE TABLE captured (n int);
CREATE TRIGGER capture AFTER INSERT ON captured FOR EACH ROW EXECUTE FUNCTION xcapture('target');
ALTER TABLE target OWNER TO regress_sender;
ALTER TABLE captured OWNER TO regress_sender;
SELECT FROM xgroup_create('source', 'g', mkstream => true);
SELECT FROM xgroup_declare('source', 'g', '{"max_deliveries": 1, "dead_letter": "target"}');
SELECT FROM xowner('source', 'regress_sender');

-- Each statement adds one entry.
CREATE TEMP TABLE ways (n serial, way text, sql text, sender text DEFAULT 'regress_sender');
INSERT INTO ways (way, sql) VALUES
	('xadd', $$SELECT xadd('target', fields('n', 1))$$),
	('xadd pairs', $$SELECT xadd('target', '*', 'n', '1')$$),
	('xadd at', $$SELECT xadd('target', clock_timestamp(), fields('n', 1))$$),
	('xadd id', $$SELECT xadd('target', $1, fields('n', 1))$$),
	('xadd iid', $$SELECT xadd('target', fields('n', 1), producer => 'p', iid => $1::text)$$),
	('xadd_many', $$SELECT xadd_many('target', ARRAY[fields('n', 1)])$$),
	('append', $$INSERT INTO append (key, fields) VALUES ('target', fields('n', 1))$$),
	('INSERT', $$INSERT INTO target VALUES (1)$$),
	('xcapture', $$INSERT INTO captured VALUES (1)$$),
	('delay', $$SELECT xadd('target', fields('n', 1), delay => '0')$$),
	('xschedule', $$SELECT xschedule('target', fields('n', 1), now())$$),
	('xschedule_many', $$SELECT xschedule_many('target', ARRAY[fields('n', 1)], now())$$),
	('dead letter', $$SELECT xadd('source', fields('n', 1));
		SELECT count(*) FROM xreadgroup('source', 'g', 'c');
		SELECT xreclaim('source', 'g', '0')$$),
	('xadd, trimming', $$SELECT xadd('target', fields('n', 1), maxlen => 1000)$$),
	('xadd_many, trimming', $$SELECT xadd_many('target', ARRAY[fields('n', 1)], maxlen => 1000)$$);
-- The superuser starts the program; the table's owner adds the entry.
INSERT INTO ways (way, sql, sender) VALUES ('COPY', $$COPY target FROM PROGRAM 'echo 1'$$, 'none');

-- The stream starts with ten entries from 1970, one per node.  NULL privileges: it is missing.
CREATE TEMP TABLE cases (n serial, name text, privileges text, policy jsonb);
INSERT INTO cases (name, privileges, policy) VALUES
	('missing', NULL, NULL),
	('no INSERT', 'SELECT, UPDATE, DELETE', '{"maxlen": null}'),
	('INSERT', 'INSERT', '{"maxlen": null}'),
	('maxlen', 'INSERT', '{"maxlen": 3}'),
	('maxlen, DELETE', 'INSERT, DELETE', '{"maxlen": 3}'),
	('maxage', 'INSERT, DELETE', '{"maxage": "1 day"}'),
	('maxbytes', 'INSERT, DELETE', '{"maxbytes": 4500}');

-- The policy and the add share a transaction, so no background worker can do the work.
CREATE TEMP TABLE outcomes (way text, way_n int, name text, case_n int, outcome text);
DO $$
DECLARE
	w ways;
	c cases;
	outcome text;
BEGIN
	FOR c IN TABLE cases LOOP
		PERFORM xdrop('target');
		IF c.privileges IS NOT NULL THEN
			PERFORM xdeclare('target', '{"node_max_entries": 1}'),
				xgrant('target', c.privileges, 'regress_sender');
			COMMIT;
			PERFORM xadd('target', to_timestamp(i), fields('old', repeat('x', 1000)))
			FROM generate_series(1, 10) i;
		END IF;
		COMMIT;
		FOR w IN TABLE ways LOOP
			BEGIN
				IF c.policy IS NOT NULL THEN
					PERFORM xdeclare('target', c.policy);
				END IF;
				PERFORM set_config('role', w.sender, true);
				EXECUTE w.sql USING now()::streamid;
				RESET ROLE;
				PERFORM add_due();
				SELECT format('%s old, %s new', count(fields->>'old'), count(fields->>'n'))
				INTO outcome FROM xrange('target');
				RAISE 'undo';
			EXCEPTION
				WHEN raise_exception THEN NULL;
				WHEN insufficient_privilege THEN outcome := 'denied';
			END;
			INSERT INTO outcomes VALUES (w.way, w.n, c.name, c.n, outcome);
			COMMIT;
		END LOOP;
	END LOOP;
END $$;
SELECT way, name, outcome, case_n FROM outcomes ORDER BY way_n \crosstabview way name outcome case_n

SELECT xdrop('target'), xdrop('source');
DROP OWNED BY regress_sender;
DROP ROLE regress_sender;
