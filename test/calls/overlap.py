"""Runs every call beside producers and consumers whose transactions always overlap.

The workers take turns: one commits and starts its next transaction while all others stay open.
The arguments are the connection string of an empty database, and a key of CAPS.
"""

import select
import sys
import time
from itertools import cycle

import psycopg

from small_calls import SCHEMA, Failed, all_calls, first_value, prepared

PRODUCERS, CONSUMERS = 12, 3
LENGTH = 3000
COMMITS_MAX = 3 * (PRODUCERS + CONSUMERS)       # that one statement may wait for
PATIENCE = 180                  # seconds; ends a call that polls instead of waiting for a lock
HISTORY = 65536                 # appends that the server remembers

# The stream's options, and the producers' further arguments.
CAPS = {"xadd": ("{}", f", maxlen => {LENGTH}, refs => 'DELREF'"),
        "policy": (f'{{"maxlen": {LENGTH}, "refs": "DELREF", "node_max_entries": 5}}', ""),
        "delete_acked": ('{"delete_acked": true}', "")}


class Session:
    def __init__(self) -> None:
        self.db = psycopg.connect(sys.argv[1], options="-c search_path=public,stream -c role=app")
        self.pid, self.value = self.db.info.backend_pid, ""

    def run(self, sql: str) -> str:
        return first_value(self.db.pgconn.exec_(sql.encode()))

    def send(self, sql: str) -> None:
        self.db.pgconn.send_query(sql.encode())

    def finished(self) -> bool:
        if self.db.pgconn.is_busy():
            select.select([self.db.pgconn.socket], [], [], 0.005)
            self.db.pgconn.consume_input()
        while not self.db.pgconn.is_busy():
            if (result := self.db.pgconn.get_result()) is None:
                return True
            self.value = first_value(result)
        return False


class Load:
    def __init__(self, cap: str) -> None:
        options, arguments = CAPS[cap]
        self.admin, self.caller = Session(), Session()
        self.admin.run(f"SET ROLE NONE; {SCHEMA}; SELECT xdeclare('q', '{options}')")
        self.admin.run(f"SELECT count(xadd('q', payload())) FROM generate_series(1, {LENGTH})")
        self.admin.run(f"SELECT count(*) FROM xconsume('q', 'g', 'c', {LENGTH // 3})")
        share = PRODUCERS // CONSUMERS
        jobs = [job for n in range(CONSUMERS) for job in (
            *[f"xadd('q', payload(){arguments})"] * share, f"xconsume('q', 'g', 'w{n}', {share})")]
        self.workers = cycle([(Session(), job) for job in jobs])
        self.waited = 0
        self.round()

    def waits(self, session: Session) -> bool:
        """Lets the session run until its statement has finished, or has to wait."""
        while not session.finished():
            if self.admin.run(f"""SELECT pg_blocking_pids(pid) <> '{{}}' OR wait_event_type IN
                    ('Extension', 'Timeout') FROM pg_stat_get_activity({session.pid})""") == "t":
                return True
        return False

    def turn(self) -> None:
        """The next worker commits and starts again, unless it is blocked."""
        worker, job = next(self.workers)
        if not self.waits(worker):
            self.waited += self.admin.run(
                f"SELECT {worker.pid} = ANY (pg_blocking_pids({self.caller.pid}))") == "t"
            worker.send(f"COMMIT; BEGIN; SELECT FROM {job}")
            self.waits(worker)

    def round(self) -> None:
        for _ in range(PRODUCERS + CONSUMERS):
            self.turn()

    def run(self, sql: str) -> str:
        limit, deadline = self.waited + COMMITS_MAX, time.monotonic() + PATIENCE
        self.caller.send(sql)
        while self.waits(self.caller):
            if self.waited >= limit or time.monotonic() > deadline:
                raise Failed(f"starved: {sql}")
            self.turn()
        return self.caller.value


def check_calls(load: Load) -> None:
    for name, call in all_calls(load.admin.run).items():
        load.turn()
        with prepared(call, load.run) as sql:
            before = load.waited
            load.run(sql)
            print(f"{name} waited for {load.waited - before} commits")


def check_scans(load: Load) -> None:
    """The scans start below an overtaken producer, and outlast the history of appends."""
    scans = "xrange('q')", "xrevrange('q')", "q"
    load.round()
    last = load.run("SELECT xadd('q', payload())")
    expected = load.run("SELECT array_agg(id) FROM q").strip("{}").split(",")
    seen: list[list[str]] = [[] for _ in scans]

    def fetch(count: object) -> None:
        for n, ids in enumerate(seen):
            ids += [row[0] for row in load.caller.db.execute(f"FETCH {count} FROM scan{n}")]

    load.run("BEGIN")
    for n, scan in enumerate(scans):
        load.run(f"DECLARE scan{n} NO SCROLL CURSOR FOR SELECT id, s.* FROM {scan} s")
    for count in 1, 500:        # a cursor that idles within its first batch may still fail
        fetch(count)
        load.round()
    for _ in range(HISTORY // 1000 + 1):
        load.admin.run("SELECT xadd('s' || n, fields('n', n)) FROM generate_series(1, 1000) n")
        load.turn()
    fetch("ALL")
    left = load.run(f"SELECT array_agg(id) FROM q WHERE id <= '{last}'").strip("{}").split(",")
    for scan, ids in zip(scans, seen):
        if not {*left} & {*expected} <= {*ids} <= {*expected} or len(ids) != len({*ids}):
            raise Failed(f"the scan of {scan} does not match its snapshot")
        print(f"{scan} returned {len(ids)} entries")
    load.run("COMMIT")


if __name__ == "__main__":
    busy_stream = Load(sys.argv[2])
    check_calls(busy_stream)
    check_scans(busy_stream)
