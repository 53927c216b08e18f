#!/usr/bin/python3
"""Consuming reads inside random queries, run in random ways.

No layer filters or multiplies rows, so each job must be seen exactly once: by the query, or by a
later read as a first attempt.  A query that stops early above a buffer may be refused instead.  One
that has a count and itself sorts may drop jobs, with a warning that gives their number.  A join
that repeats a call in a select list may be refused too.

In some trials a producer commits jobs, together with the rows that they are joined to, while the
statement waits for a job or has taken its snapshot and not yet read.  The table "grown" gains a
page for each of them.
"""
import argparse
import collections
import random
import re
import sys
import threading

import psycopg2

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

SHRINK = "TRUNCATE grown; INSERT INTO grown TABLE few"

PRODUCE = f"""
    WITH job AS (SELECT stream.xadd('jobs', stream.fields('n', n), n || '-0') AS id
                 FROM generate_series(%(early)s + 1, {JOBS}) n),
    rows AS (INSERT INTO few TABLE job),
    pages AS (INSERT INTO grown TABLE job)
    INSERT INTO many SELECT id, repeat('x', 50) FROM job"""

IS_WAITING = """
    SELECT FROM pg_stat_activity
    WHERE pid = %s AND (wait_event = 'advisory' OR wait_event_type = 'Extension')"""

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
IN_SELECT_LIST = re.compile(r"SELECT (\(x|pg_temp\.f)")
SWITCHES = ["enable_hashjoin", "enable_mergejoin", "enable_nestloop", "enable_hashagg",
            "enable_material", "enable_indexscan"]


class Query:
    """A random query, and what is known about it.  race is None, "waits" or "runs"."""

    def __init__(self, rnd, cursor, race):
        self.count = rnd.choice([None, 1, 4, 10])
        self.batch = self.rows = self.count or JOBS
        self.buffers = self.sorts = False
        self.may_refuse = self.may_warn = self.may_recall = False
        # A call in a select list may be repeated, and would then wait for ever.
        self.in_from = race == "waits"
        options = f", count => {self.count}" if self.count else ""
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
        kind = rnd.choice(["stream", "limit", "join", "join", "sort", "wrapper"])
        if kind == "limit":
            rows = rnd.randint(1, JOBS + 2)
            self.text = f"SELECT id FROM ({self.text}) s LIMIT {rows}"
            self.stop_after(rows)
        elif kind == "wrapper":
            name = f"pg_temp.f{len(self.functions)}()"
            body = WRITE.format(self.text) if rnd.random() < 0.2 else self.text
            self.functions.append(f"CREATE OR REPLACE FUNCTION {name} RETURNS SETOF streamid "
                                  + rnd.choice(WRAPPERS).format(body))
            cursor.execute(self.functions[-1])
            forms = ["SELECT id FROM {} id", "SELECT {} AS id"]
            self.text = rnd.choice(forms[:1] if self.in_from else forms).format(name)
        else:
            layers = {"stream": STREAMING, "join": JOINS + 2 * [LOOKUP], "sort": SORTS}[kind]
            self.text = rnd.choice(layers).format(self.text)
        # A nested loop may repeat a call in a select list for each row that it matches.
        self.may_recall |= kind == "join" and bool(IN_SELECT_LIST.search(self.text))
        self.buffers |= kind in ("join", "sort", "wrapper")
        self.sorts |= kind == "sort"

    def stop_after(self, rows):
        """With a count, a stop beyond the last row is never a reason to refuse."""
        if self.buffers and (self.count is None or rows <= self.batch):
            self.may_refuse = True
            self.may_warn |= self.sorts and self.count is not None
        self.rows = min(self.rows, rows)


def block(body):
    return f"DO $b$ DECLARE job streamid; nseen int = 0; c refcursor; BEGIN {body} END $b$"


def statement(rnd, query):
    """Returns SQL that runs the query and records the rows that it sees."""
    sink = rnd.choice(["INSERT", "INTO", "EXECUTE", "FOR", "EXIT", "FETCH", "COMMIT"])
    text, stores = query.text, False
    if sink not in ("INSERT", "COMMIT") and rnd.random() < 0.2:
        text, stores = WRITE.format(text), True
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
    settings = "".join(f"SET {name} = {rnd.random() < 0.6};" for name in SWITCHES)
    settings += f"SET work_mem = '{rnd.choice(['64kB', '4MB'])}';"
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

    seen = ids(cursor, "SELECT id FROM done WHERE id IS NOT NULL")
    left = ids(cursor, "SELECT id FROM xreadgroup('jobs', 'g', 'next') WHERE deliveries = 0")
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


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--dsn", required=True)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--trials", type=int, default=1000)
    args = parser.parse_args()
    connection, second = psycopg2.connect(args.dsn), psycopg2.connect(args.dsn)
    connection.autocommit = second.autocommit = True
    connection.cursor().execute(SETUP)
    rnd, totals = random.Random(args.seed), collections.Counter()
    while totals["trials"] < args.trials and totals["failed"] < 5:
        trial(rnd, connection, second, totals)
    connection.cursor().execute("DROP TABLE few, many, grown")
    print(dict(totals))
    races = [f"waits in {LEVELS[0]}", *(f"runs in {level}" for level in LEVELS)]
    covered = all(totals[kind] for kind in ("refused", "warned", "ordinary", "partial", *races))
    return 0 if covered and not totals["failed"] else 1


if __name__ == "__main__":
    sys.exit(main())
