"""Transactions larger than stream.memory, and work beside many open transactions."""

import random
import re
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from dataclasses import dataclass
from functools import cache
from pathlib import Path
from typing import Iterator

from costs import Budget, Cost
from meters import NO_BACKGROUND_WORK, ON_REQUEST, Instructions, collect, counter
from queues import consume, table, table_take
from servers import RUN, Session, connect, postgres

MEMORY_MB = 256
ENTRY_BYTES = 1000
ROWS = MEMORY_MB * 2**20 // ENTRY_BYTES     # once stream.memory, which is too much for it


def cpu_ms(pid: int) -> float:
    return int(Path(f"/proc/{pid}/schedstat").read_text().split()[0]) / 1e6


def private_mb(pid: int) -> float:
    status = Path(f"/proc/{pid}/status").read_text()
    return int(re.findall(r"RssAnon:\s*(\d+)", status)[0]) / 1024


@cache
def large_transaction(rows: int) -> dict[str, float]:
    """The backend's CPU time, commit included, and its private memory, sampled every 10 ms."""
    postgres.use(*NO_BACKGROUND_WORK, f"stream.memory={MEMORY_MB}MB")
    with connect() as db:
        db.reset()
        pid, done = db.info.backend_pid, threading.Event()
        sizes = [private_mb(pid)]

        def sample() -> None:
            while not done.wait(0.01):
                sizes.append(private_mb(pid))

        sampler = threading.Thread(target=sample, daemon=True)
        sampler.start()
        start = cpu_ms(pid)
        db.run(f"""SELECT count(xadd('q', fields('n', n, 'v', md5(n::text) || filler)))
            FROM (SELECT generate_series(1, {rows})) g(n),
                repeat('x', {ENTRY_BYTES - 32}) filler""")
        used = cpu_ms(pid) - start
        done.set()
        sampler.join()
        if db.value("SELECT xlen('q')") != rows:
            raise SystemExit("the large transaction has lost entries")
        db.reset()
    return {"cpu": used, "memory": max(sizes)}


@dataclass(frozen=True)
class Large:
    rows: int
    figure: str

    def measure(self, label: str) -> float:
        return large_transaction(self.rows)[self.figure]


@cache
def backfill(jobs: int) -> dict[str, float]:
    """CPU time after a backfill, during which the application has added and taken so many jobs."""
    postgres.use(*NO_BACKGROUND_WORK, "stream.memory=16MB", "synchronous_commit=off")
    take = "SELECT count(*) FROM xconsume('q', 'g', 'c', count => 10)"
    with connect() as db, connect() as importer:
        def cpu_of(statement: str, expected: int) -> float:
            start = cpu_ms(db.info.backend_pid)
            if db.value(statement) != expected:
                raise SystemExit(f"wrong result after a backfill: {statement}")
            db.run("SELECT pg_sleep(0.01)")     # the kernel books the time at a context switch
            return cpu_ms(db.info.backend_pid) - start

        db.reset()
        db.run("SELECT xqueue('q', 'g')")
        importer.run("BEGIN")
        for _ in range(jobs):
            importer.run("""SELECT count(xadd('q', fields('v', repeat('x', 200))))
                FROM generate_series(1, 50)""")
            db.run("SELECT xadd('q', fields('v', 1))", take)
        importer.run("COMMIT")
        read = cpu_of(take, 10)

        # This trim ends in an evicted gap, so the lag has to be counted.
        db.run("SELECT xtrim('q', xlen('q') - 20)")
        count = cpu_of("SELECT lag FROM xinfo_groups('q')", 50 * jobs - 20)
        db.reset()
    return {"read": read, "count": count}


@dataclass(frozen=True)
class Backfill:
    jobs: int
    figure: str

    def measure(self, label: str) -> float:
        return backfill(self.jobs)[self.figure]


@dataclass(frozen=True)
class BesideOpen(Instructions):
    """So many other transactions stay open after one of these statements each, in turn."""

    others: int = 0
    holding: tuple[str, ...] = ()

    def open_transaction(self, n: int) -> Session:
        other = connect()
        other.run("BEGIN", self.holding[n % len(self.holding)].replace("c0", f"c{n % 16}"))
        return other

    def measure(self, label: str) -> float:
        postgres.use(*NO_BACKGROUND_WORK, "max_connections=250", wrapper=ON_REQUEST)
        with connect() as db, ExitStack() as stack:
            db.reset()
            db.run(*self.setup)
            with ThreadPoolExecutor(8) as pool:     # a backend starts slowly under Callgrind
                for other in pool.map(self.open_transaction, range(self.others)):
                    stack.callback(other.close)
            if self.profile(db) != self.runs:
                raise SystemExit(f"{label}: not every read got a job")
            return collect(RUN / f"profile.{db.info.backend_pid}.1", label) / self.runs


def queue_read(others: int, locked_only: bool) -> Instructions:
    """Of the open transactions, three in four have taken a job and the fourth has added one."""
    setup = ("SELECT xqueue('q', 'g')", "SELECT count(xadd('q', fields)) FROM sample.events(1000)")
    add = "SELECT xadd('q', fields) FROM sample.events(1)"
    return BesideOpen(setup, consume(1), locked_only=locked_only, others=others,
                      holding=(*consume(1) * 3, add))


def table_read(others: int) -> Instructions:
    add = "INSERT INTO q(payload) SELECT payload FROM sample.events(1)"
    return BesideOpen(table(1000, column="json"), table_take(1), others=others,
                      holding=(*table_take(1) * 3, add))


@dataclass(frozen=True)
class LockedAppend:
    """Instructions under the stream's exclusive lock, for one append and its commit.

    Each producer has an open transaction with one entry.  They commit in random order, so most
    entries are inserted below newer ones.
    """

    producers: int
    runs: int = 200

    def measure(self, label: str) -> float:
        postgres.use(*NO_BACKGROUND_WORK, wrapper=ON_REQUEST)
        with ExitStack() as stack:
            sessions = [stack.enter_context(connect()) for _ in range(self.producers)]
            db = sessions[0]
            db.reset()
            db.run("SELECT xdeclare('q')",
                   *(f"CREATE FUNCTION {name}() RETURNS void LANGUAGE C AS '{counter(True)}'"
                     for name in ("counter_start", "counter_stop")))
            event = db.value("SELECT quote_literal(fields) FROM sample.events(1)")
            for session in sessions:
                session.run(f"PREPARE append AS SELECT xadd('q', {event}::streamfields)",
                            "BEGIN; EXECUTE append")
            turns = sessions * self.runs
            random.Random(1).shuffle(turns)
            db.run("SELECT counter_start()")
            for session in turns:
                session.run("COMMIT AND CHAIN; EXECUTE append")
            db.run("SELECT counter_stop()", "ROLLBACK")
            if db.value("SELECT xlen('q')") != len(turns):
                raise SystemExit(f"{label}: entries are missing")
            return collect(RUN / f"profile.{db.info.backend_pid}.1", label) / self.runs


def scale() -> Iterator[Cost]:
    yield Cost("large_private_mb", Large(10 * ROWS, "memory"), "budget", Budget(MEMORY_MB + 64), 1)
    yield Cost("large_cpu_ms", Large(10 * ROWS, "cpu"), "a tenth", Large(ROWS, "cpu"), 12)
    for figure in "read", "count":
        yield Cost(f"backfill_{figure}_ms", Backfill(20_000, figure),
                   "a tenth", Backfill(2000, figure), 12)
    yield Cost("open16_append_locked", LockedAppend(16), "budget", Budget(7300), 1)
    yield Cost("open200_locked", queue_read(200, True), "16 open", queue_read(16, True), 1.15)

    # A table has no such lock, so these rows count the whole read.
    for others in 16, 200:
        yield Cost(f"open{others}_read", queue_read(others, False), "table", table_read(others))
