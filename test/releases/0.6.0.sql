-- What an application of 0.6.0 adds to that of 0.5.0.
SET search_path = public, stream;

-- Each new format, once in a checkpoint and once only in the journal.
CREATE PROCEDURE store(prefix text) LANGUAGE plpgsql AS $$
DECLARE
    pinned text = prefix || '-pinned';
    roomy text = prefix || '-roomy';
    snoozed text = prefix || '-snoozed';
    skipped text = prefix || '-skipped';
    purged text = prefix || '-purged';
    lost text = prefix || '-lost';
    q text;
BEGIN
    FOREACH q IN ARRAY ARRAY[pinned, roomy, snoozed, skipped, purged, lost] LOOP
        PERFORM xjoin(q, 'g', 'c', '{"target": "2 days"}', '{"max_deliveries": 5}');
        PERFORM xsetid(q, '9000000000000-0');
        PERFORM xadd_json_many(q, json_agg(json_build_object('n', n, 'a', E'"\n'))::text)
        FROM generate_series(1, 300) n;
        INSERT INTO keys VALUES (q);
    END LOOP;
    COMMIT;
    PERFORM xnack(pinned, 'g', 'FATAL', id) FROM xreadgroup(pinned, 'g', 'c', count => 2);
    PERFORM xfail(snoozed, 'g', 'c', id, 'no', default_backoff => false)
    FROM xreadgroup(snoozed, 'g', 'c', count => 1);
    PERFORM xcancel(skipped, 'g', '{9000000000000-100,9000000000000-200}');
    PERFORM xreplace(roomy, 'g', id, fields('n', 'corrected')) FROM xrange(roomy, count => 3);
    PERFORM xtrim(purged, maxlen => 0), xtrim(lost, maxlen => 200);
    COMMIT;
    PERFORM xredrive(pinned, 'g');
    PERFORM xnack(snoozed, 'g', 'SILENT', id, delay => '1 day')
    FROM xreadgroup(snoozed, 'g', 'c', count => 1);
    PERFORM xgroup_setid(skipped, 'g', '9000000000000-50');
    PERFORM xcoalesce(snoozed, fields('n', n), 'key', '2999-01-01 00:00+00')
    FROM generate_series(1, 2) n;
END $$;

CALL store('six');
CALL fold();
CALL store('six-late');
CREATE TABLE six_exports AS SELECT key, xexport(key) AS payload FROM keys WHERE key ~ '^six-late';

CREATE VIEW answers.six_groups AS
    SELECT stream, last_delivered_id, entries_read, missed, waiting, retrying, delayed, target,
        reason IS NOT DISTINCT FROM 'lost jobs' AS lost
    FROM groups JOIN queues USING (stream, grp) JOIN health USING (stream, grp)
    WHERE stream ~ '^six';
CREATE VIEW answers.six_messages AS SELECT unpack_text(fields) FROM xrange('six-lost', count => 2);

-- A pin stops an approximate trim, and repairs raise its limit.
CREATE FUNCTION trimmed(key text) RETURNS bigint LANGUAGE sql
    RETURN xtrim(key, maxlen => 10, approx => key ~ 'pinned', refs => 'DELREF');
CREATE VIEW answers.six_trims AS SELECT key, trimmed(key) FROM keys WHERE key ~ '^six';
CREATE VIEW answers.six_imports AS
    SELECT key, ximport(key || '-again', payload)::text,
        xtrim(key || '-again', maxlen => 10, refs => 'DELREF')
    FROM six_exports;
CREATE VIEW answers.six_coalesce AS
    SELECT xcoalesce('six-snoozed', fields('n', 3), 'key', '2999-06-01 00:00+00');

-- The new options of xcapture.
CREATE TABLE sales (id int PRIMARY KEY, paid boolean, note text);
CREATE TRIGGER capture AFTER INSERT OR UPDATE ON sales
    FOR EACH ROW EXECUTE FUNCTION xcapture('sales', 'json', 'old');
INSERT INTO sales VALUES (1, false, NULL);
CREATE FUNCTION pay() RETURNS SETOF jsonb LANGUAGE sql AS $$
    UPDATE public.sales SET paid = true;
    SELECT stream.unpack_json(fields) FROM stream.xrange('sales') $$;
CREATE VIEW answers.sales AS SELECT pay();

-- Handlers, which releases.pl gives a job after the upgrade.
CREATE TABLE handled (grp text, n text);
CREATE FUNCTION handle_one(job job) RETURNS void LANGUAGE sql
    AS $$ INSERT INTO public.handled VALUES ('one', job.fields->>'n') $$;
CREATE FUNCTION handle_many(jobs job[]) RETURNS void LANGUAGE sql
    AS $$ INSERT INTO public.handled SELECT 'many', fields->>'n' FROM unnest(jobs) $$;
SELECT xhandle('handled', 'one', 'handle_one'),
    xhandle('handled', 'many', 'handle_many', '{"batch": 7, "workers": 2, "timeout": "9s"}');
CREATE VIEW answers.handlers AS SELECT stream, grp, handler, options FROM handlers;

-- Tables with the row types of the new objects.
CREATE TABLE six_history (health health, backlog backlog, handler handlers, job job);
INSERT INTO six_history(health, handler)
    SELECT q, h FROM health q JOIN handlers h USING (stream, grp);
CREATE VIEW answers.six_history AS SELECT h::text FROM six_history h;
