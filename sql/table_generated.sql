-- A generated column of a foreign table never stays empty for want of the automatic id or time.
SET search_path = public, stream;
CREATE FOREIGN TABLE hits(at timestamptz, page text,
	day date GENERATED ALWAYS AS ((at AT TIME ZONE 'UTC')::date) STORED) SERVER stream;
INSERT INTO hits(page) VALUES ('/');
\set VERBOSITY terse
COPY hits(page) FROM stdin;
/
\.
INSERT INTO hits VALUES ('2026-01-01 12:00+00', '/');
ALTER FOREIGN TABLE hits ALTER at SET DEFAULT now();
INSERT INTO hits(page) VALUES ('/');
SELECT count(*), count(day) FROM hits;

CREATE FOREIGN TABLE labels(id streamid, page text,
	label text GENERATED ALWAYS AS (page || (id > '1-0')::text) STORED) SERVER stream;
INSERT INTO labels(page) VALUES ('/');
INSERT INTO labels VALUES ('2-0', '/') RETURNING *;

DROP FOREIGN TABLE hits, labels;
SELECT xdrop('hits'), xdrop('labels');
