"""Steps that compare the scans of a stream with those of a table, under the same snapshot.

They use a stream and a table of their own.  The server compares, and returns only what differs, or
an error.  It reads from each source: the ring of recent removals, a tiny ring, and a rebuild.
"""
import random

from plan import SPILLED_MEMORY, History, Plan, Step

ENTRIES = 60    # of 600 bytes, so a read with a count needs several batches

SCHEMA = f"""
CREATE TABLE scanned (name text, id streamid, n int);

CREATE FUNCTION use_source(point text) RETURNS text LANGUAGE sql SECURITY DEFINER
    RETURN set_config('stream.test_point', point, true);

-- The first is the twin's own setting, with which it may read in chunks.  The spilled twin has
-- memory for only 24 rebuilds at once, so there they are not forced on every open snapshot.
CREATE FUNCTION sources() RETURNS text[] LANGUAGE sql SECURITY DEFINER
    RETURN ARRAY[current_setting('stream.test_point')] ||
        CASE WHEN current_setting('stream.memory') <> '{SPILLED_MEMORY}'
            THEN ARRAY['check-past', 'tiny-ring', 'rebuild'] END;
""" + """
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

-- The stream's cursor, of which some rows were fetched earlier, must give those of the table's.
CREATE FUNCTION torn() RETURNS SETOF text LANGUAGE plpgsql AS $$
DECLARE
    got streamid[] = current_setting('my.fetched');
BEGIN
    got = got || fetch_ids('on_stream', 1000);
    RETURN QUERY SELECT got::text WHERE got <> fetch_ids('on_table', 1000);
EXCEPTION WHEN OTHERS THEN
    RETURN NEXT SQLERRM;
END $$;

CREATE FUNCTION unlike_table(key text, lo streamid, hi streamid) RETURNS SETOF text
LANGUAGE plpgsql STABLE AS $$
DECLARE
    stream text = key || '-scanned';
    twin text = format('(SELECT id, n FROM scanned WHERE name = %L ORDER BY id) t', key);
    within text = format('id BETWEEN %L AND %L', lo, hi);
    own text = (sources())[1];
    point text;
    pair text[];
    same boolean;
BEGIN
    FOREACH point IN ARRAY sources() LOOP
        PERFORM use_source(point);
        FOREACH pair SLICE 1 IN ARRAY ARRAY[
            [format('xlen(%L)', stream), 'count(*) FROM @@'],
            [format('xcount(%L, %L, %L)', stream, lo, hi), 'count(*) FROM @@ WHERE ' || within],
            [format('array_agg(id) FROM xrevrange(%L, %L, %L)', stream, hi, lo),
                'array_agg(id ORDER BY id DESC) FROM @@ WHERE ' || within],
            [format('array_agg(id) FROM xread(%L, %L)', stream, lo),
                format('array_agg(id) FROM @@ WHERE id > %L', lo)],
            ['array_agg((id, n)::text) FROM @@', NULL],
            ['count(*), min(id), max(id) FROM @@ WHERE ' || within, NULL],
            ['n % 3, count(*), sum(n) FROM @@ GROUP BY 1 ORDER BY 1', NULL],
            ['id FROM @@ WHERE n = 7', NULL],
            [format('sum(n) FROM @@ WHERE id IN (%L, %L)', lo, hi), NULL]]
        LOOP
            EXECUTE format('SELECT ARRAY(SELECT r::text FROM (SELECT %s) r) = '
                           'ARRAY(SELECT r::text FROM (SELECT %s) r)',
                           replace(pair[1], '@@', 'scanned_' || key),
                           replace(coalesce(pair[2], pair[1]), '@@', twin)) INTO same;
            RETURN QUERY SELECT point || ': ' || pair[1] WHERE NOT same;
        END LOOP;
    END LOOP;
    PERFORM use_source(own);
EXCEPTION WHEN OTHERS THEN
    RETURN NEXT SQLERRM;
END $$;

-- A copy must have the table's entries, and the groups that it had before any removal.
CREATE FUNCTION copied(key text, way int) RETURNS text LANGUAGE plpgsql
SET client_min_messages = error AS $$
DECLARE
    stream text = key || '-scanned';
    copy text = key || '-scanned-copy';
    found text;
BEGIN
    CASE way WHEN 0 THEN PERFORM xcopy(stream, copy);
        WHEN 1 THEN PERFORM ximport(copy, xexport(stream));
        ELSE PERFORM xrestore(copy, xdump(stream));
    END CASE;
    found = CASE WHEN ARRAY(SELECT id FROM xrange(copy))
            = ARRAY(SELECT id FROM scanned WHERE name = key ORDER BY id)
        THEN ARRAY(SELECT (name, pending, lag) FROM xinfo_groups(copy))::text
        ELSE 'other entries' END;
    RAISE SQLSTATE 'UNDO1';
EXCEPTION WHEN SQLSTATE 'UNDO1' THEN
    RETURN found;
END $$;

-- For the streams of the histories, which have no table: a snapshot must always read the same.
CREATE FUNCTION contents(key text) RETURNS text LANGUAGE sql STABLE
    RETURN (SELECT xlen(key) || md5(coalesce(string_agg(id || fields::text, ''), ''))
            FROM xrange(key));

-- Expiry goes by the clock, whatever the snapshot.
CREATE FUNCTION changed(key text) RETURNS SETOF text LANGUAGE plpgsql STABLE AS $$
DECLARE
    own text = (sources())[1];
    point text;
BEGIN
    FOREACH point IN ARRAY sources() LOOP
        PERFORM use_source(point);
        RETURN QUERY SELECT point
            WHERE contents(key) <> current_setting('my.contents') AND xexists(key);
    END LOOP;
    PERFORM use_source(own);
END $$;
"""


def fill(epoch: int) -> Step:
    return Step(epoch, '-', 'scan', f"""BEGIN; SELECT xdrop('@-scanned'), xdrop('@-moved');
        SELECT xdeclare('@-scanned', '{{"node_max_entries": 3}}');
        DELETE FROM scanned WHERE name = '@';
        INSERT INTO scanned SELECT '@', xadd('@-scanned', fields('n', n, 'v', repeat('x', 600)),
            ('{epoch + 1}-' || n)::streamid), n FROM generate_series(1, {ENTRIES}) n; COMMIT""")


def some_ids(rng: random.Random, filled: int, n: int) -> list[str]:
    return [f"'{filled + 1}-{n}'" for n in sorted(rng.sample(range(1, ENTRIES + 1), n))]


def removal(rng: random.Random, filled: int, keeps_name: bool = False) -> str:
    """Removes entries from the stream, and then the same ones from the table."""
    ids = some_ids(rng, filled, rng.choice([1, 2, 20]))
    jobs = "ARRAY(SELECT id FROM xreadgroup('@-scanned', 'g', 'c', count => 25))"
    group = "SELECT xgroup_declare('@-scanned', 'g');"
    return rng.choice([
        f"SELECT xtrim('@-scanned', minid => {ids[-1]}, refs => 'DELREF')",
        f"SELECT xdel('@-scanned', {', '.join(ids)})",
        f'DELETE FROM scanned_@ WHERE n % {rng.randint(2, 9)} = 1',
        f"{group} SELECT xackdel('@-scanned', 'g', ({jobs})[2:])",
        f"""{group} SELECT xack('@-scanned', 'g', ({jobs})[2:]);
            SELECT xtrim('@-scanned', 40, refs => 'ACKED')""",
        f"""{group} SELECT xdeclare('@-scanned', '{{"delete_acked": true}}');
            SELECT xack('@-scanned', 'g', ({jobs})[{rng.randint(1, 2)}:])""",
        *["SELECT xdrop('@-scanned')",
          "SELECT xrename('@-scanned', '@-moved') WHERE xexists('@-scanned')"] * (not keeps_name)])


# delete_acked removes entries only at the commit.
FOLLOW = "DELETE FROM scanned WHERE name = '@' AND id NOT IN (SELECT id FROM xrange('@-scanned'))"


def scan(rng: random.Random, filled: int) -> History:
    level = rng.choice(['READ COMMITTED', 'REPEATABLE READ', 'REPEATABLE READ'])
    call, order = rng.choice([('xrange', ''), ('xrevrange', 'DESC')])

    # A snapshot keeps its index of the ring, so only its first source finds records overwritten.
    first = rng.choice(['', "SELECT use_source('tiny-ring');"])
    compare = f"SELECT * FROM unlike_table('@', {', '.join(some_ids(rng, filled, 2))})"

    def remove() -> list[tuple[str, str, str]]:
        ending = rng.choice(['COMMIT', 'COMMIT', 'COMMIT', 'ROLLBACK'])
        return [('-', 'scan', f'BEGIN; {removal(rng, filled)}; {ending}'), ('-', 'scan', FOLLOW)]

    return [Step(filled + 1, *step) for step in [
        *(remove() if rng.random() < 0.3 else []),
        ('k', 'scan', f"""BEGIN ISOLATION LEVEL {level}; {first}
            DECLARE on_table CURSOR FOR SELECT id FROM scanned WHERE name = '@' ORDER BY 1 {order};
            DECLARE on_stream CURSOR FOR SELECT id FROM {call}('@-scanned', count => 100);
            SELECT set_config('my.fetched',
                fetch_ids('on_stream', {rng.choice([0, 1, 1, 30])})::text, true)"""),
        *remove(),
        *([('k', 'wrong', compare), *remove()] if rng.random() < 0.5 else []),
        ('k', 'wrong', f"SELECT * FROM torn() UNION ALL {compare}"),
        ('k', 'scan', 'COMMIT')]]


def copy(rng: random.Random, filled: int) -> History:
    copied = f"copied('@', {rng.randrange(3)})"
    return [Step(filled + 1, *step) for step in [
        ('-', 'scan', """SELECT xgroup_declare('@-scanned', 'g');
            SELECT count(*) FROM xreadgroup('@-scanned', 'g', 'c', count => 5)"""),
        ('k', 'scan', f"""BEGIN ISOLATION LEVEL REPEATABLE READ;
            SELECT set_config('my.copied', {copied}, true)"""),
        ('-', 'scan', removal(rng, filled, keeps_name=True)),
        ('-', 'scan', FOLLOW),
        ('k', 'wrong', f"""SELECT * FROM {copied} c
            WHERE c <> current_setting('my.copied') AND xlen('@-scanned')
                > (SELECT length FROM stream.streams WHERE stream = '@-scanned')
            OR c = 'other entries'"""),
        ('k', 'scan', 'COMMIT')]]


def scan_steps(seed: str, plan: Plan) -> History:
    """Each scan follows a pause, in which a twin has moved the entries."""
    rng = random.Random(f'scans {seed}')
    epochs = sorted(rng.sample(range(len(plan)), 2))
    return [step for epoch, first in zip(epochs, [[], copy(rng, epochs[1])])
            for step in [fill(epoch), *first, *scan(rng, epoch)]]
