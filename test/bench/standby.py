"""What hot standbys cost the primary, and how quickly they answer."""

import random
import re
import shutil
import threading
import time
from contextlib import ExitStack, contextmanager
from statistics import median
from typing import Callable, Iterator

from costs import EVENT
from meters import NO_BACKGROUND_WORK, ON_REQUEST, checked, collect, counter
from queues import stream
from rates import ROUNDS, spread
from servers import (RESULTS, RUN, Postgres, Session, connect, output, pg_config, postgres,
                     server_user)

WRITERS = 8
ADD = "SELECT xadd('q', '{\"a\": 1}')"


def connect_standby() -> Session:
    return connect(port=5433)


@contextmanager
def standby_server(*settings: str, wrapper: tuple[str, ...] = ()) -> Iterator[Postgres]:
    server = Postgres("standby")
    output(f"{pg_config('bindir')}/pg_basebackup", "-h", RUN, "-D", RUN / "standby", "-R",
           "--no-sync", "--checkpoint=fast", user=server_user())
    try:
        server.use("port=5433", *settings, wrapper=wrapper)
        yield server
    finally:
        server.stop()
        shutil.rmtree(RUN / "standby")


def prepare(*setup: str, settings: tuple[str, ...], wrapper: tuple[str, ...] = ()) -> Session:
    postgres.use(*settings, wrapper=wrapper)
    db = connect()
    db.reset()
    db.run(*setup, *(f"CREATE FUNCTION {name}() RETURNS void LANGUAGE C AS '{counter(False)}'"
                     for name in ("counter_start", "counter_stop")))
    return db


def replayed(primary: Session, standby: Session) -> None:
    primary.run("SELECT pg_logical_emit_message(true, '', '')")
    lsn = primary.value("SELECT pg_current_wal_flush_lsn()")
    while not standby.value(f"SELECT pg_last_wal_replay_lsn() >= '{lsn}'"):
        time.sleep(0.001)


def count(db: Session, label: str, statement: str, runs: int,
          before_each: Callable[[], None] = lambda: None) -> float:
    """Instructions per run of a prepared statement."""
    checked(db.pgconn.prepare(b"s", statement.encode()))
    checked(db.pgconn.prepare(b"stop", b"SELECT counter_stop()"))
    for run in range(-7, runs):
        if run == 0:
            db.run("SELECT counter_start()")
        before_each()
        checked(db.pgconn.exec_prepared(b"s", []))
    checked(db.pgconn.exec_prepared(b"stop", []))
    return collect(RUN / f"profile.{db.info.backend_pid}.1", label) / runs


def inclusive(label: str, function: str) -> int:
    profile = output("callgrind_annotate", "--inclusive=yes", "--threshold=100",
                     RESULTS / f"{label}.callgrind")
    found = re.search(rf"^ *([\d,]+) .*:{function}\b", profile, re.MULTILINE)
    if not found:
        raise SystemExit(f"{label}: the profile has no {function}")
    return int(found[1].replace(",", ""))


def add() -> None:
    """The baseline has as many open transactions, but they delete, so none is named.  The search
    for holders is subtracted from it."""
    runs = 200
    cost = {}
    for label, other in {"standby_add": ADD, "standby_add.peer": "SELECT xdel('q', '{}')"}.items():
        with prepare(*stream(1000), settings=NO_BACKGROUND_WORK, wrapper=ON_REQUEST) as db, \
                ExitStack() as stack:
            for (entry,) in db.execute(f"SELECT id FROM xrange('q', count => {WRITERS - 1})"):
                stack.enter_context(connect()).run("BEGIN", other.replace("{}", entry))
            event = db.value(EVENT)
            cost[label] = count(db, label, f"SELECT xadd('q', $${event}$$::streamfields)", runs)
    base = cost["standby_add.peer"] - inclusive("standby_add.peer", "holders_of_set") / runs
    print(f"\nan add with {WRITERS} writers: {cost['standby_add']:,.0f} instructions, "
          f"{base:,.0f} without holders: {cost['standby_add'] / base:.3f} (target 1.02)")


def ranges() -> None:
    """With a commit before each read and no background worker, each read runs a pass."""
    print(f"\n{'xrange, instructions':36}{'standby':>11}{'primary':>11} ratio (target 1.2)")
    for name, setup in {"in memory": (), "checkpointed": ("CALL fold()",)}.items():
        db = prepare(*stream(10_000), *setup, settings=NO_BACKGROUND_WORK, wrapper=ON_REQUEST)
        with db, standby_server(*NO_BACKGROUND_WORK, wrapper=ON_REQUEST), \
                connect_standby() as watcher:
            def commit() -> None:
                db.run(ADD)
                replayed(db, watcher)

            for entries, runs in {1000: 3, 10: 20}.items():
                query = f"SELECT id, fields FROM xrange('q', count => {entries})"
                with connect() as reader:
                    base = count(reader, "standby_range.peer", query, runs)
                for load, before_each in {"idle": lambda: None, "writing": commit}.items():
                    with connect_standby() as reader:
                        ours = count(reader, "standby_range", query, runs, before_each)
                    print(f"{f'{entries} {name}, primary {load}':36}{ours:11,.0f}{base:11,.0f}"
                          f"{ours / base:6.2f}")


def wakeup() -> None:
    """A commit with remote_apply returns when the standby has replayed it."""
    samples = 200
    received: list[float] = []
    committed: list[float] = []

    def read() -> None:
        with connect_standby() as reader:
            position = "$"
            while len(received) < samples:
                rows = reader.execute("SELECT id FROM xread('q', %s, block => '0')", [position])
                for (position,) in rows:
                    received.append(time.monotonic())

    settings = ("autovacuum=off", "synchronous_standby_names=*", "synchronous_commit=local")
    with prepare(*stream(1000), settings=settings) as db, standby_server(), \
            connect_standby() as watcher:
        thread = threading.Thread(target=read)
        thread.start()
        while not watcher.value("SELECT count(*) FROM activity"):
            time.sleep(0.01)
        db.run("SET synchronous_commit = remote_apply")
        for _ in range(samples):
            time.sleep(random.uniform(0.01, 0.04))
            db.run(ADD)
            committed.append(time.monotonic())
        thread.join()
    delays = sorted(1000 * (after - before) for before, after in zip(committed, received))
    print(f"\nfrom replay to a blocked reader: median {median(delays):.1f} ms (target 15), "
          f"p99 {delays[samples * 99 // 100]:.1f} ms")


def first_write(open_session: Callable[[], Session]) -> float:
    with open_session() as db:
        start = time.monotonic()
        db.run(ADD)
        return 1000 * (time.monotonic() - start)


def promotion() -> None:
    """Without workers, the first statement pays for the whole load."""
    fill = """DO $$ DECLARE event streamfields; BEGIN
        FOR event IN SELECT fields FROM sample.events(100000) LOOP
            PERFORM xadd('q', event); COMMIT;
        END LOOP; END $$"""
    promoted, restarted = [], []
    with prepare(*stream(0), fill, settings=NO_BACKGROUND_WORK) as db:
        megabytes = db.value("SELECT unsaved_bytes FROM folds") / 2**20
    for _ in range(ROUNDS):
        with standby_server(*NO_BACKGROUND_WORK) as server:
            with connect_standby() as standby:
                standby.run("SELECT * FROM standby", "SELECT pg_promote()")
            promoted.append(first_write(connect_standby))
            server.restart()
            restarted.append(first_write(connect_standby))
    print(f"\nfirst add with {megabytes:.0f} MB of journal: {median(promoted):.0f} ms "
          f"{spread(promoted, '.0f')} after a promotion, {median(restarted):.0f} ms "
          f"{spread(restarted, '.0f')} after a restart")
