-- IMPORT FOREIGN SCHEMA: guessed types, awkward names, and streams of the same transaction
\pset format unaligned
\pset tuples_only on
\set ON_ERROR_ROLLBACK on
SET datestyle = ISO;
SET timezone = UTC;
CREATE ROLE regress_importer;
GRANT INSERT ON stream.streams TO regress_importer;
CREATE SCHEMA guesses AUTHORIZATION regress_importer;
SET search_path = guesses, stream;
SELECT xdeclare('private');
SET ROLE regress_importer;
SELECT xdeclare('before'), xdeclare('dropped');

BEGIN;
SELECT xrename('before', 'renamed'), xdrop('dropped'), xdeclare('');
SELECT xadd('plain', '{"price": "4", "rate": "2E-7", "hash": "12e45678", "zip": "80331",
    "ok": "true", "mixed": "1",
    "at": "2026-12-01T10:00:00.5Z", "local": "2026-12-01 10:00:00", "leap": "2026-02-29T10:00:00Z",
    "nanos": "2026-12-01T10:00:00.123456789Z", "doc": "{\"a\": 1}", "log": "[info] up"}', '1-0');
SELECT xadd('plain', '{"ok": "f", "mixed": "true", "at": "2026-12-01 10:00:00+05:30", "doc": "[]"}', '2-0');
SELECT xadd('typed', pack_json('{"zip": "80331", "n": 1, "word": "true", "fields": [1]}'), '1-0');
SELECT xadd('names', fields(repeat('n', 70), 'a', repeat('n', 71), 'b', '', 'c', bytea '\x00', 'd'), '1-0');
IMPORT FOREIGN SCHEMA streams FROM SERVER stream INTO guesses;
IMPORT FOREIGN SCHEMA streams LIMIT TO (private, missing) FROM SERVER stream INTO guesses;
SELECT table_name, string_agg(column_name || ' ' || udt_name, ', ' ORDER BY ordinal_position)
FROM information_schema.columns WHERE table_schema = 'guesses' GROUP BY 1 ORDER BY 1;
SELECT to_jsonb(n) - '{id,at,fields}'::text[] FROM names n;

-- A guessed type could change what is written, so it must be confirmed first.
INSERT INTO plain(zip) VALUES ('01067');
\set VERBOSITY terse
INSERT INTO plain(ok) VALUES ('yes');
INSERT INTO plain(at) VALUES ('today');
COPY plain(zip) FROM stdin;
01067
\.
\set VERBOSITY default
SAVEPOINT unconfirmed;
INSERT INTO plain(mixed, zip) VALUES ('no guess is used', NULL) RETURNING mixed;
ALTER FOREIGN TABLE plain ALTER zip TYPE text, ALTER price OPTIONS (DROP guessed);
INSERT INTO plain(zip, price) VALUES ('01067', '01.50') RETURNING zip, price;
ROLLBACK TO unconfirmed;

-- Later values come back unchanged, or raise an error.
SELECT xadd('plain', '{"price": "0.25", "rate": "NaN", "ok": "t", "at": "infinity"}', '3-0');
SELECT price, rate, ok, at, doc FROM plain;
SELECT xadd('plain', '{"zip": "04109", "ok": "no", "at": "today"}', '4-0');
SELECT zip FROM plain;
\set VERBOSITY terse
SELECT ok FROM plain;
SELECT at FROM plain;
ALTER FOREIGN TABLE plain ALTER zip TYPE text, ALTER ok OPTIONS (DROP guessed);
SELECT zip, ok FROM plain WHERE id = '4-0';
ROLLBACK;

RESET ROLE;
-- Rows inserted into a stream of packed messages are packed too.
BEGIN;
SELECT xadd('paid', pack_json('{"paid": true, "amount": 1, "by": {"id": 1}}'), '1-0');
IMPORT FOREIGN SCHEMA streams LIMIT TO (paid) FROM SERVER stream INTO public;
INSERT INTO public.paid(paid, amount, by) VALUES (false, 12.5, '{"id": 2}');
SELECT unpack_json(fields) FROM xrange('paid');

-- JSON has no type for times, and one plain entry makes a number a guess again.
SELECT xadd('partly', '{"n": 1}', '1-0');
SELECT xadd('partly', pack_json('{"n": 2, "m": 3, "due": "2026-12-01T10:00:00Z"}'), '2-0');
IMPORT FOREIGN SCHEMA streams LIMIT TO (partly) FROM SERVER stream INTO public;
SELECT attname, attfdwoptions FROM pg_attribute
WHERE attrelid = 'public.partly'::regclass AND attname IN ('n', 'm', 'due') ORDER BY 1;
ROLLBACK;
SELECT xdrop('before'), xdrop('dropped'), xdrop('private');
DROP OWNED BY regress_importer;
DROP ROLE regress_importer;
