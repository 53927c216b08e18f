-- xcapture: privileges, keys and partitions
\pset format unaligned
CREATE SCHEMA cdc;
SET search_path = cdc, stream;
CREATE ROLE regress_cdc_owner;
CREATE ROLE regress_cdc_app;
GRANT ALL ON SCHEMA cdc TO PUBLIC;
GRANT INSERT ON streams TO regress_cdc_owner;
SET ROLE regress_cdc_owner;
CREATE TABLE seat(hall text, n int, code text NOT NULL UNIQUE, PRIMARY KEY (hall, n) DEFERRABLE);
GRANT ALL ON seat TO regress_cdc_app;
CREATE TRIGGER cdc AFTER INSERT OR UPDATE ON seat FOR EACH ROW EXECUTE FUNCTION xcapture('seat');

-- A grantee can write to the table, but cannot aim a trigger at the owner's streams.
SET ROLE regress_cdc_app;
INSERT INTO seat VALUES ('A', 1, 'x');
CREATE TRIGGER other AFTER INSERT ON seat FOR EACH ROW EXECUTE FUNCTION xcapture('other');
CREATE CONSTRAINT TRIGGER other AFTER INSERT ON seat FOR EACH ROW EXECUTE FUNCTION xcapture('other');
CREATE OR REPLACE TRIGGER cdc AFTER INSERT ON seat FOR EACH ROW EXECUTE FUNCTION xcapture('other');
CREATE TRIGGER other BEFORE UPDATE ON seat FOR EACH ROW EXECUTE FUNCTION suppress_redundant_updates_trigger();

-- The old key appears only when it changed.
SET ROLE regress_cdc_owner;
UPDATE seat SET code = 'y', n = 1;
UPDATE seat SET n = 2;
ALTER TABLE seat REPLICA IDENTITY USING INDEX seat_code_key, ADD tg_schema text DEFAULT 'a column';
UPDATE seat SET code = 'z';
SELECT fields FROM xrange('seat');

-- Partitions write to the stream of the table that has the trigger, even if they have one too.
CREATE TABLE sale(n int) PARTITION BY LIST (n);
CREATE TABLE sale_old PARTITION OF sale FOR VALUES IN (0);
CREATE TABLE sale_new PARTITION OF sale DEFAULT PARTITION BY LIST (n);
CREATE TABLE sale_1 PARTITION OF sale_new FOR VALUES IN (1);
SELECT xdeclare('sale_old');
-- Only a restore creates triggers without a name.
SET check_function_bodies = off;
CREATE TRIGGER cdc AFTER INSERT ON sale FOR EACH ROW EXECUTE FUNCTION xcapture();
CREATE TRIGGER deletes AFTER DELETE ON sale_new FOR EACH ROW EXECUTE FUNCTION xcapture();
RESET check_function_bodies;
CREATE TABLE sale_2 PARTITION OF sale_new FOR VALUES IN (2);
GRANT ALL ON ALL TABLES IN SCHEMA cdc TO regress_cdc_app;
SET ROLE regress_cdc_app;
INSERT INTO sale VALUES (0), (1);
INSERT INTO sale_2 VALUES (2);
DELETE FROM sale WHERE n = 1;
RESET ROLE;
SELECT stream, fields FROM streams, xrange(stream) WHERE stream LIKE 'sale%' ORDER BY stream COLLATE "C", id;

-- PUBLIC is not a regrole.
SELECT xgrant('sale', 'SELECT', 'public');
SELECT xrevoke_default('SELECT', 'PUBLIC');
SELECT 'public'::regrole;

SET client_min_messages = warning;
SELECT count(xdrop(stream)) FROM streams WHERE owner = 'regress_cdc_owner'::regrole;
DROP SCHEMA cdc CASCADE;
DROP OWNED BY regress_cdc_owner;
DROP ROLE regress_cdc_owner, regress_cdc_app;
