-- undo_settings skips the checks of SET, so only a client may call it, as a whole statement.
SET search_path = public, stream;
\pset format unaligned
\pset tuples_only on
\set VERBOSITY terse
\set ON_ERROR_ROLLBACK off
BEGIN;
CREATE ROLE regress_reporter;
CREATE TABLE salary AS SELECT 1000 AS amount;
CREATE FUNCTION report(query text, OUT result text) LANGUAGE plpgsql AS $$
BEGIN
	SET LOCAL ROLE regress_reporter;
	EXECUTE format('SELECT r::text FROM (%s) r', query) INTO result;
	RESET ROLE;
EXCEPTION WHEN OTHERS THEN
	result = SQLERRM;
END $$;
SELECT report('TABLE salary');
SELECT report($$SELECT undo_settings(), query_to_xml('TABLE salary', true, true, '')$$);

-- The client runs somebody's query under a weaker role.
CREATE FUNCTION by_expression() RETURNS text LANGUAGE plpgsql AS 'BEGIN RETURN undo_settings(); END';
CREATE FUNCTION by_query() RETURNS void LANGUAGE sql AS 'SELECT 1; SELECT undo_settings()';
SAVEPOINT weak;
\set again 'ROLLBACK TO weak; SET LOCAL ROLE regress_reporter;'
:again SELECT undo_settings(), query_to_xml('TABLE salary', true, true, '');
:again SELECT query_to_xml('TABLE salary' || undo_settings(), true, true, '');
:again SELECT undo_settings() FROM generate_series(1, 2);
:again SELECT undo_settings() ORDER BY random();
:again SELECT undo_settings() WHERE random() >= 0;
:again SELECT (SELECT undo_settings());
:again SELECT by_expression();
:again SELECT by_query();
:again DO 'BEGIN PERFORM undo_settings(); END';
:again DECLARE c CURSOR FOR SELECT undo_settings(); FETCH c;
:again SELECT undo_settings();
SELECT current_user = session_user;

-- A read-only subtransaction never becomes writable.
SAVEPOINT look_only;
SET TRANSACTION READ ONLY;
SELECT undo_settings();
INSERT INTO salary VALUES (0);
ROLLBACK;

BEGIN READ ONLY;
SAVEPOINT job;
SET LOCAL app.tenant = 'job';
SELECT undo_settings();
SELECT current_setting('app.tenant') = '', current_setting('transaction_read_only');
COMMIT;
