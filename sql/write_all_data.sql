-- pg_write_all_data reads no stream, as it reads no table.
SET search_path = public, stream;
SELECT current_database() AS home \gset
CREATE DATABASE regress_write_all;
CREATE ROLE regress_ingest IN ROLE pg_write_all_data;
\c regress_write_all
CREATE EXTENSION stream;
SET search_path = public, stream;

-- Before the first use, a restore may fill the tables, but only as their owner may it grant.
SET ROLE regress_ingest;
INSERT INTO default_privilege VALUES (session_user::text::role, 'regress_ingest', 'SELECT');
INSERT INTO privilege VALUES (1, 'regress_ingest', 'SELECT');
RESET ROLE;

SELECT FROM xadd('cards', '{"number": "4111"}'), xgroup_declare('cards', 'g');
SET ROLE regress_ingest;
SELECT FROM xadd('cards', '{"number": "4222"}');
SELECT fields FROM xrange('cards');
SELECT xgroup_declare('cards', 'peek');
SELECT fields FROM xreadgroup('cards', 'g', 'w');
RESET ROLE;

-- Beside SELECT, it confers UPDATE.
SELECT xgrant('cards', 'SELECT', 'regress_ingest');
SET ROLE regress_ingest;
SELECT fields FROM xreadgroup('cards', 'g', 'w');
RESET ROLE;

\c :home
DROP DATABASE regress_write_all WITH (FORCE);
DROP ROLE regress_ingest;
