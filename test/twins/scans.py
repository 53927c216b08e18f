"""Steps that compare a scan beside a removal with the scan of a table.

They use a stream and a table of their own.  Whether a scan fails depends on where its batches end,
which differs between twins.  So the server judges the outcome, and returns only a wrong one.
"""
import random

from plan import History, Plan, Step

ENTRIES = 60    # of 600 bytes, so a read with a count needs several batches

SCHEMA = """
CREATE TABLE scanned (name text, id streamid);

CREATE FUNCTION fetch_ids(source refcursor, most int) RETURNS streamid[] LANGUAGE plpgsql AS $$
DECLARE
    ids streamid[] = '{}';
    id streamid;
BEGIN
    FOR i IN 1 .. most LOOP
        FETCH source INTO id;
        EXIT WHEN NOT FOUND;
        ids = array_append(ids, id);
    END LOOP;
    RETURN ids;
END $$;

-- The stream's cursor must give the rows of the table's cursor, or those of a new query.
CREATE FUNCTION torn(key text, may_fail boolean) RETURNS SETOF text LANGUAGE plpgsql AS $$
DECLARE
    got streamid[] = current_setting('my.fetched');
BEGIN
    got = ARRAY(SELECT unnest(got || fetch_ids('on_stream', 1000)) ORDER BY 1);
    IF got NOT IN (fetch_ids('on_table', 1000),
                   ARRAY(SELECT id FROM scanned WHERE name = key ORDER BY 1)) THEN
        RETURN NEXT got;
    END IF;
EXCEPTION WHEN serialization_failure THEN
    RETURN QUERY SELECT SQLERRM WHERE NOT may_fail;
END $$;
"""


def fill(epoch: int) -> Step:
    return Step(epoch, '-', 'scan', f"""BEGIN;
        SELECT xdeclare('@-scanned', '{{"node_max_entries": 3}}'); SELECT xtrim('@-scanned', 0);
        DELETE FROM scanned WHERE name = '@';
        INSERT INTO scanned SELECT '@', xadd('@-scanned', fields('v', repeat('x', 600)),
            ('{epoch + 1}-' || n)::streamid) FROM generate_series(1, {ENTRIES}) n; COMMIT""")


def removal(rng: random.Random, filled: int) -> str:
    """Removes the same entries from the stream and the table."""
    chosen = sorted(rng.sample(range(1, ENTRIES + 1), rng.choice([1, 2, 20])))
    ids = [f"'{filled + 1}-{n}'" for n in chosen]
    call, condition = rng.choice([
        (f"xtrim('@-scanned', minid => {ids[-1]})", f'id < {ids[-1]}'),
        (f"xdel('@-scanned', {', '.join(ids)})", f"id IN ({', '.join(ids)})")])
    return f"SELECT {call}; DELETE FROM scanned WHERE name = '@' AND {condition}"


def scan(rng: random.Random, filled: int) -> History:
    level = rng.choice(['READ COMMITTED', 'REPEATABLE READ'])
    call = rng.choice(['xrange', 'xrevrange'])
    ending = rng.choice(['COMMIT', 'COMMIT', 'COMMIT', 'ROLLBACK'])
    return [Step(filled + 1, *step) for step in [
        ('k', 'scan', f"""BEGIN ISOLATION LEVEL {level};
            DECLARE on_table CURSOR FOR SELECT id FROM scanned WHERE name = '@' ORDER BY 1;
            DECLARE on_stream CURSOR FOR SELECT id FROM {call}('@-scanned', count => 100);
            SELECT set_config('my.fetched',
                fetch_ids('on_stream', {rng.choice([0, 1, 1, 30])})::text, true)"""),
        ('-', 'scan', f'BEGIN; {removal(rng, filled)}; {ending}'),
        ('k', 'wrong', f"SELECT * FROM torn('@', {ending == 'COMMIT'})"),
        ('k', 'scan', 'COMMIT')]]


def scan_steps(seed: str, plan: Plan) -> History:
    """Each scan follows a pause, in which a twin has moved the entries."""
    rng = random.Random(f'scans {seed}')
    epochs = sorted(rng.sample(range(len(plan)), 2))
    return [step for epoch in epochs for step in [fill(epoch), *scan(rng, epoch)]]
