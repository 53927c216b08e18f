-- A group's entries_read becomes unknown instead of overflowing, which would corrupt its state.
SET search_path = public, stream;
\pset format unaligned
\pset tuples_only on
CREATE PROCEDURE at_the_limit() LANGUAGE sql AS $$
	SELECT xdrop('s');
	SELECT xadd('s', fields('n', n), n || '-0') FROM generate_series(1, 3) n;
	SELECT xsetid('s', '3-0', entries_added => 9223372036854775807);
	SELECT xgroup_create('s', 'g', '0', entries_read => 9223372036854775806) $$;
CREATE VIEW counted AS
	SELECT entries_read, ARRAY(SELECT c::text FROM xcheck('s') c) FROM xinfo_groups('s');

CALL at_the_limit();
SELECT xcancel('s', 'g', '2-0');
TABLE counted;

-- A payload counts the job that a cancellation has passed as read.
SET client_min_messages = error;
SELECT xrestore('copy', xdump('s'));
SELECT entries_read, xdump('copy') = xdump('s') FROM xinfo_groups('copy');
RESET client_min_messages;

BEGIN;
SELECT xcancel('s', 'g', '3-0');
SELECT entries_read FROM xinfo_groups('s');
COMMIT;
TABLE counted;

DROP VIEW counted;
DROP PROCEDURE at_the_limit;
SELECT xdrop('s'), xdrop('copy');
