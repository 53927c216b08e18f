-- stream.session_mark beside a held cursor, which must raise no warning.  The mark's other causes
-- are in test/t/workers_sessions.pl.
\pset format unaligned
\pset tuples_only on
SELECT current_setting('stream.session_mark') AS mark \gset
DECLARE kept CURSOR WITH HOLD FOR SELECT 1;
SELECT current_setting('stream.session_mark') = '';
CLOSE kept;
SELECT current_setting('stream.session_mark') = :'mark' AND :'mark' <> '';

-- A commit runs the queries of held cursors during its own scan of the session's cursors.
BEGIN;
DECLARE one CURSOR WITH HOLD FOR SELECT current_setting('stream.session_mark') = '';
DECLARE two CURSOR WITH HOLD FOR SELECT current_setting('stream.session_mark') = '';
COMMIT;
FETCH two;
CLOSE ALL;
SELECT current_setting('stream.session_mark') = :'mark';
