"""Entries received per second while consumers work off a backlog, with fsync on."""

import os
from functools import cache, partial
from pathlib import Path
from statistics import median
from typing import Callable

import queues
from queues import DELETE_ACKED, Script, consume, stream, table, table_take
from servers import (CONNINFO, HERE, REDIS_SOCKET, RUN, connect, output, pg_config, postgres, redis,
                     version)

ROUNDS = int(os.environ.get("ROUNDS", 3))
SECONDS = float(os.environ.get("SECONDS_EACH", 5))
CLIENTS = int(os.environ.get("CLIENTS", 8))
BACKLOG = int(os.environ.get("BACKLOG", 400_000))
BATCHES = {1: BACKLOG // 10, 10: BACKLOG // 2, 100: BACKLOG, 500: BACKLOG}      # and their backlogs

Side = Callable[[], int]


@cache
def program(name: str) -> Path:
    output("cc", "-O2", "-pthread", "-I", pg_config("includedir"), "-I/usr/include/postgresql",
           HERE / f"{name}.c", "-o", RUN / name, "-L", pg_config("libdir"), "-lpq")
    return RUN / name


def prepare(setup: Script) -> None:
    """The checkpoint comes before the backlog, which spares a table the full-page writes."""
    postgres.use("fsync=on", "min_wal_size=2GB", "autovacuum_naptime=5s")
    with connect() as db:
        db.reset()
        db.run("CHECKPOINT", "SET synchronous_commit = off", *setup, "RESET synchronous_commit",
               "CALL fold()", "CREATE TABLE wal_flushed()")


def drain(setup: Script, script: Callable[[int], Script], clients: int = CLIENTS) -> Side:
    scripts = [";".join(script(client)) for client in range(clients)]

    def run() -> int:
        prepare(setup)
        return int(output(program("client"), CONNINFO, SECONDS, 0, *scripts))
    return run


def drain_redis(entries: int, batch: int) -> int:
    """Like the SQL clients, these wait for the acknowledgement's reply before the next read."""
    prepare(())
    with redis(entries):
        return int(output(program("peers"), "consume", REDIS_SOCKET, "q", "g", CLIENTS, batch, 2,
                          SECONDS))


def compare(title: str, sides: dict[str, Side]) -> None:
    """Runs the sides in turn, and prints their medians relative to the first."""
    rounds = [[side() for side in sides.values()] for _ in range(ROUNDS)]
    base = median(rates[0] for rates in rounds)
    print(f"\n{title}: entries/s, median of {ROUNDS}")
    for name, rates in zip(sides, zip(*rounds)):
        print(f"  {name:24}{median(rates):10,.0f}{median(rates) / base:7.2f}"
              f"   ({min(rates):,} to {max(rates):,})")


def batches() -> None:
    """The tables and the first stream return typed JSON and delete what they consume."""
    for batch, entries in BATCHES.items():
        packed = (*stream(entries, "pack_json(payload)"), DELETE_ACKED)
        compare(f"batches of {batch} in one transaction, {CLIENTS} clients", {
            "jsonb table": drain(table(entries), lambda c: table_take(batch)),
            "json table": drain(table(entries, column="json"), lambda c: table_take(batch)),
            "typed, delete_acked": drain(
                packed, lambda c: consume(batch, f"c{c}", payload="unpack_text(fields)")),
            "strings, no deletion": drain(stream(entries), lambda c: consume(batch, f"c{c}")),
            "xreadgroup and xack": drain(stream(entries), lambda c: queues.take(batch, f"c{c}"))})


def peers() -> None:
    for batch, entries in BATCHES.items():
        sides = {
            "stream": drain(stream(entries), lambda c: queues.read_ack(batch, f"c{c}")),
            "pgmq": drain(queues.pgmq(entries), lambda c: queues.pgmq_read_ack(batch)),
            "pgq": drain(queues.pgq(entries // CLIENTS, batch, CLIENTS),
                         lambda c: queues.pgq_read_ack(f"c{c}")),
            "redis": partial(drain_redis, entries, batch)}
        compare(f"batches of {batch}, read and then acknowledged, {CLIENTS} clients",
                {name: side for name, side in sides.items() if version(name)})


def fanout() -> None:
    """Each group has a table of its own.  Writing those copies is not timed."""
    for groups in 1, 4, 16:
        entries = BATCHES[10] // groups
        tables = tuple(sql for g in range(groups) for sql in table(entries, name=f"q{g}"))
        create = f"SELECT xgroup_create('q', 'g' || n) FROM generate_series(0, {groups - 1}) n"
        compare(f"batches of 10, 16 clients, groups: {groups}", {
            "table": drain(tables, lambda c: table_take(10, f"q{c % groups}"), 16),
            "xconsume": drain((*stream(entries), "SELECT xgroup_destroy('q', 'g')", create),
                              lambda c: consume(10, f"c{c}", f"g{c % groups}"), 16)})


def clients() -> None:
    for count in 1, 4, 16, 64:
        compare(f"batches of 10, clients: {count}", {
            "table": drain(table(BATCHES[10]), lambda c: table_take(10), count),
            "xconsume": drain(stream(BATCHES[10]), lambda c: consume(10, f"c{c}"), count)})
