"""Measurements that do not depend on the machine's load: instructions and bytes."""

import re
import shutil
from contextlib import ExitStack
from dataclasses import dataclass
from functools import cache
from pathlib import Path
from typing import Protocol

from psycopg import pq

from queues import Script
from servers import HERE, RESULTS, RUN, Redis, Session, connect, output, pg_config, postgres, redis

CALLGRIND = ("valgrind", "-q", "--tool=callgrind", "--vgdb=no")
ON_REQUEST = (*CALLGRIND, "--instr-atstart=no", "--collect-atstart=no",     # see counter.c
              f"--callgrind-out-file={RUN}/profile.%p")
NO_BACKGROUND_WORK = ("autovacuum=off", "stream.fold_size=0", "stream.max_workers=0",
                      "max_parallel_workers_per_gather=0", "max_prepared_transactions=1")


@cache
def counter(locked_only: bool) -> Path:
    library = RUN / f"counter{locked_only:d}.so"
    output("gcc", "-O2", "-shared", "-fPIC", "-D_GNU_SOURCE", "-I", pg_config("includedir-server"),
           *(["-DLOCKED_ONLY"] if locked_only else []), HERE / "counter.c", "-o", library)
    return library


def collect(profile: Path, label: str) -> int:
    """Keeps a profile for callgrind_annotate, and returns its total."""
    total = re.search(r"^totals: ([1-9]\d*)", profile.read_text(), re.MULTILINE)
    if not total:
        raise SystemExit(f"{label}: Callgrind counted nothing")
    shutil.move(profile, RESULTS / f"{label}.callgrind")
    return int(total[1])


def calls_of(function: str, profile: Path) -> int:
    """A profile gives a function's name once, and its number from then on."""
    text = profile.read_text()
    named = re.search(rf"^c?fn=(\(\d+\)) {function}$", text, re.MULTILINE)
    if not named:
        raise SystemExit(f"{profile.name}: {function} was never called")
    calls = re.findall(rf"^cfn={re.escape(named[1])}.*\ncalls=(\d+)", text, re.MULTILINE)
    return sum(map(int, calls))


def checked(result: pq.abc.PGresult) -> pq.abc.PGresult:
    if result.status not in (pq.ExecStatus.COMMAND_OK, pq.ExecStatus.TUPLES_OK):
        raise SystemExit(result.error_message.decode())
    return result


def start_counting(setup: tuple[str, ...] = ()) -> Session:
    """A session under Callgrind.  A setup replaces the database's contents."""
    postgres.use(*NO_BACKGROUND_WORK, wrapper=ON_REQUEST)
    db = connect()
    if setup:
        db.reset()
    db.run(*setup, *(f"CREATE FUNCTION {name}() RETURNS void LANGUAGE C AS '{counter(False)}'"
                     for name in ("counter_start", "counter_stop")))
    checked(db.pgconn.prepare(b"stop", b"SELECT counter_stop()"))
    return db


# The rows of a suite share a session, and with it their data.
counting_session = cache(start_counting)


def count_prepared(db: Session, label: str) -> int:
    """The instructions of the prepared statement "query", which is then deallocated."""
    db.run("SELECT counter_start()")
    for statement in b"query", b"stop":
        checked(db.pgconn.exec_prepared(statement, []))
    db.run("DEALLOCATE query")
    [profile] = RUN.glob(f"profile.{db.info.backend_pid}.*")
    return collect(profile, label)


@dataclass(frozen=True)
class Instructions:
    """Instructions of one backend per entry, from the client's message to the reply."""

    setup: Script
    script: Script
    runs: int = 100
    warmup: int = 7             # the server settles on a generic plan after five runs
    parameter: str = ""         # query for $1 of the first statement
    progress: str = ""          # query for the entries processed so far, if none are sent
    old_snapshot: bool = False
    evicted: bool = False
    rolled_back: str = ""       # a statement that fails after the eviction
    locked_only: bool = False
    per_run: bool = False
    prepared: bool = True
    calls: str = ""             # count the calls of this C function instead

    def measure(self, label: str) -> float:
        postgres.use(*NO_BACKGROUND_WORK, wrapper=ON_REQUEST)
        db = connect()
        db.reset()
        db.run(*self.setup)
        if self.evicted:
            db.run("CALL fold()")
            db.close()
            postgres.restart()
            db = connect()
        with db, ExitStack() as stack:
            if self.rolled_back:
                db.run("BEGIN", self.rolled_back, "ROLLBACK")
            if self.old_snapshot:
                stack.enter_context(connect()).hold_snapshot()
            entries = self.profile(db)
            total = collect(RUN / f"profile.{db.info.backend_pid}.1", label)
        if self.calls:
            total = calls_of(self.calls, RESULTS / f"{label}.callgrind")
        if entries < self.runs:
            raise SystemExit(f"{label}: only {entries} entries in {self.runs} runs")
        return total / (self.runs if self.per_run else entries)

    def profile(self, db: Session) -> int:
        library = counter(self.locked_only)
        for name in "counter_start", "counter_stop":
            db.run(f"CREATE FUNCTION {name}() RETURNS void LANGUAGE C AS '{library}'")
        for i, statement in enumerate(self.script):
            checked(db.pgconn.prepare(b"s%d" % i, statement.encode()))
        parameter = db.value(self.parameter).encode() if self.parameter else b""
        for _ in range(self.warmup):
            self.run(db, parameter)
        before = db.value(self.progress) if self.progress else 0
        checked(db.pgconn.prepare(b"stop", b"SELECT counter_stop()"))
        db.run("SELECT counter_start()")
        received = sum(self.run(db, parameter) for _ in range(self.runs))
        checked(db.pgconn.exec_prepared(b"stop", []))
        return db.value(self.progress) - before if self.progress else received

    def run(self, db: Session, parameter: bytes) -> int:
        received = 0
        for i, statement in enumerate(self.script):
            values = [parameter] if "$1" in statement else []
            rows = checked(db.pgconn.exec_prepared(b"s%d" % i, values) if self.prepared
                           else db.pgconn.exec_params(statement.encode(), values))
            if rows.nfields > 1:
                received += rows.ntuples
            if i == 0 and len(self.script) > 1 and rows.nfields > 0 and not self.parameter:
                parameter = b"{%b}" % b",".join(rows.get_value(r, 0) for r in range(rows.ntuples))
        return received


@dataclass(frozen=True)
class RedisInstructions:
    """Instructions of Redis per entry for XREADGROUP, then XACK."""

    batch: int
    runs: int

    def measure(self, label: str) -> float:
        wrapper = (*CALLGRIND, "--zero-before=echoCommand", "--dump-before=timeCommand",
                   f"--callgrind-out-file={RUN}/profile.redis")
        with redis(self.batch * (self.runs + 1), wrapper) as client:
            self.run(client)
            client.call("ECHO", "start")
            entries = sum(self.run(client) for _ in range(self.runs))
            client.call("TIME")
        return collect(RUN / "profile.redis.1", label) / entries

    def run(self, client: Redis) -> int:
        [(_, entries)] = client.call("XREADGROUP", "GROUP", "g", "c0", "COUNT", self.batch,
                                     "STREAMS", "q", ">")
        return int(client.call("XACK", "q", "g", *(entry[0] for entry in entries)))


@dataclass(frozen=True)
class Bytes:
    """Disk space or WAL per entry, with a transaction for each and then a stream checkpoint."""

    setup: Script
    add: str
    source: str
    meter: str

    def measure(self, label: str) -> float:
        postgres.use(*NO_BACKGROUND_WORK)
        with connect() as db:
            db.reset()
            db.run(*self.setup, "CALL fold()", "VACUUM FULL stream.shelf, stream.state")
            before = db.value(self.meter)
            db.run(f"""DO $$ DECLARE message jsonb; BEGIN
                FOR message IN SELECT payload FROM {self.source} LOOP {self.add}; COMMIT; END LOOP;
                END $$""", "CALL fold()")
            used = db.value(self.meter) - before
            return float(used / db.value(f"SELECT count(*) FROM {self.source}"))


@dataclass(frozen=True)
class Wal:
    """Bytes of WAL per entry for one run of a workload, in which no page is logged whole."""

    work: Instructions

    def measure(self, label: str) -> float:
        position = "SELECT pg_current_wal_insert_lsn() - '0/0'"
        postgres.use(*NO_BACKGROUND_WORK, "full_page_writes=off")
        with connect() as db:
            db.reset()
            db.run(*self.work.setup)
            for i, statement in enumerate(self.work.script):
                checked(db.pgconn.prepare(b"s%d" % i, statement.encode()))
            parameter = db.value(self.work.parameter).encode()
            before = db.value(position)
            entries = self.work.run(db, parameter)
            return float((db.value(position) - before) / entries)


class Meter(Protocol):
    def measure(self, label: str) -> float: ...
