"""Entries received per second while consumers work off a backlog, with fsync on."""

import os
from functools import cache, partial
from pathlib import Path
from statistics import median
from typing import Callable, Sequence

import queues
from queues import DELETE_ACKED, Script, backlog, consume, table, table_take
from servers import (CONNINFO, HERE, REDIS_SOCKET, RUN, connect, output, pg_config, postgres, redis,
                     version)

ROUNDS = int(os.environ.get("ROUNDS", 3))
SECONDS = float(os.environ.get("SECONDS_EACH", 5))
CLIENTS = int(os.environ.get("CLIENTS", 8))
BACKLOG = int(os.environ.get("BACKLOG", 400_000))
BATCHES = [int(batch) for batch in os.environ.get("BATCHES", "1 10 100 500").split()]
DURABLE = ("fsync=on", "min_wal_size=2GB")

Side = Callable[[], int]


@cache
def program(name: str) -> Path:
    output("gcc", "-O2", "-pthread", "-I", pg_config("includedir"), "-I/usr/include/postgresql",
           HERE / f"{name}.c", "-o", RUN / name, "-L", pg_config("libdir"), "-lpq")
    return RUN / name


def prepare(setup: Script, settings: Sequence[str] = ("autovacuum_naptime=5s",)) -> None:
    """The checkpoint comes before the backlog, which spares a table the full-page writes.  The
    VACUUM keeps the previous run's cleanup out of this one."""
    postgres.use(*DURABLE, *settings)
    with connect() as db:
        db.reset()
        db.run("VACUUM (TRUNCATE) stream.shelf", "CHECKPOINT", "SET synchronous_commit = off",
               *setup, "RESET synchronous_commit", "CALL fold()", "CREATE TABLE wal_flushed()")


def outlasting(run: Callable[[int], int], batch: int, seconds: float = SECONDS) -> Side:
    """A run that uses up its backlog, or nearly, is discarded and repeated with a larger one."""
    entries = max(BACKLOG // (10 if batch < 10 else 2 if batch < 100 else 1), 50 * batch, 2000)

    def side() -> int:
        nonlocal entries
        while (rate := run(entries)) * seconds > 0.9 * entries:
            entries = int(1.5 * rate * seconds)
        return rate
    return side


def drain(setup: Callable[[int], Script], script: Callable[[int], Script], batch: int,
          clients: int = CLIENTS, evicted: bool = False) -> Side:
    """The setup is passed the size of the backlog, and the script the client's number."""
    scripts = [";".join(script(client)) for client in range(clients)]

    def run(entries: int) -> int:
        prepare(setup(entries))
        if evicted:
            postgres.restart()
        return int(output(program("client"), CONNINFO, SECONDS, 0, *scripts))
    return outlasting(run, batch)


def drain_redis(batch: int, trips: int) -> Side:
    def run(entries: int) -> int:
        prepare(())
        with redis(entries):
            return int(output(program("redis_client"), REDIS_SOCKET, CLIENTS, 0, SECONDS,
                              "consume", batch, trips))
    return outlasting(run, batch)


def spread(values: Sequence[float], form: str) -> str:
    return f"({min(values):{form}} to {max(values):{form}})"


def compare(title: str, sides: dict[str, Side], pairs: Sequence[tuple[str, str]] = ()) -> None:
    """Runs the sides in turn in each round.  Prints their medians and the ratios of the pairs, by
    default of the last side to each other one, with the lowest and highest of the rounds."""
    rounds = [[side() for side in sides.values()] for _ in range(ROUNDS)]
    rates = dict(zip(sides, zip(*rounds)))
    print(f"\n{title}: entries/s, median of {ROUNDS} runs of {SECONDS:g} s")
    for name, values in rates.items():
        print(f"  {name:40}{median(values):10,.0f}   {spread(values, ',')}")
    *others, last = sides
    for ours, theirs in pairs or [(last, other) for other in others]:
        if theirs in rates:
            ratios = [a / b for a, b in zip(rates[ours], rates[theirs])]
            print(f"  {f'{ours} ÷ {theirs}':40}{median(rates[ours]) / median(rates[theirs]):10.2f}"
                  f"   {spread(ratios, '.2f')}")


def batches() -> None:
    """All sides return typed JSON and delete what they consume."""
    for batch in BATCHES:
        typed = partial(
            drain, lambda entries: (*backlog(entries, "pack_json(payload)"), DELETE_ACKED),
            lambda c: consume(batch, f"c{c}", payload="unpack_text(fields)"), batch)
        compare(f"batches of {batch} in one transaction, {CLIENTS} clients", {
            "jsonb table": drain(table, lambda c: table_take(batch), batch),
            "json table": drain(partial(table, column="json"), lambda c: table_take(batch), batch),
            "typed xconsume": typed(), "evicted": typed(evicted=True)},
            [("typed xconsume", "jsonb table"), ("typed xconsume", "json table"),
             ("evicted", "json table")])


def peers() -> None:
    """Clients wait for the acknowledgement before the next read.  The pipelined sides send both in
    one round trip."""
    for batch in BATCHES:
        sides = {
            "stream": drain(backlog, lambda c: queues.read_ack(batch, f"c{c}"), batch),
            "pgmq": drain(queues.pgmq, lambda c: queues.pgmq_read_ack(batch), batch),
            "pgq": drain(lambda entries: queues.pgq(entries // CLIENTS + batch, batch, CLIENTS),
                         lambda c: queues.pgq_read_ack(f"c{c}"), batch),
            "redis": drain_redis(batch, 2),
            "stream pipelined": drain(backlog, lambda c: queues.ack_read(batch, f"c{c}"), batch),
            "redis pipelined": drain_redis(batch, 1)}
        compare(f"batches of {batch}, read and then acknowledged, {CLIENTS} clients",
                {name: side for name, side in sides.items() if version(name.split()[0])},
                [("stream", "pgmq"), ("stream", "pgq"), ("stream", "redis"),
                 ("stream pipelined", "redis pipelined")])


def fanout() -> None:
    """Each group has a table of its own.  Writing those copies is not timed."""
    for groups in 1, 4, 16:
        def tables(entries: int) -> Script:
            return tuple(sql for g in range(groups)
                         for sql in table(entries // groups, name=f"q{g}"))

        def shared(entries: int) -> Script:
            return (*backlog(entries // groups), "SELECT xgroup_destroy('q', 'g')",
                    f"SELECT xgroup_create('q', 'g' || n) FROM generate_series(0, {groups - 1}) n")

        compare(f"batches of 10, 16 clients, groups: {groups}", {
            "table": drain(tables, lambda c: table_take(10, f"q{c % groups}"), 10, 16),
            "xconsume": drain(shared, lambda c: consume(10, f"c{c}", f"g{c % groups}"), 10, 16)})


def clients() -> None:
    for count in 1, 4, 16, 64:
        compare(f"batches of 10, clients: {count}", {
            "table": drain(table, lambda c: table_take(10), 10, count),
            "xconsume": drain(backlog, lambda c: consume(10, f"c{c}"), 10, count)})
