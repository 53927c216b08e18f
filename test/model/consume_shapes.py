#!/usr/bin/python3
"""Consuming reads inside random queries, run in random ways.

No layer filters or multiplies rows, so each job must be seen exactly once: by the query, or by a
later read as a first attempt.  A query that stops early above a buffer may be refused instead.  One
that has a count and itself sorts may drop jobs, with a warning that gives their number.
"""
import argparse
import collections
import random
import re
import sys

import psycopg2

JOBS = 12

SETUP = f"""
    SET search_path = public, stream;
    SET jit = off;
    CREATE TEMP TABLE done(id streamid);
    CREATE TEMP TABLE heartbeat AS SELECT 0 AS n;
    CREATE TEMP TABLE few AS SELECT (n || '-0')::streamid AS id FROM generate_series(1, {JOBS}) n;
    CREATE TEMP TABLE many AS
        SELECT (n || '-0')::streamid AS id, repeat('x', 50) AS pad FROM generate_series(1, 2500) n;
    ALTER TABLE many ADD PRIMARY KEY (id);
    CREATE TEMP TABLE one AS SELECT 1;
    ANALYZE few, many, one"""

REFILL = f"""
    DELETE FROM done;
    DEALLOCATE ALL;
    SELECT xdrop('jobs');
    SELECT xadd('jobs', fields('n', n), n || '-0') FROM generate_series(1, {JOBS}) n;
    SELECT xgroup_declare('jobs', 'g')"""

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
SORTS = ["SELECT id FROM ({}) s ORDER BY id DESC", "SELECT DISTINCT id FROM ({}) s",
         "SELECT id FROM (SELECT id, count(*) OVER () n FROM ({}) s) s WHERE n > 0"]
WRAPPERS = ["LANGUAGE sql AS $f$ {} $f$", "LANGUAGE plpgsql AS $f$ BEGIN RETURN QUERY {}; END $f$",
            """LANGUAGE plpgsql AS $f$ DECLARE job streamid; BEGIN
               FOR job IN {} LOOP RAISE DEBUG 'job'; RETURN NEXT job; END LOOP; END $f$"""]
WRITE = "WITH beat AS (INSERT INTO heartbeat VALUES (1)) SELECT id FROM ({}) s"
SWITCHES = ["enable_hashjoin", "enable_mergejoin", "enable_nestloop", "enable_hashagg",
            "enable_material", "enable_indexscan"]


class Query:
    """A random query, and what is known about it."""

    def __init__(self, rnd, cursor):
        self.count = rnd.choice([None, 1, 4, 10])
        self.batch = self.rows = self.count or JOBS
        self.buffers = self.sorts = False
        self.may_refuse = self.may_warn = False
        call = rnd.choice(CALLS).format(f", count => {self.count}" if self.count else "")
        self.text = rnd.choice(SOURCES).format(call)
        self.functions = []
        for _ in range(rnd.randrange(4)):
            self.add_layer(rnd, cursor)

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
            self.text = rnd.choice(["SELECT id FROM {} id", "SELECT {} AS id"]).format(name)
        else:
            layers = {"stream": STREAMING, "join": JOINS, "sort": SORTS}[kind]
            self.text = rnd.choice(layers).format(self.text)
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


def trial(rnd, connection, totals):
    cursor = connection.cursor()
    cursor.execute(REFILL)
    if rnd.random() < 0.3:
        cursor.execute("SELECT xnack('jobs', 'g', 'SILENT', id)"
                       " FROM xreadgroup('jobs', 'g', 'w', count => %s)", [rnd.randint(1, JOBS)])
    settings = "".join(f"SET {name} = {rnd.random() < 0.6};" for name in SWITCHES)
    settings += f"SET work_mem = '{rnd.choice(['64kB', '4MB'])}';"
    cursor.execute(settings)
    query = Query(rnd, cursor)
    before, sql = statement(rnd, query)
    if before:
        cursor.execute(before)
    del connection.notices[:]
    refused = False
    try:
        cursor.execute(sql)
    except psycopg2.errors.FeatureNotSupported:
        refused = True
    warned = re.search(r"acknowledges (\d+) entries", "".join(connection.notices))
    cursor.execute("RESET ALL; SET search_path = public, stream; SET jit = off")

    seen = ids(cursor, "SELECT id FROM done")
    left = ids(cursor, "SELECT id FROM xreadgroup('jobs', 'g', 'next') WHERE deliveries = 0")
    lost = JOBS - len(set(seen + left))
    problems = {
        "saw a job twice": len(set(seen + left)) < len(seen + left),
        f"lost {lost} jobs": lost > 0 and not (
            warned and not refused and int(warned.group(1)) == JOBS - len(left)),
        "was refused": refused and not query.may_refuse,
        "warned": warned and not query.may_warn,
        f"saw {len(seen)} jobs, not {query.rows}": not refused and len(seen) != query.rows,
    }
    totals.update(trials=1, refused=refused, warned=bool(warned), ordinary=not query.may_refuse,
                  partial=not refused and len(seen) < query.batch)
    for problem in (name for name, found in problems.items() if found):
        print(f"{problem}:", settings, *query.functions, before, sql, sep="\n  ")
        totals.update(failed=1)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--dsn", required=True)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--trials", type=int, default=1000)
    args = parser.parse_args()
    connection = psycopg2.connect(args.dsn)
    connection.autocommit = True
    connection.cursor().execute(SETUP)
    rnd, totals = random.Random(args.seed), collections.Counter()
    while totals["trials"] < args.trials and totals["failed"] < 5:
        trial(rnd, connection, totals)
    print(dict(totals))
    covered = all(totals[kind] for kind in ("refused", "warned", "ordinary", "partial"))
    return 0 if covered and not totals["failed"] else 1


if __name__ == "__main__":
    sys.exit(main())
