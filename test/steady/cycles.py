"""The cycles of the steady-state test.  Prints a line for each, and ends at the first failure.

    cycles.py CYCLES manual|background

Only background work and ordinary use may free anything here: nothing calls upkeep or xtrim.  With
manual checkpoints, fold() precedes each measurement.  With background ones nothing calls it, and
slow commits run beside each cycle.
"""
import os
import sys
import time

import psycopg
from slow_commits import slow_commits

CYCLES, IN_BACKGROUND = int(sys.argv[1]), sys.argv[2] == "background"
UNORDERED = ["handler", "rollup", "python", "node", "port", "tenants", "python-many", "node-many",
             "python-split", "node-split"]
WORKED = UNORDERED + ["ordered"]
HANDING_BACK = ["sql-xnack", "sql-exit", "python-batch", "node-batch"]
THROTTLED = ["python-throttled", "node-throttled"]
BATCHES = {"rollup": 50, "port": 3, "python-many": 20, "node-many": 20, "python-split": 20,
           "node-split": 20}
PATIENCE = int(os.environ.get("PG_TEST_TIMEOUT_DEFAULT", 180))

# In bytes.  Counters get longer, and the waiting workers' consumers may or may not exist.
SLACK = {"memory": 8192, "state": 1024}

# Each stream and group has a history of the last hour, which grows by the minute.
HISTORY_PER_MINUTE = 2048

# The journal has only the slow commits after two checkpoints.  A stalled machine can need more.
JOURNAL_BYTES = 128 * 1024
CHECKPOINTS = 8

app, slow, admin = (psycopg.connect(autocommit=True, user=user,
                                    options="-c search_path=public,stream -c jit=off")
                    for user in ("app", "app", "postgres"))


def rows(sql, *values, db=app):
    return db.execute(sql, values or None).fetchall()


def wait_until_none(what, find):
    deadline = time.monotonic() + PATIENCE
    while found := find():
        if time.monotonic() > deadline:
            sys.exit(f"{what}: {found}\n{rows('TABLE queues')}")
        time.sleep(0.05)


def wait_for_no_rows(what, sql, *values):
    wait_until_none(what, lambda: rows(sql, *values))


def produce(queues, count, kind=None, db=app, tenant=None):
    db.execute("CALL produce(%s, %s, %s, %s)", (queues, count, kind, tenant))


def finish(queues):
    wait_for_no_rows("sound jobs are left",
                     "SELECT queue, count(*) FROM undone WHERE queue = ANY (%s) GROUP BY 1", queues)


def allow_attempts(n):
    rows("""SELECT xgroup_declare(q, 'g', jsonb_build_object('max_deliveries', %s))
            FROM unnest(%s::text[]) q""", n, WORKED)


def overlap_producers(jobs):
    """One producer stays open while the workers finish two batches of another."""
    with slow.transaction():
        produce(WORKED, 5, "sound", slow)
        for _ in range(2):
            produce(WORKED, jobs)
            finish(UNORDERED)
    finish(WORKED)


def overlap_often(cycle):
    """The same with many short transactions, and with consumers that never return."""
    def consume(name):
        rows("SELECT perform(unpack_json(fields)) FROM xconsume('sql', 'g', %s, 100)", name)

    for i in range(60):
        with slow.transaction():
            produce(["sql"], 1, "sound", slow)
            for _ in range(2):
                produce(["sql"], 1, "sound")
                consume(f"{cycle}-{i}")
        consume(f"{cycle}-{i}")


def come_and_go(cycle):
    """Streams that are listened to, expire or are dropped, and a log that is read by time."""
    rows("""SELECT xadd_once(key, '{"a": 1}', 'k'), xadd(key, '{"a": 2}', delay => '1 day'),
                xgroup_declare(key, 'g'), xexpire(key, '500ms')
            FROM generate_series(1, 20) i, concat('chat:', %s::int, ':', i) key""", cycle)
    app.execute("UNLISTEN *;" + "".join(f'LISTEN "stream.chat:{cycle}:{i}";' for i in range(500)))
    name = f"import:{cycle}"
    rows("SELECT xqueue(%s, 'g', '{\"fair_key\": \"i\"}')", name)
    rows("SELECT xadd(%s, fields('i', i)) FROM generate_series(1, 300) i", name)
    rows("SELECT xfail(key, 'g', 'c', id, 'no') FROM xreadgroup(%s, 'g', 'c')", name)
    rows("SELECT xdrop(%s), xdrop(%s)", name, name + "-dead")
    with app.transaction():
        rows("""SELECT count(xadd('log', fields('i', i, 'text', repeat(md5(i::text), 10))))
                FROM generate_series(1, 3000) i""")
        buckets = rows("""SELECT sum((fields->>'i')::int) FROM xrange('log', now())
                          GROUP BY date_bin('10ms', id::timestamptz, 'epoch')""")
    assert sum(total for total, in buckets) == 3000 * 3001 // 2


def rewind() -> None:
    """Failed and abandoned jobs leave nothing behind once a rewind has replayed them."""
    rows("SELECT xadd('rewound', fields('tenant', i % 100)) FROM generate_series(1, 300) i")
    rows("SELECT xfail(key, 'g', 'c', id, 'no') FROM xreadgroup('rewound', 'g', 'c', count => 50)")
    rows("SELECT FROM xreadgroup('rewound', 'g', 'gone', count => 30)")
    rows("SELECT xgroup_setid('rewound', 'g', '0')")
    replayed = 0
    while batch := rows("SELECT id FROM xconsume('rewound', 'g', 'c', count => 100)"):
        replayed += len(batch)
    assert replayed == 300, replayed


def cancel() -> None:
    """A group forgets its cancelled jobs with their entries, whichever way those go."""
    for queue in "cancelling", "cancelling-acked":
        assert rows("""SELECT xcancel(%s, 'g', array_agg(id) FILTER (WHERE i %% 2 = 0))
                       FROM generate_series(1, 1000) i, xadd(%s, fields('i', i)) id""",
                    queue, queue) == [(500,)]
        assert len(rows("SELECT id FROM xconsume(%s, 'g', 'c', count => 0)", queue)) == 500
    rows("SELECT id FROM xconsume('cancelling-acked', 'slow', 'c', count => 0)")


def park() -> None:
    """Retention waits for a slow group, and then removes all but a parked and a snoozed job."""
    rows("SELECT xadd('parking', fields('i', i)) FROM generate_series(1, 1000) i")
    rows("""SELECT CASE WHEN fields->>'i' = '500' THEN xnack(key, 'g', 'FATAL', id)
                WHEN fields->>'i' = '1' THEN xnack(key, 'g', 'SILENT', id, delay => '1 day')
                ELSE xack(key, 'g', id) END FROM xreadgroup('parking', 'g', 'c', count => 0)""")
    assert len(rows("SELECT id FROM xconsume('parking', 'slow', 'c', count => 0)")) == 1000
    wait_for_no_rows("finished jobs are left", "SELECT WHERE xlen('parking') <> 2")
    rows("SELECT xack('parking', 'g', array_agg(id)) FROM xrange('parking')")


def exceed_memory():
    """A transaction that appends more than stream.memory rolls back, and another commits."""
    for rolls_back in True, False:
        with app.transaction(force_rollback=rolls_back):
            rows("""SELECT count(xadd('log', fields('text', repeat(md5(i::text), 32))))
                    FROM generate_series(1, 10000) i""")
            assert rows("SELECT 1 FROM pg_ls_tmpdir()", db=admin), "the entries fit in memory"


def fail_slowly():
    """One slow job comes due while another runs, and none runs out of attempts."""
    produce(WORKED, 4, "slow")
    wait_for_no_rows("slow jobs are not retried", """
        SELECT q FROM unnest(%s::text[]) q
        WHERE (SELECT count(*) FROM xpending(q, 'g') WHERE deliveries >= 2) < 4""", WORKED)
    produce(WORKED, 50, "sound")
    finish(WORKED)


def finish_beside(queues, busy_tenants):
    """The sound jobs that exist now finish, though these tenants are never idle."""
    def starved():
        for tenant in busy_tenants:
            produce([queue for queue, in rows("""
                SELECT q FROM unnest(%s::text[]) q
                WHERE (SELECT count(*) FROM undone WHERE queue = q AND tenant = %s) < 20""",
                                              queues, tenant)], 20, "sound", tenant=tenant)
        return rows("""SELECT queue, array_agg(DISTINCT tenant) FROM undone
                       WHERE queue = ANY (%s) AND n <= %s GROUP BY 1""", queues, last)

    (last,), = rows("SELECT max(n) FROM job")
    wait_until_none("tenants starve", starved)


def halve_batches():
    """An array or batch handler isolates a slowly failing job among those of three busy tenants."""
    queues = ["tenants", "node-many", "python-split"]
    with app.transaction():
        produce(queues, 1, "slow", tenant=0)
        for tenant in range(3):
            produce(queues, 30, "sound", tenant=tenant)
    finish_beside(queues, range(3))


def hand_back():
    """Each tenant's sound jobs finish, though tenant 0 has contended ones and 20 is never idle."""
    with app.transaction():
        app.execute("INSERT INTO contention DEFAULT VALUES")
        produce(HANDING_BACK, 5, "contended", tenant=0)
        produce(HANDING_BACK, 40, "sound")
        produce(HANDING_BACK, 2, "sound", tenant=20)
    finish_beside(HANDING_BACK, [20])
    app.execute("DELETE FROM contention")


def suffer_outage(down, up):
    """The other queues go on meanwhile, and the backlog is then taken in full batches."""
    app.execute("INSERT INTO outage SELECT unnest(%s::text[])", [down])
    produce(WORKED, 30, "sound")
    finish(up)
    wait_for_no_rows("jobs do not fail", """
        SELECT stream FROM groups WHERE stream = ANY (%s::text[]) AND failing = 0""", down)
    batched = [queue for queue in down if queue in BATCHES]
    with app.transaction():
        app.execute("DELETE FROM outage")
        (first,), = rows("SELECT max(n) FROM job")
        for queue in batched:
            produce([queue], 20 * BATCHES[queue], "sound")
    finish(WORKED)
    sizes = dict(rows("""SELECT queue, max(batch) FROM done JOIN job USING (n)
                         WHERE n > %s GROUP BY 1""", first))
    assert sizes == {queue: BATCHES[queue] for queue in batched}, sizes


def settle():
    """Each sound job was done once, and each other one is dead until it is discarded here."""
    wait_for_no_rows("entries are left", """
        SELECT stream, length FROM streams WHERE length > 0 AND stream !~ '-dead$'
        UNION ALL SELECT stream, count(*) FROM delayed GROUP BY 1""")
    wait_for_no_rows("jobs are unaccounted for", """
        SELECT * FROM (SELECT n, kind NOT IN ('bad', 'slow') AS sound, 1 AS count FROM job) j
        FULL JOIN (
            SELECT n, sound, count(*) FROM (
                SELECT n, true AS sound FROM done UNION ALL
                SELECT (fields->>'n')::int, false
                FROM unnest(%s::text[]) q, xrange(q || '-dead')) outcomes
            GROUP BY 1, 2) o USING (n, sound)
        WHERE j.count IS DISTINCT FROM o.count""", WORKED + THROTTLED)
    rows("""SELECT xdiscard(q, 'g', ARRAY(SELECT id FROM xjobs_range(q, 'g', 'dead')))
            FROM unnest(%s::text[]) q""", WORKED + THROTTLED)
    app.execute("DELETE FROM job; DELETE FROM done")
    wait_until_none("not given back", lambda: rows("""
        SELECT stream, 'entries or keys' FROM streams
        WHERE length > 0 OR (xinfo_stream(stream)->>'iids-tracked')::int > 0
        UNION ALL SELECT stream, 'consumers' FROM consumers WHERE stream = 'sql'
        UNION ALL SELECT name, 'expired' FROM catalog WHERE name ~ '^chat'
        UNION ALL SELECT stream, reason FROM health WHERE status <> 'ok'""", db=admin))


def await_small_journal():
    checkpoints = set()

    def too_large():
        (size, last, held_by), = rows("SELECT journal_bytes, last_round, held_by FROM folds",
                                      db=admin)
        checkpoints.add(last)
        if size > JOURNAL_BYTES and len(checkpoints) > CHECKPOINTS:
            sys.exit(f"checkpoints have left {size} bytes of journal: {held_by}")
        return size > JOURNAL_BYTES and (size, held_by)

    wait_until_none("the journal stays large", too_large)


def measure():
    """A stream that a checkpoint has once found with entries keeps its last segment row."""
    if IN_BACKGROUND:
        wait_until_none("no checkpoint", lambda: rows(
            "SELECT * FROM folds WHERE unsaved_bytes > 0", db=admin))
    else:
        admin.execute("CALL fold()")
    return dict(rows("""
        SELECT 'memory', sum(bytes)::bigint FROM memory_use WHERE kind <> 'cached'
        UNION ALL SELECT 'state', sum(length(bytes)) FROM state
        UNION ALL SELECT 'segments', count(*) - count(DISTINCT c.id)
            FROM shelf LEFT JOIN catalog c ON c.id = stream_id
        UNION ALL SELECT 'temporary files', count(*) FROM pg_ls_tmpdir()
        UNION ALL SELECT 'delayed', count(*) FROM delay
        UNION ALL SELECT 'streams', count(*) FROM catalog""", db=admin))


def load(cycle):
    # The first cycle sets the level.  It is smaller, so that what stays of a peak shows too.
    overlap_producers(100 if cycle > 0 else 20)
    overlap_often(cycle)
    come_and_go(cycle)
    rewind()
    cancel()
    park()
    if cycle % 10 == 0:
        allow_attempts(1000000)
        suffer_outage(WORKED[:3], WORKED[3:])
        suffer_outage(WORKED[3:], WORKED[:3])
        fail_slowly()
        allow_attempts(3)
    if cycle % 3 == 2:
        exceed_memory()
    if cycle % 10 == 1:
        hand_back()
        halve_batches()
    produce(HANDING_BACK, 40, "sound")
    produce(THROTTLED, 40)
    finish(THROTTLED)


def run_cycle(cycle):
    if IN_BACKGROUND:
        with slow_commits():
            load(cycle)
            await_small_journal()
    else:
        load(cycle)
    settle()


def main():
    def excess():
        now = measure()
        minutes = min(int(time.time() // 60 - began // 60), 61)
        slack = SLACK | {"memory": SLACK["memory"] + minutes * HISTORY_PER_MINUTE}
        return {name: (level[name], now[name]) for name in level
                if now[name] > level[name] + slack.get(name, 0)}

    began = time.time()
    run_cycle(0)
    level = measure()
    print("level", level, flush=True)
    for cycle in range(1, CYCLES + 1):
        run_cycle(cycle)
        wait_until_none("above the level", excess)
        print("cycle", cycle, measure(), flush=True)


main()
