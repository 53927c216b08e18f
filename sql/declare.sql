-- xdeclare, xgroup_declare and stream.options
\pset format unaligned
\pset tuples_only on
SET search_path = public, stream;
CREATE VIEW declared AS SELECT * FROM options WHERE stream LIKE 'decl%' ORDER BY stream, grp NULLS FIRST;

-- They create what is missing.  A new group starts at the beginning, or at its start.
SELECT xdeclare('decl'), xdeclare('decl', NULL), xgroup_declare('decl-new', 'g'), xgroup_declare('decl-new', 'g');
SELECT count(xadd('decl', fields('n', n), n || '-0')) FROM generate_series(1, 5) n;
SELECT xgroup_declare('decl', 'all'), xgroup_declare('decl', 'new', '{"start": "$"}'),
	xgroup_declare('decl', 'some', '{"start": "3-0", "in_order": false}'),
	xgroup_declare('decl', 'some', '{"start": "0"}');
SELECT name, lag FROM xinfo_groups('decl');
TABLE declared;

-- Every option
SELECT xdeclare('decl', '{"maxlen": 1000, "maxage": "100 years", "maxbytes": 1e6, "refs": "acked",
	"delete_acked": true, "publish": false, "idmp_duration": "00:02:00", "idmp_maxsize": 5,
	"node_max_bytes": 2000, "node_max_entries": 10, "expires_at": "2999-01-01 12:00+02"}');
SELECT xgroup_declare('decl', 'all', '{"retry": "1.5 s", "backoff": ["0s", "90s", "PT1H", "48 hours"],
	"max_deliveries": 5, "dead_letter": "decl-dead", "order_key": "a.b", "paused": true, "consumer_ttl": "1 week"}');
TABLE declared;
SELECT maxlen, maxbytes, refs, delete_acked FROM streams WHERE stream = 'decl';
SELECT retry = '1500 ms', max_deliveries, dead_letter, paused, order_key FROM groups WHERE stream = 'decl' AND grp = 'all';

-- The view returns what the calls take, under any settings.  Declaring it again writes nothing.
SET DateStyle = 'SQL, DMY';
SET IntervalStyle = sql_standard;
CREATE TABLE saved_options AS TABLE declared;
BEGIN;
SELECT count(CASE WHEN grp IS NULL THEN xdeclare(stream, options) ELSE xgroup_declare(stream, grp, options) END),
	pg_current_xact_id_if_assigned() IS NULL FROM saved_options;
COMMIT;
SELECT count(xdrop(stream)) FROM saved_options WHERE grp IS NULL;
SELECT count(CASE WHEN grp IS NULL THEN xdeclare(stream, options) ELSE xgroup_declare(stream, grp, options) END)
FROM saved_options;
(TABLE declared EXCEPT TABLE saved_options) UNION ALL (TABLE saved_options EXCEPT TABLE declared);
RESET DateStyle;
RESET IntervalStyle;

-- An error names the option and changes nothing.
SELECT xgroup_declare('decl', 'all', '{"max_deliveries": 9, "maxlen": 5}');
SELECT xdeclare('decl', '{"retry": "1s"}');
SELECT xgroup_declare('decl-none', 'g', '{"retry": 5000}');
\set VERBOSITY terse
SELECT format('SELECT xgroup_declare(''decl-none'', ''g'', %L)', o) FROM unnest(ARRAY[
	'[]', '"{}"', '{"retry": "5"}', '{"retry": "1h30"}', '{"retry": "soon"}', '{"retry": "-1s"}', '{"backoff": "1s"}',
	'{"backoff": ["1s", 2]}', '{"backoff": [null]}', '{"max_deliveries": "5"}', '{"max_deliveries": 1.5}',
	'{"max_deliveries": 1e30}', '{"max_deliveries": -1}', '{"paused": "true"}', '{"order_key": 1}',
	'{"start": 0}', '{"start": "soon"}', '{"dead_letter": "decl-none"}']) o \gexec
SELECT format('SELECT xdeclare(''decl-none'', %L)', o) FROM unnest(ARRAY[
	'{"maxage": 7}', '{"maxlen": -1}', '{"refs": "all"}', '{"expires_at": "infinity"}']) o \gexec
SELECT xexists('decl-none');

-- What is not named stays, and null resets.
SELECT xgroup_declare('decl', 'all', '{"max_deliveries": 6, "backoff": null}');
SELECT options FROM declared WHERE grp = 'all';
SELECT count(CASE WHEN grp IS NULL THEN xdeclare(stream, nulls) ELSE xgroup_declare(stream, grp, nulls) END)
FROM saved_options, LATERAL (SELECT jsonb_object_agg(name, NULL::int) FROM jsonb_object_keys(options) name) n(nulls);
SELECT DISTINCT options FROM declared;

-- The groups of a new stream show at once, like those of an old one.
BEGIN;
SELECT xgroup_declare('decl-own', 'g', '{"order_key": "k"}');
SELECT * FROM options WHERE stream = 'decl-own';
SELECT DISTINCT stream FROM options WHERE stream = 'decl';
ROLLBACK;

-- Privileges are those of the calls that they replace.
CREATE ROLE declarer;
SELECT xgrant('decl', 'SELECT, UPDATE', 'declarer');
SET ROLE declarer;
SELECT xgroup_declare('decl', 'mine', '{"retry": "1min"}');
SELECT xdeclare('decl', '{"maxlen": 1}');
SELECT xgroup_declare('decl-none', 'g');
SELECT DISTINCT stream FROM options WHERE stream LIKE 'decl%';
RESET ROLE;

SELECT xdrop('decl'), xdrop('decl-new');
DROP VIEW declared;
DROP TABLE saved_options;
DROP ROLE declarer;
