-- Whole rows, added by pack_row and through an imported table, and ordered by a nested key.

CREATE TYPE row_job AS (job bigint, size int, payload text, customer jsonb);
CREATE FUNCTION row_of(job bigint) RETURNS row_job
	RETURN ROW(job, 20, payload(job, 20), jsonb_build_object('id', key_of(job)))::row_job;

-- IMPORT infers the columns from a sample entry.
SELECT xadd('row_jobs', pack_row(row_of(1)));
IMPORT FOREIGN SCHEMA streams LIMIT TO (row_jobs) FROM SERVER stream INTO public;
ALTER FOREIGN TABLE row_jobs ALTER job OPTIONS (DROP guessed), ALTER size OPTIONS (DROP guessed);
SELECT xtrim('row_jobs', 0);

CALL subscribe('row_jobs', 'g');
SELECT xgroup_declare('row_jobs', 'g', '{"order_key": "customer.id"}');

CREATE FUNCTION settle_row(id streamid, f streamfields) RETURNS streamid LANGUAGE plpgsql AS $$
BEGIN
	ASSERT unpack_row(NULL::row_job, f) = row_of((f->>'job')::bigint), format('a row changed: %s', f);
	RETURN settle('row_jobs', 'g', 'done', id, f);
END $$;

INSERT INTO action VALUES
	('producer', 1, $$SELECT xadd('row_jobs', pack_row(row_of((f->>'job')::bigint)))
		FROM new_jobs('row_jobs', batch('row_jobs', 10)) f$$),
	('producer', 1, $$INSERT INTO row_jobs (job, size, payload, customer)
		SELECT r.* FROM new_jobs('row_jobs', batch('row_jobs', 10)) f, row_of((f->>'job')::bigint) r$$),
	('consumer', 2, $$SELECT xack('row_jobs', 'g', settle_row(id, fields))
		FROM xreadgroup('row_jobs', 'g', me())$$);
