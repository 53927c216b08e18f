-- xcapture: the column list
\pset format unaligned
\pset tuples_only on
SET client_min_messages = warning;
CREATE ROLE regress_capture_columns;
CREATE SCHEMA col AUTHORIZATION regress_capture_columns;
GRANT INSERT ON stream.streams TO regress_capture_columns;
SET search_path = col, stream;
SET ROLE regress_capture_columns;

-- Each excluded column has "secret" in its name and its values.  One is part of the key, and the
-- partitions number their columns differently.
CREATE TABLE users(id int, secret_key text, email text, secret text, PRIMARY KEY (id, secret_key))
	PARTITION BY RANGE (id);
CREATE TABLE low PARTITION OF users FOR VALUES FROM (0) TO (10);
CREATE TABLE high(secret text, gone int, secret_key text NOT NULL, email text, id int NOT NULL);
ALTER TABLE high DROP gone;
CREATE TABLE capture(name, options) AS VALUES
	('col-all', $$'json', 'old'$$),
	('col-plain', $$'columns=id,email'$$),
	('col-json', $$'columns=id,email', 'json'$$),
	('col-old', $$'old', 'columns=id,email'$$),
	('col-both', $$'json', 'columns=email,id', 'old'$$);
DO $$
DECLARE
	c capture;
BEGIN
	FOR c IN TABLE capture LOOP
		EXECUTE format('CREATE TRIGGER %1$I AFTER INSERT OR UPDATE OR DELETE ON users FOR EACH ROW
				EXECUTE FUNCTION xcapture(%1$L, %2$s);
			CREATE TRIGGER "%1$s-truncate" AFTER TRUNCATE ON users
				EXECUTE FUNCTION xcapture(%1$L, %2$s)', c.name, c.options);
	END LOOP;
END $$;
ALTER TABLE users ATTACH PARTITION high FOR VALUES FROM (10) TO (20);

INSERT INTO users VALUES (1, 'secret 1', 'a@x', 'secret 2');
UPDATE users SET email = 'b@x', secret = 'secret 3';
UPDATE users SET id = 2;
UPDATE users SET secret_key = 'secret 4';
ALTER TABLE users ADD secret_later text DEFAULT 'secret 5';
UPDATE users SET id = 11;
INSERT INTO users VALUES (11, 'secret 4') ON CONFLICT (id, secret_key) DO UPDATE SET email = NULL;
MERGE INTO users USING (SELECT) s ON true WHEN MATCHED THEN UPDATE SET id = 12;
DELETE FROM users;
COPY users FROM stdin (FORMAT csv);
3,secret 6,c@x,secret 7,secret 8
\.
-- The entry of a nested change waits for the outer statement.
CREATE FUNCTION renumber() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
	UPDATE users SET id = id + 1 WHERE id = NEW.id;
	RETURN NULL;
END $$;
CREATE TRIGGER a AFTER INSERT ON users FOR EACH ROW EXECUTE FUNCTION renumber();
INSERT INTO users VALUES (13, 'secret 9', 'd@x', 'secret 10');
TRUNCATE users;

SELECT name, count(*), count(*) FILTER (WHERE fields::text[]::text ~ 'secret') AS with_secrets
FROM capture, xrange(name) GROUP BY 1 ORDER BY 1;
SELECT fields FROM xrange('col-old');
SELECT count(*) AS otherwise_equal
FROM xrange('col-all') WITH ORDINALITY a JOIN xrange('col-both') WITH ORDINALITY b USING (ordinality)
WHERE unpack_json(b.fields)::text =
	regexp_replace(unpack_json(a.fields)::text, ', "\w*secret\w*": "secret \d+"', '', 'g');

-- Names are identifiers.  An excluded column may have a reserved name, and a listed one may be
-- virtual.
SELECT CASE WHEN current_setting('server_version_num')::int >= 180000
	THEN 'VIRTUAL' ELSE 'STORED' END AS kind \gset
CREATE TABLE odd(id int, "ID" text, "a, ""B""" text, tg_schema text, tg_op text,
	twice int GENERATED ALWAYS AS (id * 2) :kind, thrice int GENERATED ALWAYS AS (id * 3) :kind);
CREATE TRIGGER changes AFTER INSERT ON odd FOR EACH ROW
	EXECUTE FUNCTION xcapture('col-odd', 'columns= ID , "a, ""B""",twice');
INSERT INTO odd VALUES (1, 'secret', 'shown', 'secret', 'secret');

-- Writes fail while a listed column is renamed or dropped.
ALTER TABLE odd RENAME twice TO doubled;
INSERT INTO odd VALUES (2);
\echo :LAST_ERROR_SQLSTATE
CREATE OR REPLACE TRIGGER changes AFTER INSERT ON odd FOR EACH ROW
	EXECUTE FUNCTION xcapture('col-odd', 'columns=doubled');
INSERT INTO odd VALUES (3);
ALTER TABLE odd DROP doubled;
INSERT INTO odd VALUES (4);

-- A dump of that trigger restores, and still captures nothing.
SET check_function_bodies = off;
CREATE OR REPLACE TRIGGER changes AFTER INSERT ON odd FOR EACH ROW
	EXECUTE FUNCTION xcapture('col-odd', 'columns=doubled');
INSERT INTO odd VALUES (5);
RESET check_function_bodies;
SELECT fields FROM xrange('col-odd');

-- Mistakes are refused when the trigger is created.
CREATE FUNCTION refusal(options text[]) RETURNS text LANGUAGE plpgsql AS $$
BEGIN
	EXECUTE format('CREATE TRIGGER x AFTER INSERT ON odd FOR EACH ROW
		EXECUTE FUNCTION xcapture(x, %s)', string_agg(quote_literal(o), ',')) FROM unnest(options) o;
	RETURN 'accepted';
EXCEPTION WHEN others THEN
	RETURN sqlstate || ' ' || sqlerrm;
END $$;
SELECT list, refusal(ARRAY['columns=' || list]) FROM unnest(ARRAY['', ' ', 'id,', 'id thrice', '"id',
	'id,nope', '"Id"', '*', 'ctid', '"........pg.dropped.6........"', 'id,ID', 'tg_op']) list;
SELECT refusal('{columns=id, columns=thrice}');
SELECT refusal('{columns=id, thrice}');

-- The first argument names the stream.  Only a restore accepts a list there.
CREATE TABLE pair(a int, b int);
CREATE TRIGGER q AFTER INSERT ON pair FOR EACH ROW EXECUTE FUNCTION xcapture('columns=a', 'old');
SET check_function_bodies = off;
CREATE TRIGGER p AFTER INSERT ON pair FOR EACH ROW EXECUTE FUNCTION xcapture('columns=a');
RESET check_function_bodies;
INSERT INTO pair VALUES (1, 2);
SELECT fields FROM xrange('columns=a');

RESET ROLE;
SELECT count(xdrop(stream)) FROM streams WHERE owner = 'regress_capture_columns'::regrole;
DROP OWNED BY regress_capture_columns CASCADE;
DROP ROLE regress_capture_columns;
