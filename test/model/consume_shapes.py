#!/usr/bin/python3
"""Consuming reads inside random queries, run in random ways.

In the mode "once", no layer filters or multiplies rows, so each job must be seen exactly once: by
the query, or by a later read as a first attempt.

A query that stops early above a buffer may be refused instead.  One that itself
sorts may drop jobs, with a warning that gives their number.  A join that repeats a call in a select
list may be refused too.

In some trials a producer commits jobs, together with the rows that they are joined to, while the
statement waits for a job or has taken its snapshot and not yet read.  The table "grown" gains a
page for each of them.

The other modes run each statement twice, and look for the first two faults in src/exec/README:

  table   It loses or repeats jobs, but not on a table queue.  Here layers also drop rows.
  wait    It takes jobs after a wait, and its result differs from a run that begins after their
          commit.  Here layers also read through functions, partitions and streams.
"""
import argparse
import collections
import random
import re
import sys
import threading
from typing import NamedTuple

import psycopg2
from psycopg2.extensions import connection as Connection, cursor as Cursor

JOBS = 12

SETUP = f"""
    SET search_path = public, stream;
    SET jit = off;
    CREATE TEMP TABLE done(id streamid);
    CREATE TEMP TABLE heartbeat AS SELECT 0 AS n;
    CREATE UNLOGGED TABLE few AS
        SELECT (n || '-0')::streamid AS id FROM generate_series(1, {JOBS}) n;
    CREATE UNLOGGED TABLE many AS
        SELECT (n || '-0')::streamid AS id, repeat('x', 50) AS pad FROM generate_series(1, 2500) n;
    ALTER TABLE many ADD PRIMARY KEY (id);
    CREATE UNLOGGED TABLE grown(id streamid PRIMARY KEY, pad text DEFAULT repeat('x', 1000))
        WITH (fillfactor = 10);
    INSERT INTO grown TABLE few;
    CREATE TEMP TABLE one AS SELECT 1;
    CREATE FUNCTION pg_temp.gate() RETURNS boolean
        RETURN pg_advisory_xact_lock_shared(1) IS NOT NULL;
    CREATE TEMP TABLE queue(id streamid);
    CREATE FUNCTION pg_temp.take(text, text, text, count int = 100, noack bool = false)
        RETURNS SETOF queue LANGUAGE sql
        AS 'DELETE FROM queue WHERE id = ANY (ARRAY(TABLE queue ORDER BY id LIMIT $4)) RETURNING *';
    CREATE TABLE parted(id streamid) PARTITION BY RANGE (id);
    CREATE UNLOGGED TABLE of_jobs PARTITION OF parted FOR VALUES FROM ('0-0') TO ('99-0');
    CREATE UNLOGGED TABLE of_none PARTITION OF parted DEFAULT;
    CREATE FUNCTION pg_temp.beyond(streamid) RETURNS streamid[] STABLE LANGUAGE sql
        AS 'SELECT array_agg(id) FROM parted WHERE id > $1';
    CREATE FUNCTION pg_temp.listed() RETURNS SETOF streamid STABLE LANGUAGE plpgsql
        AS 'BEGIN RETURN QUERY SELECT unnest(pg_temp.beyond(''0-0'')); END';
    ANALYZE few, many, one"""

# Only the first %(early)s jobs and their rows exist when the statement starts.
REFILL = f"""
    DELETE FROM done;
    DEALLOCATE ALL;
    DELETE FROM few WHERE id > (%(early)s || '-0')::streamid;
    DELETE FROM many WHERE id > (%(early)s || '-0')::streamid AND id <= '{JOBS}-0';
    SELECT xdrop('jobs');
    SELECT xadd('jobs', fields('n', n), n || '-0') FROM generate_series(1, %(early)s) n;
    SELECT xgroup_declare('jobs', 'g')"""

SHRINK = "TRUNCATE grown; INSERT INTO grown TABLE few; DELETE FROM parted"

PRODUCE = f"""
    WITH job AS (SELECT stream.xadd('jobs', stream.fields('n', n), n || '-0') AS id
                 FROM generate_series(%(early)s + 1, {JOBS}) n),
    rows AS (INSERT INTO few TABLE job),
    partitions AS (INSERT INTO parted TABLE job),
    pages AS (INSERT INTO grown TABLE job)
    INSERT INTO many SELECT id, repeat('x', 50) FROM job"""

IS_WAITING = """
    SELECT FROM pg_stat_activity
    WHERE pid = %s AND (wait_event = 'advisory' OR wait_event_type = 'Extension')"""

SEEN = "SELECT id FROM done WHERE id IS NOT NULL ORDER BY id"
LEFT = "SELECT id FROM xreadgroup('jobs', 'g', 'next') WHERE deliveries = 0"

LEVELS = ["read committed", "repeatable read", "serializable"]

CALLS = ["xconsume('jobs', 'g', 'w'{})", "xconsume('jobs', 'g', 'w' || random(){})",
         "xreadgroup('jobs', 'g', 'w', noack => true{})"]
SOURCES = ["SELECT id FROM {}", "SELECT id FROM {}", "SELECT id FROM {} WITH ORDINALITY",
           "SELECT (to_jsonb(j)->>'id')::streamid AS id FROM {} j", "SELECT ({}).id"]
STREAMING = ["SELECT id FROM ({}) s OFFSET 0", "WITH j AS ({}) SELECT id FROM j",
             "SELECT id FROM ({}) s WHERE id > '0-0'", "SELECT id FROM one, ({}) s",
             "SELECT id FROM ({}) s UNION ALL SELECT id FROM few WHERE random() < 0"]
JOINS = ["SELECT id FROM ({}) s JOIN few USING (id)", "SELECT id FROM ({}) s JOIN many USING (id)",
         "SELECT id FROM ({}) s LEFT JOIN many USING (id)", "SELECT id FROM many WHERE id IN ({})",
         "SELECT id FROM ({}) s WHERE NOT EXISTS (SELECT FROM many WHERE pad = s.id::text)"]
# The table is first read when a job has arrived, and never scanned again.
LOOKUP = """SELECT id FROM ({}) s
    WHERE id = ANY (ARRAY(SELECT id FROM grown WHERE id BETWEEN '0-0' AND '99-0'))"""
SORTS = ["SELECT id FROM ({}) s ORDER BY id DESC", "SELECT DISTINCT id FROM ({}) s",
         "SELECT id FROM (SELECT id, count(*) OVER () n FROM ({}) s) s WHERE n > 0"]
WRAPPERS = ["LANGUAGE sql AS $f$ {} $f$", "LANGUAGE plpgsql AS $f$ BEGIN RETURN QUERY {}; END $f$",
            """LANGUAGE plpgsql AS $f$ DECLARE job streamid; BEGIN
               FOR job IN {} LOOP RAISE DEBUG 'job'; RETURN NEXT job; END LOOP; END $f$"""]
GATE = "SELECT id FROM ({}) s WHERE (SELECT pg_temp.gate())"
WRITE = "WITH beat AS (INSERT INTO heartbeat VALUES (1)) SELECT id FROM ({}) s"
SHARE = """WITH j AS ({}), low AS (INSERT INTO done SELECT id FROM j WHERE id < '3-0')
    SELECT id FROM j WHERE id >= '3-0'"""
# In the mode "table", another session has locked the row 5-0 of few.
DROPPING = ["SELECT id FROM ({}) s WHERE id <> '7-0'", "SELECT id FROM ({}) s EXCEPT SELECT '6-0'",
            "SELECT id FROM ({}) s JOIN many USING (id) WHERE many.id < '11-0'",
            "SELECT id FROM ({}) s JOIN (TABLE few FOR UPDATE SKIP LOCKED) f USING (id)"]
LISTS = ["pg_temp.beyond('0-0')", "ARRAY(SELECT pg_temp.listed())", "ARRAY(TABLE parted)",
         "ARRAY(SELECT * FROM pg_temp.listed())", "ARRAY(SELECT id FROM xrange('jobs'))"]
# Each list is computed after the wait, or before it by a filter that is evaluated once.
READING = [f"""WITH l AS MATERIALIZED (SELECT {ids} AS ids)
               SELECT id FROM ({{}}) s WHERE {first} AND (SELECT id = ANY (ids) FROM l)"""
           for ids in LISTS
           for first in ("true", "(SELECT num_nulls(ids) < 2 FROM l)",
                         "(SELECT pg_temp.beyond('100-0') IS NULL)")]
IN_SELECT_LIST = re.compile(r"SELECT (\(x|pg_temp\.f)")
SWITCHES = ["enable_hashjoin", "enable_mergejoin", "enable_nestloop", "enable_hashagg",
            "enable_material", "enable_indexscan"]


class Query:
    """A random query, and what is known about it.  race is None, "waits" or "runs"."""

    def __init__(self, rnd, cursor, race, more=(), write=WRITE):
        self.more, self.write, self.stops = more, write, False
        self.count = rnd.choice([JOBS, 1, 4, 10])
        self.batch = self.rows = self.count
        self.buffers = self.sorts = False
        self.may_refuse = self.may_warn = self.may_recall = False
        # A call in a select list may be repeated, and would then wait for ever.  How often depends
        # on the plan, so two runs could not be compared either.
        self.in_from = race == "waits" or bool(more)
        options = f", count => {self.count}"
        call = rnd.choice(CALLS).format(options + (", block => '0'" if race == "waits" else ""))
        self.text = rnd.choice(SOURCES[:-1] if self.in_from else SOURCES).format(call)
        self.functions = []
        layers = rnd.randrange(4)
        gate = rnd.randint(0, layers) if race == "runs" else None
        for layer in range(layers + 1):
            if layer > 0:
                self.add_layer(rnd, cursor)
            if layer == gate:
                self.text = GATE.format(self.text)

    def reads_table(self):
        text = " ".join([self.text, *self.functions])
        return re.search(r"\b(few|many|grown|one)\b", text) is not None

    def add_layer(self, rnd, cursor):
        kind = rnd.choice(["stream", "limit", "join", "join", "sort", "wrapper"]
                          + (4 * ["more"] if self.more else []))
        if kind == "limit":
            rows = rnd.randint(1, JOBS + 2)
            self.text = f"SELECT id FROM ({self.text}) s LIMIT {rows}"
            self.stop_after(rows)
        elif kind == "wrapper":
            name = f"pg_temp.f{len(self.functions)}()"
            body = self.write.format(self.text) if rnd.random() < 0.2 else self.text
            self.functions.append(f"CREATE OR REPLACE FUNCTION {name} RETURNS SETOF streamid "
                                  + rnd.choice(WRAPPERS).format(body))
            cursor.execute(self.functions[-1])
            forms = ["SELECT id FROM {} id", "SELECT {} AS id"]
            self.text = rnd.choice(forms[:1] if self.in_from else forms).format(name)
        else:
            layers = {"stream": STREAMING, "join": JOINS + 2 * [LOOKUP], "sort": SORTS,
                      "more": self.more}[kind]
            self.text = rnd.choice(layers).format(self.text)
        # A nested loop may repeat a call in a select list for each row that it matches.
        self.may_recall |= kind == "join" and bool(IN_SELECT_LIST.search(self.text))
        self.buffers |= kind in ("join", "sort", "wrapper")
        self.sorts |= kind == "sort"

    def stop_after(self, rows):
        """A stop beyond the last row is never a reason to refuse."""
        if self.buffers and rows <= self.batch:
            self.may_refuse = True
            self.may_warn |= self.sorts
        self.stops |= rows < self.batch
        self.rows = min(self.rows, rows)


def block(body):
    return f"DO $b$ DECLARE job streamid; nseen int = 0; c refcursor; BEGIN {body} END $b$"


def statement(rnd, query):
    """Returns SQL that runs the query and records the rows that it sees."""
    sink = rnd.choice(["INSERT", "INTO", "EXECUTE", "FOR", "EXIT", "FETCH", "COMMIT"])
    text, stores = query.text, False
    if sink not in ("INSERT", "COMMIT") and rnd.random() < 0.2:
        text, stores = query.write.format(text), True
    before = ""
    if sink in ("EXECUTE", "FOR", "EXIT") and rnd.random() < 0.2:
        before, text, stores = f"PREPARE next AS {text};", "EXECUTE next", True
    quoted = f"$q$ {text} $q$"
    record = "INSERT INTO done VALUES (job); nseen = nseen + 1;"
    wanted = 1 if sink in ("INTO", "EXECUTE") else rnd.randint(1, JOBS + 2)
    if sink == "COMMIT" and rnd.random() < 0.5:
        wanted = JOBS + 1
    query.buffers |= stores
    if sink not in ("INSERT", "FOR"):
        query.stop_after(wanted)
    # A prefetching loop leaves no trace in a store, and a commit must match rows with entries.
    query.may_refuse |= (sink == "EXIT" and stores) or (sink == "COMMIT" and query.buffers)
    body = {
        "INSERT": f"INSERT INTO done {text};",
        "INTO": f"{text} INTO job; {record}",
        "EXECUTE": f"EXECUTE {quoted} INTO job; {record}",
        "FOR": f"FOR job IN EXECUTE {quoted} LOOP {record} END LOOP;",
        "EXIT": f"""FOR job IN EXECUTE {quoted} LOOP {record}
                    EXIT WHEN nseen = {wanted}; END LOOP;""",
        "FETCH": f"""OPEN c NO SCROLL FOR EXECUTE {quoted}; WHILE nseen < {wanted} LOOP
                     FETCH c INTO job; EXIT WHEN NOT FOUND; {record} END LOOP; CLOSE c;""",
        "COMMIT": f"""FOR job IN EXECUTE {quoted} LOOP {record}
                      IF nseen % {rnd.randint(1, 3)} = 0 THEN COMMIT; END IF;
                      EXIT WHEN nseen = {wanted}; END LOOP;""",
    }[sink]
    atomic = sink != "COMMIT" and rnd.random() < 0.5
    return before, ("SELECT 1; " if atomic else "") + block(body)


def ids(cursor, sql):
    cursor.execute(sql)
    return [row[0] for row in cursor]


class Producer(threading.Thread):
    """Commits the late jobs as soon as the worker waits, for a job or at the gate."""

    def __init__(self, connection, worker, early):
        super().__init__()
        self.cursor, self.pid, self.early = connection.cursor(), worker.get_backend_pid(), early
        self.statement_ended = threading.Event()
        self.in_time = False
        self.cursor.execute("SELECT pg_advisory_lock(1)")
        self.start()

    def run(self):
        while not self.in_time and not self.statement_ended.wait(0.001):
            self.cursor.execute(IS_WAITING, [self.pid])
            self.in_time = self.cursor.rowcount > 0
        self.cursor.execute(PRODUCE, {"early": self.early})
        self.cursor.execute("SELECT pg_advisory_unlock(1)")

    def finish(self):
        self.statement_ended.set()
        self.join()
        return self.in_time


def planner_settings(rnd: random.Random) -> str:
    switches = "".join(f"SET {name} = {rnd.random() < 0.6};" for name in SWITCHES)
    return switches + f"SET work_mem = '{rnd.choice(['64kB', '4MB'])}';"


def trial(rnd, connection, second, totals):
    cursor = connection.cursor()
    race = rnd.choice([None, None, None, "waits", "runs"])
    early = {None: JOBS, "waits": 0, "runs": rnd.randrange(1, JOBS)}[race]
    # Only READ COMMITTED may wait.
    level = LEVELS[0] if race == "waits" else rnd.choice(LEVELS)
    cursor.execute(REFILL, {"early": early})
    if race:
        cursor.execute(SHRINK)
    if rnd.random() < 0.3:
        cursor.execute("SELECT xnack('jobs', 'g', 'SILENT', id)"
                       " FROM xreadgroup('jobs', 'g', 'w', count => %s)", [rnd.randint(1, JOBS)])
    settings = planner_settings(rnd)
    settings += f"SET default_transaction_isolation = '{level}';"
    cursor.execute(settings)
    query = Query(rnd, cursor, race)
    before, sql = statement(rnd, query)
    if before:
        cursor.execute(before)
    del connection.notices[:]
    refused = False
    producer = Producer(second, connection, early) if race else None
    try:
        cursor.execute(sql)
    except psycopg2.errors.FeatureNotSupported as error:
        refused = True
        query.may_refuse |= query.may_recall and "A join repeats the call" in str(error)
    finally:
        raced = producer is not None and producer.finish()
    warned = re.search(r"acknowledges (\d+) entries", "".join(connection.notices))
    cursor.execute("RESET ALL; SET search_path = public, stream; SET jit = off")

    seen = ids(cursor, SEEN)
    left = ids(cursor, LEFT)
    lost = JOBS - len(set(seen + left))
    gets_all = race is None or (race == "waits" and not query.reads_table())
    problems = {
        "saw a job twice": len(set(seen + left)) < len(seen + left),
        f"lost {lost} jobs": lost > 0 and not (
            warned and not refused and int(warned.group(1)) == JOBS - len(left)),
        "was refused": refused and not query.may_refuse,
        "warned": warned and not query.may_warn,
        f"saw {len(seen)} jobs, not {query.rows}":
            gets_all and not refused and len(seen) != query.rows,
    }
    totals.update(trials=1, refused=refused, warned=bool(warned), ordinary=not query.may_refuse,
                  partial=not refused and len(seen) < query.batch)
    if raced and not refused and query.reads_table():
        totals.update([f"{race} in {level}"])
    for problem in (name for name, found in problems.items() if found):
        print(f"{problem}:", settings, *query.functions, before, sql, sep="\n  ")
        totals.update(failed=1)


class Outcome(NamedTuple):
    refused: bool
    seen: list[str]
    left: list[str]

    def loses(self) -> bool:
        return len(set(self.seen + self.left)) < JOBS

    def repeats(self) -> bool:
        return len(set(self.seen + self.left)) < len(self.seen + self.left)


def outcome(cursor: Cursor, script: list[str], left: str = LEFT,
            producer: Producer | None = None) -> Outcome:
    refused = False
    try:
        for sql in filter(None, script):
            cursor.execute(sql)
    except psycopg2.errors.FeatureNotSupported:
        refused = True
    finally:
        if producer:
            producer.finish()
    return Outcome(refused, ids(cursor, SEEN), ids(cursor, left))


def table_trial(rnd: random.Random, connection: Connection, second: Connection,
                totals: collections.Counter[str]) -> None:
    cursor = connection.cursor()
    query = Query(rnd, cursor, None, DROPPING, rnd.choice([WRITE, SHARE]))
    script = [planner_settings(rnd), *query.functions, *statement(rnd, query)]
    second.cursor().execute("BEGIN; SELECT FROM few WHERE id = '5-0' FOR UPDATE")
    cursor.execute(REFILL, {"early": JOBS})
    ours = outcome(cursor, script)
    cursor.execute("DEALLOCATE ALL; DELETE FROM done; TRUNCATE queue; INSERT INTO queue TABLE few")
    table = outcome(cursor, [re.sub("xconsume|xreadgroup", "pg_temp.take", sql) for sql in script],
                    "TABLE queue")
    second.cursor().execute("ROLLBACK")

    whole = not query.stops and not ours.refused
    totals.update(trials=1, whole=whole, both_lose=ours.loses() and table.loses(),
                  only_table_loses=table.loses() and not ours.loses())
    if (ours.loses() > table.loses() or ours.repeats() > table.repeats()
            or (whole and ours.seen != table.seen)):
        print(f"{ours}, but a table gives {table}:", *script, sep="\n  ")
        totals.update(failed=1)


def wait_trial(rnd: random.Random, connection: Connection, second: Connection,
               totals: collections.Counter[str]) -> None:
    cursor = connection.cursor()
    query = Query(rnd, cursor, "waits", READING)
    script = [planner_settings(rnd), *query.functions, *statement(rnd, query)]
    cursor.execute(f"{REFILL}; {SHRINK}", {"early": 0})
    waited = outcome(cursor, script, producer=Producer(second, connection, 0))
    cursor.execute(REFILL, {"early": JOBS})
    later = outcome(cursor, script)

    took = len(waited.left) < JOBS and not waited.refused and not later.refused
    totals.update(trials=1, took=took, returned_early=not waited.seen and not waited.refused)
    # The plan decides which rows come before a stop.
    if took and (len(waited.seen) != len(later.seen) if query.stops else waited != later):
        print(f"{waited}, but without the wait {later}:", *script, sep="\n  ")
        totals.update(failed=1)


# Each mode's trial, and what a run must have met.
MODES = {
    "once": (trial, ["refused", "warned", "ordinary", "partial", f"waits in {LEVELS[0]}",
                     *(f"runs in {level}" for level in LEVELS)]),
    "table": (table_trial, ["whole", "both_lose", "only_table_loses"]),
    "wait": (wait_trial, ["took", "returned_early"])}


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--dsn", required=True)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--trials", type=int, default=1000)
    parser.add_argument("--mode", choices=MODES, default="once")
    args = parser.parse_args()
    run_trial, kinds = MODES[args.mode]
    connection, second = psycopg2.connect(args.dsn), psycopg2.connect(args.dsn)
    connection.autocommit = second.autocommit = True
    connection.cursor().execute(SETUP)
    rnd, totals = random.Random(args.seed), collections.Counter()
    while totals["trials"] < args.trials and totals["failed"] < 5:
        run_trial(rnd, connection, second, totals)
    connection.cursor().execute("DROP TABLE few, many, grown, parted")
    print(dict(totals))
    covered = all(totals[kind] for kind in kinds)
    return 0 if covered and not totals["failed"] else 1


if __name__ == "__main__":
    sys.exit(main())
