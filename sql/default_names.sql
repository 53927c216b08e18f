-- A stream or field that is named by default neither follows a rename nor is shared by accident.
\pset format unaligned
\pset tuples_only on
CREATE ROLE regress_names;
GRANT USAGE ON FOREIGN SERVER stream TO regress_names;
GRANT INSERT ON stream.streams TO regress_names;
CREATE SCHEMA acme AUTHORIZATION regress_names;
CREATE SCHEMA zeta AUTHORIZATION regress_names;
CREATE FOREIGN DATA WRAPPER names_other;
CREATE SERVER names_other FOREIGN DATA WRAPPER names_other;
GRANT USAGE ON FOREIGN SERVER names_other TO regress_names;
SET ROLE regress_names;
SET search_path = acme, stream;

-- Renames are refused until their hints are followed.
CREATE FOREIGN TABLE takings(id streamid, at timestamptz, amount int, f streamfields) SERVER stream;
INSERT INTO takings(amount) VALUES (5), (7);
ALTER FOREIGN TABLE takings RENAME amount TO cents;
ALTER TABLE takings RENAME at TO created_at;
ALTER TABLE takings RENAME TO purchases;
ALTER FOREIGN TABLE takings ALTER amount OPTIONS (ADD field 'amount');
ALTER FOREIGN TABLE takings ALTER at OPTIONS (ADD entry 'time');
ALTER FOREIGN TABLE takings OPTIONS (ADD stream 'takings');
ALTER FOREIGN TABLE takings RENAME amount TO cents;
ALTER FOREIGN TABLE takings RENAME at TO created_at;
ALTER FOREIGN TABLE takings RENAME id TO entry;
ALTER FOREIGN TABLE takings RENAME f TO fields;
ALTER FOREIGN TABLE takings RENAME TO purchases;
SELECT sum(cents), count(created_at), count(entry), count(fields) FROM purchases;

-- A parent's column is renamed in its partitions too.  Other changes and wrappers pass.
\set VERBOSITY terse
CREATE TABLE parts(n int, note text) PARTITION BY LIST (n);
CREATE FOREIGN TABLE parts_live PARTITION OF parts DEFAULT SERVER stream;
ALTER TABLE parts RENAME note TO remark;
ALTER TABLE parts RENAME TO pieces;
ALTER TABLE pieces ADD extra int, ALTER note TYPE varchar;
ALTER TABLE pieces DROP extra;
ALTER FOREIGN TABLE parts_live SET SCHEMA zeta;
CREATE FOREIGN TABLE remote(a int) SERVER names_other;
ALTER FOREIGN TABLE remote RENAME a TO b;
ALTER FOREIGN TABLE remote RENAME TO notes;

-- Streams have no schema.
\set VERBOSITY default
CREATE FOREIGN TABLE zeta.audit(what text) SERVER stream;
CREATE FOREIGN TABLE acme.audit(what text) SERVER stream;
\set VERBOSITY terse
CREATE FOREIGN TABLE zeta.takings(amount int) SERVER stream;
CREATE FOREIGN TABLE acme.audit(what text) SERVER stream OPTIONS (stream 'acme.audit');
ALTER FOREIGN TABLE acme.audit OPTIONS (DROP stream);

-- The stream is shared on purpose, or not at all.
ALTER FOREIGN TABLE acme.audit OPTIONS (SET stream 'audit');
CREATE FOREIGN TABLE IF NOT EXISTS zeta.audit(what text) SERVER stream;
CREATE FOREIGN TABLE zeta.purchases(amount int) SERVER stream;
CREATE FOREIGN TABLE zeta.notes(what text) SERVER stream;
CREATE FOREIGN TABLE zeta.pieces(what text) SERVER stream;
CREATE FOREIGN TABLE acme.parts_live(what text) SERVER names_other;

-- A new trigger needs a stream's name that is no option.
CREATE TABLE login(id int, password_hash text) PARTITION BY LIST (id);
CREATE TRIGGER changes AFTER INSERT ON login FOR EACH ROW EXECUTE FUNCTION xcapture();
CREATE TRIGGER changes AFTER INSERT ON login FOR EACH ROW EXECUTE FUNCTION xcapture('json');
\set VERBOSITY default
CREATE TRIGGER changes AFTER INSERT ON login FOR EACH ROW EXECUTE FUNCTION xcapture('columns=id');

-- A restore only warns, and its trigger goes on working, also in a new partition.
\set VERBOSITY terse
SET check_function_bodies = off;
CREATE FOREIGN TABLE zeta.takings(amount int) SERVER stream;
CREATE TRIGGER changes AFTER INSERT ON login FOR EACH ROW EXECUTE FUNCTION xcapture();
RESET check_function_bodies;
CREATE TABLE login_all PARTITION OF login DEFAULT;
ALTER TABLE login_all RENAME TO login_rest;
INSERT INTO login VALUES (1);
\set VERBOSITY default
ALTER TABLE login RENAME TO member;
CREATE OR REPLACE TRIGGER changes AFTER INSERT ON login
	FOR EACH ROW EXECUTE FUNCTION xcapture('login');
ALTER TABLE login RENAME TO member;
INSERT INTO member VALUES (2);
SELECT xlen('login'), sum(amount) FROM zeta.takings;

RESET ROLE;
SET client_min_messages = warning;
SELECT count(xdrop(stream)) FROM streams WHERE owner = 'regress_names'::regrole;
DROP OWNED BY regress_names;
DROP ROLE regress_names;
DROP FOREIGN DATA WRAPPER names_other CASCADE;
