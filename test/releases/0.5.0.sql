-- What an application of 0.5.0 adds to that of 0.4.0.
SET search_path = public, stream;

-- Repairs and keys, once in a checkpoint and once only in the journal.  0.5.0 records a repair as a
-- delivery, which moves the cursor of each group concerned.
CREATE PROCEDURE repair(q text) LANGUAGE plpgsql AS $$
BEGIN
    PERFORM xgroup_declare(q, 'g',
            jsonb_build_object('max_deliveries', 5, 'dead_letter', q || '-dead')),
        xgroup_declare(q, 'other'),
        xgroup_declare(q, 'fair', '{"fair_key": "tenant", "max_active_per_key": 50}'),
        xgroup_declare(q, 'priority', '{"priority_key": "p"}');
    PERFORM xadd(q, fields('n', n, 'tenant', n / 40, 'p', n % 3), n || '-0')
    FROM generate_series(1, 120) n;
    COMMIT;
    PERFORM FROM unnest('{fair,priority}'::text[]) grp, xconsume(q, grp, 'c', count => 20);
    PERFORM FROM unnest('{fair,priority}'::text[]) grp, xreadgroup(q, grp, 'c', count => 5);
    PERFORM xnack(q, 'g', 'FATAL', array_agg(id)) FROM xreadgroup(q, 'g', 'c', count => 4);
    COMMIT;
    PERFORM xreclaim(q, 'g', '1 hour');
    PERFORM xdel(q, '1-0');
    COMMIT;
    PERFORM xcancel(q, 'g', array_agg(id)) FROM xrange(q, '10-0', '60-0')
    WHERE fields->>'p' = '1';
    PERFORM xrun(q, 'g', '{70-0,80-0}'), xcancel(q, 'g', '110-0', all_groups => true);
    PERFORM xreplace(q, 'g', '90-0', fields('n', 'corrected')), xredrive(q, 'g', '{1-0,2-0}');
    PERFORM xdiscard(q, 'g', '3-0');
    INSERT INTO keys VALUES (q);
END $$;

CALL repair('repaired');
CALL fold();
CALL repair('repaired-late');

-- With priority_key, this export has the waiting jobs below the cursor as pending ones.
CREATE TABLE repaired_exports AS SELECT xexport('repaired') AS payload;

CREATE VIEW answers.repaired_groups AS
    SELECT key, name, entries_read, lag, pending, delivered
    FROM unnest('{repaired,repaired-late}'::text[]) key, xinfo_groups(key);
CREATE VIEW answers.repaired_jobs AS
    SELECT stream, grp, j.state, j.id, j.fields->>'n' AS n
    FROM groups, unnest('{waiting,active,retrying,dead}'::text[]) wanted, xjobs(stream, grp, wanted) j
    WHERE stream IN ('repaired', 'repaired-late');
CREATE FUNCTION import_repaired() RETURNS SETOF text LANGUAGE sql AS $$
    SELECT stream.ximport('repaired-again', payload) FROM repaired_exports;
    SELECT format('%s %s %s %s', name, last_delivered_id, lag, pending)
    FROM stream.xinfo_groups('repaired-again') $$;
CREATE VIEW answers.repaired_import AS SELECT import_repaired();

-- An index on error_cause must agree with the function, whose result later releases have changed.
CREATE TABLE logged_errors AS SELECT E'no such customer\nDETAIL:  north' AS error;
CREATE INDEX ON logged_errors (error_cause(error));
CREATE FUNCTION find_error() RETURNS bigint LANGUAGE sql SET enable_seqscan = off AS $$
    SELECT count(*) FROM public.logged_errors
    WHERE stream.error_cause(error) = stream.error_cause(E'no such customer\nDETAIL:  north') $$;
CREATE VIEW answers.error_found AS SELECT find_error();
