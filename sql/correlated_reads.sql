-- A read in a correlated subquery gets the arguments of each outer row, wherever they name its column.
\pset format unaligned
\set VERBOSITY terse
CREATE ROLE regress_newsreader;
CREATE SCHEMA correlated_reads AUTHORIZATION regress_newsreader;
GRANT INSERT ON stream.streams TO regress_newsreader;
SET ROLE regress_newsreader;
SET search_path = correlated_reads, stream;

CREATE TABLE users AS SELECT unnest('{ada,bob}'::text[]) AS name;
CREATE TABLE roles AS SELECT text 'ada' AS name, text 'staff' AS role;
SELECT count(xadd('staff-news', fields('n', n))) FROM generate_series(1, 3) n;
SELECT count(xadd('public-news', '{"n": 1}'));

-- Returns how many rows the source has for each user, with groups that are then rolled back.
CREATE FUNCTION rows_per_user(source text, OUT counts text) LANGUAGE plpgsql AS $$
BEGIN
	PERFORM xgroup_declare('staff-news', 'g'), xgroup_declare('public-news', 'g');
	EXECUTE format($q$SELECT string_agg(name || ' ' || (SELECT count(*) FROM (SELECT FROM %s) s), ', ')
		FROM users u$q$, source) INTO counts;
	RAISE SQLSTATE 'UNDO1';
EXCEPTION WHEN SQLSTATE 'UNDO1' THEN
END $$;

-- Only ada is staff.  Each function has one row if all these conditions agree.
CREATE TABLE is_staff AS SELECT unnest(ARRAY[
	$$'staff' IN (SELECT role FROM roles WHERE name = u.name)$$,
	$$'bob' NOT IN (SELECT u.name FROM roles)$$,
	$$'z' > ANY (SELECT role FROM roles WHERE name = u.name)$$,
	$$NOT 'z' < ALL (SELECT role FROM roles WHERE name = u.name)$$,
	$$'staff' IN (SELECT role FROM roles WHERE name IN (SELECT u.name FROM roles))$$,
	$$EXISTS (SELECT FROM roles WHERE name = u.name)$$]) AS condition;
SELECT DISTINCT source,
	rows_per_user(format(source, format($$CASE WHEN %s THEN 'staff-news' ELSE 'public-news' END$$, condition)))
FROM is_staff, unnest(ARRAY[
	'xrange(%s)', 'xrevrange(%s)', 'xrange(%s) WITH ORDINALITY', $$xread(%s, '0')$$,
	$$xread_many(ARRAY[%s], '{0}')$$, $$xjobs(%s, 'g')$$, $$xjobs_range(%s, 'g', 'waiting')$$,
	$$xreadgroup(%s, 'g', 'c')$$, $$xconsume(%s, 'g', 'c', count => 100)$$]) source
ORDER BY 1, 2;

-- Each user's read finishes the job that it has returned, and no other.
SELECT xgroup_declare('staff-news', 'g'), xgroup_declare('public-news', 'g');
SELECT name, (SELECT fields->>'n' FROM xconsume(
	CASE WHEN 'staff' IN (SELECT role FROM roles WHERE name = u.name) THEN 'staff-news' ELSE 'public-news' END,
	'g', 'c') LIMIT 1) AS n
FROM users u;
SELECT stream, lag, pending FROM groups WHERE stream LIKE '%-news' ORDER BY 1;

-- The outer row may also reach a filter of the read through a subquery.
CREATE TABLE feeds AS SELECT name, name || '-feed' AS feed FROM users;
ANALYZE users, feeds, roles;
SELECT count(xgroup_declare(feed, 'g')) FROM feeds;
SELECT count(xadd(feed, fields('role', role))) FROM feeds, unnest('{guest,staff,guest}'::text[]) role;
SELECT u.name, job.role FROM users u, LATERAL (
	SELECT c.fields->>'role' AS role FROM feeds f, xconsume(f.feed, 'g', 'c', 2) c
	WHERE f.name = u.name AND c.fields->>'role' NOT IN (SELECT role FROM roles WHERE name = u.name)
	LIMIT 2) job
ORDER BY 1, 2;
SELECT stream, lag, pending FROM groups WHERE stream LIKE '%-feed' ORDER BY 1;
SELECT count(xdrop(feed)) FROM feeds;

SELECT xdrop('staff-news'), xdrop('public-news');
RESET ROLE;
SET client_min_messages = warning;
DROP OWNED BY regress_newsreader;
DROP ROLE regress_newsreader;
